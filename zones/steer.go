package zones

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/steering"
)

// steerLabel is the first label of TXT records with a steering policy. RFC 8552 requires the underscore. The nearest policy at or above
// a name applies to it, within its zone.
const steerLabel = "\x06_steer"

// isSteer reports whether an RRset is a steering policy, and returns the highest name that the policy applies to.
func (s *RRset) isSteer() (below Name, is bool) {
	if s.Type != dns.TypeTXT || len(s.Owner) <= len(steerLabel) || !strings.EqualFold(string(s.Owner[:len(steerLabel)]), steerLabel) {
		return "", false
	}
	return s.Owner.Lower().parent(), true
}

// policies has the steering policies of a zone. The key is the highest name to which a policy applies. A policy that
// needs colos is nil in a network without them.
type policies map[Name]*steering.Policy

// policyOf returns the policy that applies to the addresses of a lower-case name, or nil.
func (p policies) policyOf(name, origin Name) *steering.Policy {
	return p.nearest(name, origin, func(policy *steering.Policy) bool { return !policy.HasHosts() })
}

// nearest returns the first policy that fits, at or above a lower-case name, or nil.
func (p policies) nearest(name, origin Name, fits func(*steering.Policy) bool) *steering.Policy {
	if len(p) == 0 {
		return nil
	}
	for ; ; name = name.parent() {
		if policy, given := p[name]; given && fits(policy) {
			return policy
		}
		if name == origin {
			return nil
		}
	}
}

// concerns reports whether a policy that steers by address applies to the IPv4 and IPv6 addresses of a lower-case name.
func (p policies) concerns(n *steering.Network, policy *steering.Policy, name Name, addrs [2][]netip.Addr) bool {
	all := slices.Concat(addrs[:]...)
	return p[name] == policy || policy.Concerns(n, addrs[0], all) || policy.Concerns(n, addrs[1], all)
}

// policiesOver returns the RRsets of the policies at or above some lower-case names.
func (z *Zone) policiesOver(names iter.Seq[Name]) (sets []*RRset) {
	seen := map[Name]bool{}
	for name := range names {
		for ; !seen[name] && len(name) >= len(z.origin); name = name.parent() {
			seen[name] = true
			if s := z.SetAt(steerLabel+name, dns.TypeTXT); s != nil {
				sets = append(sets, s)
			}
		}
	}
	return sets
}

// parsePolicies parses the policies among some RRsets for a network. It omits invalid ones, and returns an error for each.
func parsePolicies(sets []*RRset, n *steering.Network) (all policies, errs []*policyError) {
	for _, s := range sets {
		below, is := s.isSteer()
		if !is {
			continue
		}
		policy, err := steering.ParsePolicy(strings.Join(textOf(s.RData(0)), ""), n)
		if s.Len() > 1 {
			err = fmt.Errorf("%d records, but only one is allowed", s.Len())
		}
		if err != nil {
			errs = append(errs, &policyError{s, fmt.Errorf("%w (see docs/reference/steer.md)", err)})
			continue
		}
		if all == nil {
			all = policies{}
		}
		all[below] = policy
	}
	return all, errs
}

// policyError says what is wrong with a policy.
type policyError struct {
	set *RRset
	err error
}

// LeastAddresses returns how many addresses an RRset needs so that a steering policy can affect it: one if the policy
// has a fallback or steers by address, otherwise two. The policy is the data of a TXT record.
func (z *Zone) LeastAddresses(policy string) int {
	p, err := steering.ParsePolicy(strings.Join(textOf([]byte(policy)), ""), z.network)
	if err == nil && p != nil && (p.ByAddress() || p.Closed || len(p.Fallback) > 0 || p.FallbackName != nil) {
		return 1
	}
	return 2
}

// IsNewPolicy reports whether the record is a policy that releases before 0.3 cannot follow in a network.
func (r Record) IsNewPolicy(n *steering.Network) bool { return r.policy(n).IsNew() }

// Release returns the first release that can follow the record as a policy, like steering.Policy.Release.
func (r Record) Release(n *steering.Network) int { return r.policy(n).Release() }

// ListsHosts reports whether a record would be a policy with hosts= in the zone.
func (z *Zone) ListsHosts(r Record) bool { return r.policy(z.network).HasHosts() }

// ListsHostsAt reports whether the zone has a policy with hosts= at a lower-case name, which begins with _steer.
func (z *Zone) ListsHostsAt(name Name) bool {
	s := z.SetAt(name, dns.TypeTXT)
	return s != nil && z.ListsHosts(Record{Owner: name, Type: s.Type, RData: string(s.RData(0))})
}

// policy returns the policy that the record is in a network, or nil.
func (r Record) policy(n *steering.Network) *steering.Policy {
	if _, is := (&RRset{Owner: r.Owner, Type: r.Type}).isSteer(); !is || checkRData(r.Type, []byte(r.RData)) != nil {
		return nil
	}
	p, _ := steering.ParsePolicy(strings.Join(textOf([]byte(r.RData)), ""), n)
	return p
}

// textOf returns the strings of TXT rdata.
func textOf(rdata []byte) (parts []string) {
	for len(rdata) > 0 {
		end := 1 + int(rdata[0])
		parts = append(parts, string(rdata[1:end]))
		rdata = rdata[end:]
	}
	return parts
}

