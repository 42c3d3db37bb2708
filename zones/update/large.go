package update

import (
	"github.com/miekg/dns"

	"leeward/zones"
)

// This file lets other goroutines do the work on large zones, so that the updates of other zones need not wait. Even a
// small change, such as a new policy at the apex, can take as long as building the whole zone.

// Large reports whether u is so much data that processing it would noticeably delay other updates.
func (u Usage) Large() bool { return u.Records+u.Octets/256 >= 1000 }

// large reports whether a zone is large now, or was large when it was last built. c and base may be nil.
func large(c *content, base *zones.Zone) bool {
	var u Usage
	if base != nil {
		u.Records = base.Records()
	}
	if c == nil {
		return u.Large()
	}

	if m := c.recent.Load(); m != nil {
		u.Records = m.whole.Records()
	}
	return Usage{Records: max(u.Records, c.records), Octets: c.octets}.Large()
}

// Group contains requests about one zone that are decided in the same batch.
type Group struct {
	Requests []Request

	decided *batch // nil: Prepare has not decided about them
	from    *State
	results []Result
}

// Prepare decides about a group before its batch begins, if the requests or their zone are large.
func (g *Group) Prepare(server Server, s *State) {
	var u Usage
	for i := range g.Requests {
		r := &g.Requests[i]
		if r.Order == Grant || r.Order == Revoke || r.Order >= ToLog {
			return
		}
		u = u.Plus(Usage{Records: len(r.Changes), Octets: r.Growth(nil, nil).Octets})
	}

	origin := g.Requests[0].Zone
	if u.Large() || large(s.zones.Get(origin), server.Files.Zone(origin)) {
		b := server.newBatch(s)
		results := b.evaluateAll(g.Requests)
		b.flush(origin)
		g.decided, g.from, g.results = b, s, results
	}
}

// Written returns how many octets of records g adds to the Entry of its batch. It returns 0 if Prepare has not decided
// about g.
func (g *Group) Written() int {
	if g.decided == nil {
		return 0
	}
	return g.decided.written
}

// stillValid reports whether the batch would reach the same decisions about a group as Prepare did.
func (b *batch) stillValid(g *Group) bool {
	origin, then := g.Requests[0].Zone, g.decided
	if b.drafts[origin] != nil || !b.state.Shares(g.from, origin) || !b.state.SameHomes(g.from) ||
		b.state.deleted.Get(origin) != g.from.deleted.Get(origin) ||
		b.Files.Zone(origin) != then.Files.Zone(origin) || b.Network != then.Network {
		return false
	}

	records, octets := then.used.records-g.from.used.records, then.used.octets-g.from.used.octets
	if records > 0 && b.used.records+records > MaxRecords || octets > 0 && b.used.octets+octets > maxOctets {
		return false
	}

	for i, r := range g.Requests {
		begins := (r.Order == Create || r.Order == Restore) && g.results[i].RCode == dns.RcodeSuccess
		if begins && b.touchesOthers(origin, r.Scope) {
			return false
		}
	}
	return true
}

// Prepare returns a function that builds a zone for the next call of AddTo, or nil if the zone is not large. Any
// goroutine may call that function.
func (o *Overlay) Prepare(server Server, s *State, origin zones.Name) func() {
	c, base := s.zones.Get(origin), baseOf(server.Files, s, origin, server.Network)
	if c == nil || base == nil || base.Bars(origin) != nil || !large(c, base) {
		return nil
	}

	b := o.build(base, c)
	return func() {
		b.run(server.Now)
		c.built.Store(b)
	}
}

// WithZonesOf returns a copy of the state in which some zones are taken from other states. The result is only for
// Heads and Overlay.
func (s *State) WithZonesOf(others map[zones.Name]*State) *State {
	next, live := *s, editOf(s.zones)
	for origin, other := range others {
		live.changes[origin] = other.zones.Get(origin)
	}
	next.zones = live.result()
	return &next
}
