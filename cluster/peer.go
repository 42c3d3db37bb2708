package cluster

import (
	"net/netip"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// silence is how many heartbeat intervals a node must be silent before another node can replace it. The other node must
// have the same name, and must have started later.
const silence = 2

// peer is the record that this node keeps of another member. Memberlist decides who is a member.
type peer struct {
	name   string
	meta   meta             // its metadata, from memberlist
	addrs  []netip.AddrPort // all its addresses, beginning with the one that memberlist uses
	joined time.Time
	gone   time.Time // when memberlist reported that the member died or left; zero: the member is alive

	incarnation uint64 // start time of the member; it differs between nodes with the same name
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

// compareVerdicts records since when a peer's verdicts have differed from this node's. The caller has the lock.
//
//	network configuration in its heartbeat    verdicts     differ
//	no heartbeat yet                          -            no
//	another                                   -            no: they cannot be compared
//	the same                                  the same     no
//	the same                                  different    yes, since this was first seen
func (f *facts) compareVerdicts(p *peer, now time.Time) {
	sameNetwork := p.beat.Network == f.network && p.beat.Network != steering.Digest{}
	switch {
	case p.beat.Counter == 0, !sameNetwork, p.beat.Verdicts == f.verdicts:
		p.differs = time.Time{}
	case p.differs.IsZero():
		p.differs = now
	}
}

// differsFor returns how long the peer's verdicts have differed.
func (p *peer) differsFor(now time.Time) time.Duration {
	if p.differs.IsZero() || !p.gone.IsZero() {
		return 0
	}
	return now.Sub(p.differs)
}

// sheetAge returns the time since a heartbeat last confirmed that this node has the peer's newest sheet. If the peer
// has no sheet yet, it returns the age of the last heartbeat.
func (p *peer) sheetAge(now time.Time) time.Duration {
	if p.beat.Counter > 0 && p.beat.Number == 0 {
		return now.Sub(p.heard)
	}
	return now.Sub(util.Later(p.confirmed, p.joined))
}
