package importer

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/steering"
)

const noPolicy = "v=steer1; policy=none"

// preventSteering corrects the policies of names that Leeward would otherwise steer differently from the peer.
//
// A name without a policy gets policy=none if its addresses are in several colos, or if it would inherit a policy.
func (s *Site) preventSteering(z *Zone, policies map[string]string, m conversion) {
	all, targets := z.addresses(), map[string]string{}
	for _, e := range z.entries {
		if e.target() != "" && len(z.wants) > 0 {
			owner := strings.ToLower(e.record.Header().Name)
			all[owner], targets[owner] = cmp.Or(all[owner], &[2][]netip.Addr{}), e.target()
		}
	}
	forAddresses := func(text string) bool { return !strings.Contains(text, "; hosts=") }

	owners := slices.SortedFunc(maps.Keys(all), func(a, b string) int { // parents come before their children
		return cmp.Or(cmp.Compare(dns.CountLabel(a), dns.CountLabel(b)), strings.Compare(a, b))
	})
	for _, owner := range owners {
		addrs, w := all[owner], z.wants[owner]
		if z.isDelegated(owner) {
			continue // glue is never steered
		}
		if targets[owner] != "" {
			z.preventHostSteering(owner, targets[owner], policies, m)
		}
		for _, family := range addrs {
			if len(family) == 0 || !forAddresses(policies[owner]) {
				continue
			}
			inColos := m.reach("", family) != nil
			if own := policies[owner]; own != "" && own != noPolicy && inColos && m.reach(own, family) == nil {
				policies[owner] += "; min=1" // only a policy that steers by address may name none of a family
			}

			switch own, inherited := policies[owner], z.inheritedPolicy(policies, owner, forAddresses); {
			case own == "" && inherited != noPolicy && (inColos || m.reach(inherited, family) != nil):
				policies[owner] = noPolicy
			case own != "" && w != nil && !containsAll(w.addrs(), family) && mayOmit(m.reach(own, family)):
				s.Lose(w.At, z.Relative(owner)+": other addresses beside "+w.Was, "every answer has them",
					"the policy applies to all addresses of the name, so answers may lack them: write "+
						"its _steer record by hand")
			}
		}
	}
}

func containsAll(list, addrs []netip.Addr) bool {
	return !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !slices.Contains(list, a) })
}

// addresses returns the IPv4 and IPv6 addresses of each owner.
func (z *Zone) addresses() map[string]*[2][]netip.Addr {
	all := map[string]*[2][]netip.Addr{}
	for _, e := range z.entries {
		addr, ok := addrOf(e.record)
		if !ok {
			continue
		}
		owner := strings.ToLower(e.record.Header().Name)
		if all[owner] == nil {
			all[owner] = &[2][]netip.Addr{}
		}
		family := 0
		if e.record.Header().Rrtype == dns.TypeAAAA {
			family = 1
		}
		all[owner][family] = append(all[owner][family], addr)
	}
	return all
}

// isDelegated reports whether a name is at or below a delegation.
func (z *Zone) isDelegated(owner string) bool {
	for name := owner; name != strings.ToLower(z.Origin); {
		if slices.Contains(z.owners[name], dns.TypeNS) {
			return true
		}
		next, end := dns.NextLabel(name, 0)
		if end {
			return false
		}
		name = name[next:]
	}
	return false
}

// inheritedPolicy returns the nearest policy above a name that fits, "" for none.
func (z *Zone) inheritedPolicy(policies map[string]string, owner string, fits func(string) bool) string {
	for name := owner; name != strings.ToLower(z.Origin); {
		next, end := dns.NextLabel(name, 0)
		if end {
			return ""
		}
		name = name[next:]
		if policies[name] != "" && fits(policies[name]) {
			return policies[name]
		}
	}
	return ""
}

// reach returns how a valid policy, or none for "", steers addresses. It returns nil if it does not.
func (m conversion) reach(text string, addrs []netip.Addr) *steering.Reach {
	p, _ := m.parse(text)
	_, reach := m.net.Reach(addrs, p)
	return reach
}

// mayOmit reports whether an answer may lack some addresses of an RRset.
func mayOmit(r *steering.Reach) bool {
	if r == nil || r.Policy() == nil {
		return false
	}
	p, several := r.Policy(), len(r.Runs()) > 1
	return r.Outside() > 0 || several && p.Kind != steering.PolicyAll ||
		p.Check != "" && (several || p.Closed || p.FallbackName != nil)
}
