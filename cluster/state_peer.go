package cluster

import (
	"net/netip"
	"slices"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// State is the state of a member.
type State string

// The states of a member. Memberlist does not report Suspect and Left, so this package derives them from heartbeats.
const (
	Alive   State = "alive"
	Suspect State = "suspect" // no heartbeat for three intervals, but not declared dead
	Dead    State = "dead"
	Left    State = "left"
)

// silence is how many heartbeat intervals a node must be silent before a newer node with the same name can replace it.
const silence = 2

// peer is the record that this node keeps of another member. Memberlist decides who is a member.
type peer struct {
	name   string
	meta   meta             // its metadata, from memberlist
	addrs  []netip.AddrPort // all its addresses, beginning with the one that memberlist uses
	joined time.Time
	gone   time.Time // when memberlist reported that the member died or left; zero: the member is alive

	incarnation uint64 // start time of the member; it differs between nodes with the same name
	claimed     uint64 // the latest incarnation that a heartbeat had before memberlist reported it
	beat        beat   // the newest heartbeat; zero: none yet
	heard       time.Time
	clock       clock
	// differs is when the member's verdicts began to differ from this node's. It is zero if they agree, or if they
	// cannot be compared.
	differs time.Time

	sheet     *steering.Sheet // nil: none yet
	confirmed time.Time       // when a heartbeat last confirmed the sheet

	losses peerLosses

	loggedState      State // state that was last logged
	loggedUnreadable bool  // it was logged that the metadata cannot be decoded

	sheetPull     pull
	overridesPull pull
	notesPull     pull
}

// accepts decides whether a heartbeat counts.
//
//	its incarnation    its counter    incarnation in the metadata    since the last heartbeat  counts
//	the present one    higher         any                            any                       yes
//	the present one    not higher     any                            any                       no: it is old
//	another            any            the same                       any                       yes: memberlist decided
//	higher             any            another, not received yet      more than silence         yes: the node restarted
//	higher             any            another                        less                      no: the name is in use
//	lower              any            another                        any                       no: it is old
//
// Without the required silence, a second node with the same name would replace the first one until it notices the
// conflict.
func (p *peer) accepts(b *beat, now time.Time, silence time.Duration) bool {
	switch {
	case b.Incarnation == p.incarnation:
		return b.Counter > p.beat.Counter
	case b.Incarnation == p.meta.Incarnation:
		return true
	default:
		return b.Incarnation > p.incarnation && now.Sub(util.Later(p.heard, p.joined)) > silence
	}
}

// storeBeat stores a heartbeat that was accepted.
func (p *peer) storeBeat(b *beat, at time.Time) {
	if b.Incarnation != p.incarnation {
		p.incarnation = b.Incarnation
		p.sheetPull, p.overridesPull, p.notesPull = pull{}, pull{}, pull{}
	}

	p.beat, p.heard = *b, util.Later(at, p.heard)
	if p.sheet != nil && p.sheet.Incarnation == b.Incarnation && b.Number <= p.sheet.Number {
		p.confirmed = p.heard
	}
}

// storeSheet stores a sheet if it is newer than the present one.
func (p *peer) storeSheet(s *steering.Sheet) bool {
	if s.Incarnation != p.incarnation {
		return false
	}
	if p.sheet != nil && p.sheet.Incarnation == s.Incarnation && s.Number <= p.sheet.Number {
		return false
	}

	p.sheet = s
	// A sheet may arrive before the heartbeat that announces it. It then gets the age of the last heartbeat.
	if s.Number >= p.beat.Number {
		p.confirmed = p.heard
	}

	if !p.lacksSheet() {
		p.sheetPull = pull{}
	}
	return true
}

// lacksSheet reports whether this node has not yet received the newest sheet that the peer's heartbeats announce.
func (p *peer) lacksSheet() bool {
	if p.beat.Number == 0 {
		return false
	}
	return p.sheet == nil || p.sheet.Incarnation != p.beat.Incarnation || p.sheet.Number < p.beat.Number
}

// alive records that memberlist counts the peer as alive, with an address and metadata.
func (p *peer) alive(addr netip.AddrPort, m meta, now time.Time) {
	if m.Incarnation != p.incarnation {
		p.incarnation, p.beat, p.differs = m.Incarnation, beat{}, time.Time{}
		p.sheetPull, p.overridesPull, p.notesPull = pull{}, pull{}, pull{}
	}

	if !p.gone.IsZero() {
		p.joined = now
	}
	p.addrs, p.meta, p.gone = m.addressesOf(addr), m, time.Time{}
}

// state returns the peer's state.
//
//	memberlist says    last heartbeat                 state
//	gone               said that the node leaves      left
//	gone               did not                        dead
//	alive              at most three intervals old    alive
//	alive              older                          suspect
func (p *peer) state(now time.Time, heartbeat time.Duration) State {
	switch {
	case !p.gone.IsZero() && p.beat.Leaving:
		return Left
	case !p.gone.IsZero():
		return Dead
	case now.Sub(util.Later(p.heard, p.joined)) <= 3*heartbeat:
		return Alive
	default:
		return Suspect
	}
}

// differsFor returns how long the peer's verdicts have differed.
func (p *peer) differsFor(now time.Time) time.Duration {
	if p.differs.IsZero() || !p.gone.IsZero() {
		return 0
	}
	return now.Sub(p.differs)
}

// sheetAge returns how long ago a heartbeat last confirmed this node's copy of the peer's sheet. If the peer has no
// sheet yet, the result is the age of the last heartbeat.
func (p *peer) sheetAge(now time.Time) time.Duration {
	if p.beat.Counter > 0 && p.beat.Number == 0 {
		return now.Sub(p.heard)
	}
	return now.Sub(util.Later(p.confirmed, p.joined))
}

// dns returns the addresses at which a member answers queries. If it listens on an unspecified address (0.0.0.0 or ::),
// dns returns the addresses at which peers reach the member.
func (p *peer) dns() (list []netip.AddrPort) {
	remote := len(p.addrs) > 0 && !p.addrs[0].Addr().IsLoopback() &&
		slices.ContainsFunc(p.meta.DNS, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() })

	for _, named := range p.meta.DNS {
		if remote && named.Addr().IsLoopback() {
			continue // this would reach our own host
		}
		if !named.Addr().IsUnspecified() {
			list = util.AppendNew(list, named)
			continue
		}

		for _, a := range p.addrs {
			if a.Addr().Is4() == named.Addr().Is4() {
				list = util.AppendNew(list, netip.AddrPortFrom(a.Addr(), named.Port()))
			}
		}
	}
	return list
}

