package zones

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
)

// families has the A and the AAAA records of a name. Either may be nil.
type families struct{ a, aaaa *RRset }

// of returns the RRset that answers a question of a type, or nil.
func (f families) of(qtype uint16) *RRset {
	switch {
	case qtype == dns.TypeA, qtype == dns.TypeANY && f.a != nil:
		return f.a
	case qtype == dns.TypeAAAA, qtype == dns.TypeANY:
		return f.aaaa
	}
	return nil
}

// other returns the RRset of the other family.
func (f families) other(s *RRset) *RRset {
	if s.Type == dns.TypeA {
		return f.aaaa
	}
	return f.a
}

// familiesByAddress returns the addresses of the names whose policy steers by address.
func (p policies) familiesByAddress(data *content) map[Name]families {
	names := map[Name]families{}
	for _, s := range data.sets() {
		if s.Type != dns.TypeA && s.Type != dns.TypeAAAA || !p.policyOf(s.Owner.Lower(), data.origin).ByAddress() {
			continue
		}
		f := names[s.Owner.Lower()]
		if s.Type == dns.TypeA {
			f.a = s
		} else {
			f.aaaa = s
		}
		names[s.Owner.Lower()] = f
	}
	return names
}

// checkAddresses rejects policies that steer by address, but do not fit the addresses to which they apply:
//
//	the policy names an address that none of its names has
//	an RRset has more than steering.MaxAddresses
//	only= cannot hide an address, because the file has signatures, or because the address is glue
//
// A policy without any address only gets a warning, because updates may add them.
func (c *collector) checkAddresses(data *content, all policies, names map[Name]families) {
	has := map[*steering.Policy]map[netip.Addr]bool{}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		p := all.policyOf(name, data.origin)
		if has[p] == nil {
			has[p] = map[netip.Addr]bool{}
		}

		for _, s := range []*RRset{names[name].a, names[name].aaaa} {
			if s == nil {
				continue
			}
			addrs := appendAddrs(nil, s)
			for _, addr := range addrs {
				has[p][addr.Unmap()] = true
			}
			switch {
			case len(addrs) > steering.MaxAddresses:
				c.addSetFault(s, "%d addresses, but its policy can steer at most %d of a family: %s",
					len(addrs), steering.MaxAddresses, p.Text)
			case data.signed && slices.ContainsFunc(addrs, p.Hides):
				c.addSetFault(s,
					"only= cannot hide an address in a zone that is signed in its file: let Leeward sign the zone")
			case slices.ContainsFunc(addrs, p.Hides) && data.delegates(name):
				c.addSetFault(s,
					"only= cannot hide glue, which every referral has: give the name server another address")
			}
		}
	}

	for _, s := range data.sets() {
		if below, is := s.isSteer(); is && has[all[below]] != nil {
			c.checkNamed(s, all[below], has[all[below]])
		}
	}
}

// delegates reports whether a lower-case name is at or below a delegation.
func (c *content) delegates(name Name) bool {
	for ; len(name) > len(c.origin); name = name.parent() {
		if slices.ContainsFunc(c.find(ownedBy, name), func(s *RRset) bool { return s.Type == dns.TypeNS }) {
			return true
		}
	}
	return false
}

// checkNamed rejects a policy that names an address that its names do not have.
func (c *collector) checkNamed(policy *RRset, p *steering.Policy, has map[netip.Addr]bool) {
	named := p.Addresses()
	at := slices.IndexFunc(named, func(addr netip.Addr) bool {
		return !has[addr] && (c.disabled == nil || !c.disabled(addr))
	})
	if at < 0 {
		return
	}

	known := util.Map(slices.SortedFunc(maps.Keys(has), netip.Addr.Compare), netip.Addr.String)
	below, _ := policy.isSteer()
	c.addSetFault(policy, "the policy names %s, but no record at or below %s has this address: correct it "+
		"(the most similar one is %s), or add a record for it", named[at], below.Bare(),
		util.NearestName(named[at].String(), known))
}
