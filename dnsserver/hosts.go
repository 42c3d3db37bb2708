package dnsserver

import (
	"net/netip"

	"leeward/steering"
	"leeward/zones"
)

// Hosts has what a node knows about the hosts that its zones name. It is immutable, and nil is empty.
type Hosts struct {
	ByName    map[zones.Name]*Host        // all outside names, and all hosts of policies, each with all its addresses
	ByService map[steering.TargetID]*Host // the hosts of policies, each with the addresses to give
}

// Host is the result of looking up a host. It is immutable.
type Host struct {
	A, AAAA    *zones.RRset // nil: it has none
	Next       zones.Name   // the name in the zones that decides which addresses a client gets; "": A and AAAA do
	Fault      string       // why it is not known whether the host has IPv4 addresses; "": it is known
	Unanswered bool         // it has a Fault only because no resolver has answered yet
	Flaw       steering.Flaw

	Unchecked []netip.Addr      // addresses in the zones that must not be probed
	Probed    []steering.Probed // in ByService, if the host has a check: all its addresses
}

// Named returns the host with a lower-case name, or nil.
func (h *Hosts) Named(name []byte) *Host {
	if h == nil {
		return nil
	}
	return h.ByName[zones.Name(name)]
}

// OfService returns the host of a service, or nil.
func (h *Hosts) OfService(id steering.TargetID) *Host {
	if h == nil {
		return nil
	}
	return h.ByService[id]
}

// chooseTarget returns the RRset that replaces a CNAME or ALIAS whose policy has hosts=, or nil for no data. It also
// returns the service of the chosen host, and the TTL.
func (a *responder) chooseTarget(
	set *zones.RRset, qtype uint16, avoids steering.Flaw,
) (*zones.RRset, steering.TargetID, uint32) {
	rs, client := outRRset{set: set, ttl: set.TTL}, steering.Client{Avoids: avoids}
	a.decide(&rs, &client)

	to, service := set.Targets().Of(set.Reach(), &rs.choice, qtype)
	if to == nil || to.Reach() == nil || a.trace != nil { // steered addresses are counted when they are written
		a.record(&rs, &client)
	}
	return to, service, rs.ttl
}

// putTarget writes the answer for a steered CNAME. If more is true, the caller must look up the target.
func (a *responder) putTarget(set *zones.RRset) (more bool) {
	to, _, ttl := a.chooseTarget(set, a.query.qtype, steering.Unresolved)
	if to == nil {
		a.found.Kind, a.closedTTL = zones.NoData, max(1, ttl)
		a.collectProofs()
		return false
	}

	asked := to.Type == a.query.qtype || a.query.qtype == typeANY
	if a.found.Set = to; asked {
		a.found.Kind = zones.Answer
	}
	if more = a.putAnswer(to, ttl, nil); asked {
		return more
	}
	return !a.reply.truncated() && a.beginNextLookup(to.RData(0))
}

// Present returns the addresses that an ALIAS gives now to a client of which nothing is known. It returns false if the
// answer would be an error.
func (v *View) Present(alias *zones.RRset) (addrs []netip.Addr, ok bool) {
	a := responder{view: v, client: netip.IPv4Unspecified(), ahead: &regionClients{}}
	owner := alias.Owner.Lower()
	zone := v.Zones.Find([]byte(owner), typeA)
	for _, qtype := range [...]uint16{typeA, typeAAAA} {
		if zone != nil && (zone.SetAt(owner, qtype) != nil || zone.SetAt(owner, typeCNAME) != nil) {
			continue // a zone from a primary may have these beside an ALIAS
		}

		s := addressSearch{result: zones.Result{Kind: zones.Alias, Set: alias}, qtype: qtype, steers: true}
		if dead := a.resolveAddresses(&s); dead.text != "" {
			return nil, false
		}
		if s.result.Kind != zones.Answer {
			continue
		}

		all, reach := s.result.Set.Addrs(), s.result.Set.Reach()
		if reach == nil {
			addrs = append(addrs, all...)
			continue
		}
		var choice steering.Choice
		a.choose(reach, &steering.Client{}, &choice)
		for run := range reach.Given(&choice, v.Verdicts) {
			addrs = append(addrs, all[run.From:run.To]...)
		}
	}
	return addrs, true
}

// Awaits reports whether an ALIAS has no addresses only because no resolver has answered yet.
func (v *View) Awaits(alias *zones.RRset) bool {
	a := responder{view: v, client: netip.IPv4Unspecified(), ahead: &regionClients{}}
	s := addressSearch{result: zones.Result{Kind: zones.Alias, Set: alias}, qtype: typeA, steers: true}
	return a.resolveAddresses(&s).text != "" && s.unanswered
}

// Flat has the addresses that replace the ALIAS records of a zone in transfers. Other servers would not resolve outside
// names, or not in the same way. Flat is immutable.
type Flat struct {
	Addrs  map[zones.Name][]netip.Addr // by lower-case owner
	Awaits bool                        // an ALIAS awaits its first addresses, so a transfer would take them from a secondary
}

// flatTTL is the highest TTL of these addresses, in seconds. They may change once in this time.
const flatTTL = 60

// setOf returns the RRset of a type for an ALIAS, or nil.
func (f Flat) setOf(owner zones.Name, ttl uint32, rrtype uint16) *zones.RRset {
	a, aaaa := zones.NewAddresses(owner, min(ttl, flatTTL), f.Addrs[owner.Lower()])
	if rrtype == typeA {
		return a
	}
	return aaaa
}

// expand yields the addresses for an ALIAS that has any, and any other record as it is.
func (f Flat) expand(r zones.Record, yield func(zones.Record) bool) bool {
	if r.Type != zones.TypeALIAS || len(f.Addrs[r.Owner.Lower()]) == 0 {
		return yield(r)
	}
	for _, addr := range f.Addrs[r.Owner.Lower()] {
		flat := zones.Record{Owner: r.Owner, Type: typeAAAA, TTL: min(r.TTL, flatTTL), RData: string(addr.AsSlice())}
		if addr.Is4() {
			flat.Type = typeA
		}
		if !yield(flat) {
			return false
		}
	}
	return true
}
