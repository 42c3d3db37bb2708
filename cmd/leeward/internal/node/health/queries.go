package health

import (
	"net/netip"
	"slices"
	"time"

	"leeward/steering"
)

// queryWitness lets queries stand in for a witness of IPv4. If steady queries over IPv4 stop while those over IPv6 go
// on, this node has lost its IPv4. A quiet zone shows nothing, and needs real witnesses.
type queryWitness struct {
	from, to time.Time // the last span in which queries came over IPv4 as regularly as heartbeats
	lastIPv6 time.Time
	lost     time.Time // when IPv4 was last found to be lost; zero: not lately
	returned bool      // it has returned since
}

// note takes the families over which queries have just arrived. missesHost says that another host is silent.
func (q *queryWitness) note(over [2]bool, missesHost bool, now time.Time) {
	const ipv4, ipv6 = 0, 1
	if over[ipv6] {
		q.lastIPv6 = now
	}
	if over[ipv4] {
		if now.Sub(q.to) > lateBeat && q.lost.IsZero() {
			q.from = now
		}
		q.to = now
	}

	isLost := !q.lost.IsZero() && !q.returned
	hasStopped := q.to.Sub(q.from) >= steadyTime && q.lastIPv6.Sub(q.to) > lateBeat
	switch {
	case isLost && over[ipv4]:
		q.returned = true
	case !isLost && hasStopped && missesHost:
		q.lost, q.returned = q.to.Add(lateBeat), false
	case !missesHost:
		q.lost = time.Time{}
	}
}

// vote returns the vote for the sheet, while there is something to report.
func (q *queryWitness) vote() (steering.Vote, bool) {
	return steering.QueryVote(q.lost, q.returned), !q.lost.IsZero()
}

// needsQueryWitness reports whether this host has both families, and no witness of IPv4.
func (m *Monitor) needsQueryWitness() bool {
	isIPv4 := func(w steering.Witness) bool { return w.Addr.Addr().Is4() }
	return slices.ContainsFunc(m.own, netip.Addr.Is4) && slices.ContainsFunc(m.own, netip.Addr.Is6) &&
		!slices.ContainsFunc(m.in.Network.Witnesses(), isIPv4)
}

// missesHost reports whether a vote of this node has fallen by silence, or is about to.
func (o *ownVotes) missesHost() bool {
	for _, votes := range []map[steering.TargetID]steering.Vote{o.sheet, o.notable} {
		for _, v := range votes {
			if v.Silent() || (v.State == steering.VoteDown && v.Cause == 0) {
				return true
			}
		}
	}
	return false
}
