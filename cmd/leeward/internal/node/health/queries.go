package health

import (
	"net/netip"
	"slices"
	"time"

	"leeward/steering"
)

// togetherTime is how soon after the last query a host must fall silent to suggest a common cause.
const togetherTime = 10 * time.Second

// queryWitness lets queries serve as a witness of IPv4. If steady queries over IPv4 stop while those over IPv6 go
// on, this node has lost its IPv4. A quiet zone shows nothing, and needs real witnesses.
type queryWitness struct {
	from, to time.Time // the last span in which queries came over IPv4 as regularly as heartbeats
	lastIPv6 time.Time
	lost     time.Time // when IPv4 was lost; zero: not lately
	returned time.Time // zero: it has not returned since
}

// note takes the families over which queries have just arrived, and reports whether IPv4 returns with them. missesHost
// says that another host is silent.
func (q *queryWitness) note(over [2]bool, missesHost bool, now time.Time) (returns bool) {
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

	hasStopped := q.to.Sub(q.from) >= steadyTime && q.lastIPv6.Sub(q.to) > lateBeat
	isLost := !q.lost.IsZero() && q.returned.IsZero()
	switch {
	case hasStopped && missesHost && (isLost || now.Sub(q.to) < togetherTime):
		q.lost, q.returned = q.to, time.Time{}
	case isLost && over[ipv4]:
		q.returned = now
		return true
	case now.Sub(q.returned) > lateBeat: // by then, the other nodes have seen the timeouts disappear
		q.lost = time.Time{}
	}
	return false
}

// vote returns the vote for the sheet, while there is something to report.
func (q *queryWitness) vote() (steering.Vote, bool) {
	return steering.QueryVote(q.lost), !q.lost.IsZero()
}

func (m *Monitor) hasBothFamilies() bool {
	return slices.ContainsFunc(m.own, netip.Addr.Is4) && slices.ContainsFunc(m.own, netip.Addr.Is6)
}

// missesHost reports whether a vote of this node has fallen by silence, or is about to.
func (o *ownVotes) missesHost() bool {
	for _, votes := range []map[steering.TargetID]steering.Vote{o.sheet, o.notable} {
		for _, v := range votes {
			if v.Silent() {
				return true
			}
		}
	}
	return false
}
