package cluster

import (
	"slices"
	"time"
)

// Nodes use cluster time where they must agree on a moment, such as the end of a drain. Cluster time is the lower
// median of the members' clocks, so a single wrong clock has no effect among three or more nodes. Of two nodes, the
// earlier clock counts. A node that has not heard from others uses its own clock.
//
// A lost member counts until it is removed from the table, so that its loss does not end a drain early.

// Time returns the cluster time.
func (n *Node) Time() time.Time { return n.facts.time(n.now()) }

// time returns the cluster time.
func (f *facts) time(now time.Time) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.clusterTime(now)
}

// clusterTime returns the cluster time. The caller has the lock.
func (f *facts) clusterTime(now time.Time) time.Time {
	skews := []time.Duration{0}
	for _, p := range f.peers {
		if p.clock.heard {
			skews = append(skews, f.skew(p, now))
		}
	}

	slices.Sort(skews)
	return now.Add(skews[(len(skews)-1)/2])
}

// skew returns a member's clock minus this node's, or 0 if the member has sent no heartbeat.
func (f *facts) skew(p *peer, now time.Time) time.Duration {
	if !p.clock.heard {
		return 0
	}
	return (p.clock.ahead() - now.Round(0).Sub(f.steady.at(now))).Round(time.Millisecond)
}

// monotonicClock is a clock that nobody can set: it shows its start time plus the time that has passed since. This node
// compares the members' clocks with it, because somebody may set the system clock.
type monotonicClock struct {
	began time.Time // includes the monotonic reading
	wall  time.Time // without the monotonic reading
}

func newSteady(now time.Time) monotonicClock { return monotonicClock{now, now.Round(0)} }

func (s monotonicClock) at(now time.Time) time.Time { return s.wall.Add(now.Sub(s.began)) }

// clock estimates how far a member's clock is ahead of the monotonic clock. The delay of a heartbeat makes the measured
// difference too small, so the largest value is the most accurate.
//
// The largest value is kept for a period, not for a number of heartbeats, because many old heartbeats arrive at once
// after a pause of this node.
type clock struct {
	heard       bool
	incarnation uint64        // when the member started; a restart discards the values
	since       time.Time     // start of the present period
	now, before time.Duration // largest value of the present and of the previous period
}

// add records the value of a new heartbeat. If the member has restarted, add discards the older values, because the
// member's clock may have been set.
func (c *clock) add(incarnation uint64, ahead time.Duration, at time.Time, period time.Duration) {
	switch {
	case !c.heard || c.incarnation != incarnation:
		*c = clock{heard: true, incarnation: incarnation, since: at, now: ahead, before: ahead}
	case at.Sub(c.since) >= period:
		c.since, c.now, c.before = at, ahead, c.now
	default:
		c.now = max(c.now, ahead)
	}
}

func (c *clock) ahead() time.Duration { return max(c.now, c.before) }

// If checkClock is called later than expected by more than suspendedAfter, this node was suspended.
const suspendedAfter = time.Second

// checkClock detects that this node was suspended. The members kept running meanwhile, so checkClock resets the ages of
// their heartbeats. If an age was already high, it only subtracts the length of the pause.
//
// Call it several times a second. The caller has the lock.
func (f *facts) checkClock(now time.Time) {
	before := f.clockChecked
	f.clockChecked = now
	if before.IsZero() || now.Sub(before) <= f.heartbeat/ticks+suspendedAfter {
		return
	}

	f.suspended = true
	for _, p := range f.peers {
		if !p.differs.IsZero() {
			p.differs = p.differs.Add(now.Sub(before))
		}
		for _, at := range []*time.Time{&p.heard, &p.confirmed} {
			switch {
			case at.IsZero():
			case before.Sub(*at) <= silence*f.heartbeat:
				*at = now
			default:
				*at = at.Add(now.Sub(before))
			}
		}
	}
}

// wasSuspended reports whether this node was suspended since the last call.
func (f *facts) wasSuspended(now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.checkClock(now)
	suspended := f.suspended
	f.suspended = false
	return suspended
}
