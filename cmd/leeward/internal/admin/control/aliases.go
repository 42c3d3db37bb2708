package control

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/zones"
)

// aliases has the ALIAS records of a set of zones that depend on more than their own zone. It is immutable.
type aliases struct {
	of     *zones.Set
	sets   []*zones.RRset
	signed []zones.Name // the outside names whose addresses this node signs
}

func aliasesOf(set *zones.Set) *aliases {
	found := &aliases{of: set}
	for z := range set.Each() {
		if !z.HasAliases() {
			continue
		}
		for _, s := range util.Filter(z.Exits(), func(s *zones.RRset) bool { return s.Type == zones.TypeALIAS }) {
			if found.sets = append(found.sets, s); z.Signer() != nil {
				found.signed = append(found.signed, set.Follow(s.Owner.Lower(), func(zones.Name) zones.Name { return "" }).Outside...)
			}
		}
	}

	slices.SortFunc(found.sets, func(a, b *zones.RRset) int { return strings.Compare(string(a.Owner), string(b.Owner)) })
	slices.Sort(found.signed)
	found.signed = slices.Compact(found.signed)
	return found
}

// aliasesIn is like aliasesOf, but keeps the result until the zones change.
func (c *Control) aliasesIn(view *dnsserver.View) *aliases {
	all := c.aliases.Load()
	if all == nil || all.of != view.Zones {
		all = aliasesOf(view.Zones)
		c.aliases.Store(all)
	}
	return all
}

// fails reports whether an ALIAS answers SERVFAIL.
func fails(view *dnsserver.View, alias *zones.RRset) bool {
	_, ok := view.Present(alias)
	return !ok
}

// aliasProblems reports ALIAS records that answer SERVFAIL, and whether the resolver has validated what this node signs.
func (c *Control) aliasProblems(f *api.Findings) {
	view := c.Server.View()
	if view == nil {
		return
	}

	all := c.aliasesIn(view)
	failing := util.Filter(all.sets, func(s *zones.RRset) bool { return fails(view, s) })
	for _, s := range failing[:min(len(failing), mostLines)] {
		why := "it has no address"
		for _, qtype := range []uint16{dns.TypeAAAA, dns.TypeA} {
			e, err := view.Reason(s.Owner, qtype, dnsserver.Asker{Resolver: netip.IPv4Unspecified()})
			if err == nil && e.Rcode == "SERVFAIL" {
				why = e.Reason
			}
		}
		f.Users("%s answers SERVFAIL: %s", s.Owner.Bare(), why).Do("see where the ALIAS leads: leeward explain %s", s.Owner.Bare())
	}
	if more := len(failing) - mostLines; more > 0 {
		f.Users("%d more names with an ALIAS answer SERVFAIL", more).Do("see the outside names: leeward status --all")
	}
	c.Zones.Hosts.NoteValidation(f, all.signed)
}