// steer sorts the addresses of a node by uplink, and finds the uplinks of its hints. It does not steer glue (RFC 9471), and signed
// RRsets: validators would reject a part of them.
func (b *treeBuilder) steer(n *Node) {
	if n.occluder != nil {
		return
	}
	for i, s := range n.sets {
		if s.leadsOn() {
			if b.network != nil {
				n.sets[i] = b.steerHosts(s)
			}
			b.zone.countSteered(n.sets[i], 1)
		}
		if b.network == nil {
			continue
		}

		if s.isService() {
			b.addHints(s)
		}
	}
	if b.network != nil {
		b.steerAddresses(n)
	}
}

// steerAddresses replaces the A and AAAA RRsets of a node by their steered forms.
func (b *treeBuilder) steerAddresses(n *Node) {
	written := families{n.rrset(dns.TypeA), n.rrset(dns.TypeAAAA)}
	first := cmp.Or(written.a, written.aaaa)
	if first == nil {
		return
	}

	steered := b.steerFamilies(written, b.policyOf(first), false)
	for i, s := range n.sets {
		switch {
		case s != written.a && s != written.aaaa, steered.of(s.Type) == s:
		case s.Signatures() != nil:
			b.zone.unsteerable = append(b.zone.unsteerable, s)
		default:
			n.sets[i] = steered.of(s.Type)
			b.zone.countSteered(n.sets[i], 1)
		}
	}
}

// steerFamilies returns the RRsets of a name, each in its steered form if it has one. listed says that the policy has
// the addresses in hosts=.
func (b *treeBuilder) steerFamilies(f families, policy *steering.Policy, listed bool) families {
	sets, owner, name := [2]*RRset{f.a, f.aaaa}, cmp.Or(f.a, f.aaaa).Owner, ""
	for i, s := range sets {
		if b.addrs[i] = b.addrs[i][:0]; s != nil {
			b.addrs[i] = appendAddrs(b.addrs[i], s)
		}
	}
	if policy.ByAddress() {
		if name = owner.Bare(); !listed && !b.policies.concerns(b.network, policy, owner.Lower(), b.addrs) {
			return f
		}
	}

	order, reach := b.network.ReachOfBoth(name, b.addrs, policy)
	for i, s := range sets {
		if reach[i] != nil {
			sets[i] = b.ordered(s, order[i], reach[i], reach[1-i])
		}
	}
	return families{sets[0], sets[1]}
}

// ordered returns the steered form of an A or AAAA RRset, given the results of steering.Network.ReachOfBoth.
func (b *treeBuilder) ordered(s *RRset, order []int, reach, other *steering.Reach) *RRset {
	octets := make([]byte, 0, len(s.octets()))
	for _, at := range order {
		if at < s.Len() {
			octets = appendRecord(octets, s.RData(at))
		} else {
			octets = appendRecord(octets, reach.Policy().Fallback[at-s.Len()].AsSlice())
		}
	}
	return &RRset{Owner: s.Owner, Type: s.Type, TTL: s.TTL, links: b.linksFor(s.Type, reach, other), records: pack(octets)}
}

// countSteered counts an RRset and its services if it is steered: by 1 when the zone gets it, by -1 when it loses it.
func (z *Zone) countSteered(s *RRset, by int) {
	if z.countAlias(s, by); s.Reach() == nil {
		return
	}
	z.steered += uint32(by)
	z.traits |= s.Reach().Traits()
	if s.Reach().ByAddress() {
		z.byAddress += uint32(by)
	}
	if s.Reach().Policy().IsNew() {
		z.newPolicies += uint32(by)
	}
	if s.Reach().Policy().Release() > 3 {
		z.joining += uint32(by)
	}

	for _, service := range s.services() {
		if z.sharesServices {
			z.services, z.sharesServices = maps.Clone(z.services), false
		}
		if z.services == nil {
			z.services = map[steering.Service]int{}
		}
		if z.services[service] += by; z.services[service] == 0 {
			delete(z.services, service)
		}
	}
}

// Traits returns what the steered RRsets of all zones need from the client map.
func (s *Set) Traits() (traits steering.Traits) {
	for z := range s.Each() {
		traits |= z.traits
	}
	return traits
}

// AsWritten returns the RRset without the fallback addresses of its policy.
func (s *RRset) AsWritten() *RRset {
	reach := s.Reach()
	if reach == nil || reach.Fallback().From == reach.Fallback().To {
		return s
	}
	var octets []byte
	for i := range s.Len() {
		if i < int(reach.Fallback().From) || i >= int(reach.Fallback().To) {
			octets = appendRecord(octets, s.RData(i))
		}
	}
	return &RRset{Owner: s.Owner, Type: s.Type, TTL: s.TTL, records: pack(octets)}
}

// policyOf returns the policy that applies to an RRset, or nil.
func (b *treeBuilder) policyOf(s *RRset) *steering.Policy {
	if len(b.policies) == 0 {
		return nil
	}
	return b.policies.policyOf(s.Owner.Lower(), b.zone.origin)
}

// appendAddrs appends the addresses of an A or AAAA RRset.
func appendAddrs(to []netip.Addr, s *RRset) []netip.Addr {
	for rdata := range s.All() {
		addr, _ := netip.AddrFromSlice(rdata) // 4 or 16 octets: checked when the record was read
		to = append(to, addr)
	}
	return to
}
