package secondary

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/internal/trouble"
	"leeward/internal/util"
)

const mostNamed = 3 // zones in a finding

// leak is a server that may transfer private zones. A transfer does not say that a zone is private.
type leak struct {
	to    string // an address, a prefix, or the name of a key
	byKey bool
	zones []string
}

// leaksOf returns the servers that zones.transfer and zones.private both admit. It names them by their addresses in
// zones.notify, or else by the rule. It omits the keys of dynamic updates, whose clients read zones by transfers.
func leaksOf(cfg *config.Config) (list []leak) {
	add := func(to string, byKey bool, zone string) {
		at := slices.IndexFunc(list, func(l leak) bool { return l.to == to })
		if at < 0 {
			at, list = len(list), append(list, leak{to: to, byKey: byKey})
		}
		if named := list[at].zones; len(named) == 0 || named[len(named)-1] != zone {
			list[at].zones = append(named, zone)
		}
	}

	senders := cfg.Zones.Senders()
	for _, zone := range slices.Sorted(maps.Keys(senders)) {
		for _, rule := range cfg.Zones.Transfer {
			if !covers(rule.Zones, zone) {
				continue
			}
			admitted, bare := intersect(rule.Prefixes, senders[zone]), strings.TrimSuffix(zone, ".")
			notified := notifiedIn(cfg, zone, admitted)
			updates := slices.ContainsFunc(cfg.Zones.Dynamic, func(d config.Dynamic) bool { return d.Key == rule.Key })
			switch {
			case len(notified) > 0:
				for _, addr := range notified {
					add(nameOf(addr), false, bare)
				}
			case updates || len(admitted) == 0:
			case len(rule.Prefixes) == 0:
				add(strings.TrimSuffix(rule.Key, "."), true, bare)
			case admitted[0].IsSingleIP():
				add(admitted[0].Addr().String(), false, bare)
			default:
				add(admitted[0].String(), false, bare)
			}
		}
	}
	return list
}

func covers(list []string, zone string) bool { return len(list) == 0 || slices.Contains(list, zone) }

// intersect returns the addresses that are among the senders, and in the prefixes of a rule if it has any.
func intersect(rule, senders []netip.Prefix) (both []netip.Prefix) {
	if len(rule) == 0 {
		return senders
	}
	for _, a := range rule {
		for _, b := range util.Filter(senders, a.Overlaps) {
			if a.Bits() > b.Bits() {
				b = a
			}
			both = append(both, b)
		}
	}
	return both
}

// notifiedIn returns the servers within the prefixes that are notified of a zone.
func notifiedIn(cfg *config.Config, zone string, prefixes []netip.Prefix) (list []netip.AddrPort) {
	within := func(server netip.AddrPort) bool {
		return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(server.Addr()) })
	}
	for _, n := range cfg.Zones.Notify {
		if covers(n.Zones, zone) {
			list = append(list, util.Filter(n.Addresses, within)...)
		}
	}
	return list
}

func (l leak) report(f *api.Findings) {
	server := "secondary " + l.to
	if l.byKey {
		server = "a secondary with the key " + l.to
	}
	f.Add(trouble.Private, l.to, "%s may transfer private zones, and answers everyone unless it hides them too: %s",
		server, util.FirstFew(l.zones, mostNamed, " and ")).
		Do("limit who may query these zones there, and accept this risk; or list only public zones in zones.transfer")
}