// hasKey reports whether a peer has a key, according to its last heartbeat.
func (p *peer) hasKey(key Fingerprint) bool { return p.beat.Key == key || p.beat.Next == key }

// peerLosses contains the losses that a member has reported since its start.
type peerLosses struct {
	incarnation uint64
	since       time.Time // when this incarnation was first seen
	counter     uint64
	out         bool // the member is out of service
	delayed     bool
	losses      *steering.Losses // nil: the member has sent none since its start
}

func (p *peer) currentLosses(now time.Time) *peerLosses {
	if p.losses.incarnation != p.incarnation || p.losses.since.IsZero() {
		p.losses = peerLosses{incarnation: p.incarnation, since: now}
	}
	return &p.losses
}

// silentBeats is how long to wait for a member's first message about losses, in heartbeats. A member that sends none in
// that time runs release 0.1, which does not have this message.
const silentBeats = 2*noLossesEvery + 1

// isOut reports whether a member is out of service. If the member has sent no message about losses (release 0.1 never
// does), it counts as out of service unless it is ready.
func (p *peer) isOut(now time.Time) bool {
	reported := p.currentLosses(now)
	return !p.beat.Ready && (reported.losses == nil || reported.out)
}

// lossesOf returns the losses of a member, or nil if the member runs release 0.1.
func (p *peer) lossesOf(now time.Time, heartbeat time.Duration) *steering.Losses {
	reported := p.currentLosses(now)
	if reported.losses == nil && now.Sub(reported.since) <= silentBeats*heartbeat {
		return &steering.Losses{}
	}
	return reported.losses
}

// ticks is the number of times per heartbeat interval that a node checks for missing data.
const ticks = 5

// pull tracks the requests for one kind of data that this node lacks: a sheet, the overrides or the notes. The zero
// value means that nothing is missing.
type pull struct {
	since   time.Time
	asked   time.Time
	tries   int
	digests [2]steering.Digest // for overrides and notes: the digests of this node and of the peer
}

// requestDue reports whether to send a request now. If so, it counts the request.
//
//	requested before    time that has passed                             request
//	no                  less than grace since the difference was seen    no: the broadcast may be on its way
//	no                  grace or more                                    yes
//	yes                 less than the pause since the last request       no
//	yes                 the pause or more                                yes
//
// The first pause is half a heartbeat interval. Each further request doubles the pause, up to 16 intervals.
func (w *pull) requestDue(now time.Time, grace, heartbeat time.Duration) bool {
	if w.since.IsZero() {
		w.since = now
	}

	if w.tries == 0 && now.Sub(w.since) < grace {
		return false
	}

	if w.tries > 0 && now.Sub(w.asked) < heartbeat/2<<min(w.tries-1, 5) {
		return false
	}

	w.asked = now
	w.tries++
	return true
}

// addressedRequest is a request and its receiver.
type addressedRequest struct {
	to   netip.AddrPort
	name string
	msg  []byte
}

func (p *peer) request(msg []byte) addressedRequest { return addressedRequest{p.addrs[0], p.name, msg} }

// overrides returns the digest of the peer's overrides, and the pull that tracks requests for them.
func (p *peer) overrides() (steering.Digest, *pull) { return p.beat.Overrides, &p.overridesPull }

// notes returns the digest of the peer's notes, and the pull that tracks requests for them.
func (p *peer) notes() (steering.Digest, *pull) { return p.beat.Notes, &p.notesPull }

// monotonicClock is a clock that nobody can set: it shows its start time plus the time that has passed since. This node
// compares the members' clocks with it, because somebody may set the system clock.
type monotonicClock struct {
	began time.Time // includes the monotonic reading
	wall  time.Time // without the monotonic reading
}

func newMonotonicClock(now time.Time) monotonicClock { return monotonicClock{now, now.Round(0)} }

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
