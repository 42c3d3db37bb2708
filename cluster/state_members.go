package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Member describes a node of the cluster.
type Member struct {
	Name          string
	Colo          string // "" for a node outside all colos
	Addr          netip.AddrPort
	Addrs         []netip.AddrPort // all addresses, beginning with Addr
	State         State
	HeartbeatAge  time.Duration // time since the last heartbeat or, without one, since the member joined
	NetworkDigest steering.Digest
	VerdictDigest steering.Digest
	Version       string
	Ready         bool   // the member is in service and healthy
	Withdrawn     bool   // the member is out of service: clients should not query it
	Delayed       bool   // the member serves edits later than others
	SheetNumber   uint64 // number of the member's newest sheet, from the member's heartbeat
	// SheetAge is the time since a heartbeat confirmed that the sheet is up to date. It equals HeartbeatAge if there is
	// no sheet, and is 0 for this node.
	SheetAge time.Duration
	// Differs is how long the member's verdicts have differed from this node's verdicts. It is 0 while they agree, and
	// while they cannot be compared because the member is gone or has another network configuration.
	Differs time.Duration
	// ClockSkew estimates how far the member's clock is ahead of this node's clock. The delay of a heartbeat makes the
	// measured value too low, so the largest recent value counts. Without heartbeats it is 0.
	ClockSkew time.Duration
	DNS       []netip.AddrPort // addresses at which the member answers queries; empty for this node
	Zones     ZoneState        // from its last heartbeat
	// OtherNotes reports whether the digest of notes in the member's last heartbeat differs from this node's digest.
	// After the nodes have exchanged notes, it remains true until the next heartbeat.
	OtherNotes bool
	// TellsLosses is false for nodes of release 0.1, which do not send their losses. Rules that need losses apply only
	// when all members send them.
	TellsLosses bool
	// IgnoresBorders is true for nodes of release 0.2. While the cluster has such a node, no node finds loss at the
	// border of an upstream.
	IgnoresBorders bool
}

func (f *facts) members(self []netip.AddrPort, now time.Time) []Member {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.checkClock(now)

	own := f.notes.digest()
	list := append(make([]Member, 0, 1+len(f.peers)), Member{
		Name:          f.name,
		Colo:          f.colo,
		Addr:          self[0],
		Addrs:         self,
		State:         Alive,
		NetworkDigest: f.network,
		VerdictDigest: f.verdicts,
		Version:       f.version,
		Ready:         f.inService,
		Withdrawn:     f.out,
		Delayed:       f.delayed,
		SheetNumber:   f.sheet.Number,
		Zones:         f.zones,
		TellsLosses:   true,
	})

	for _, p := range f.peers {
		losses := p.lossesOf(now, f.heartbeat)
		list = append(list, Member{
			Name:           p.name,
			Colo:           p.meta.Colo,
			Addr:           p.addrs[0],
			Addrs:          p.addrs,
			State:          p.state(now, f.heartbeat),
			HeartbeatAge:   now.Sub(util.Later(p.heard, p.joined)),
			NetworkDigest:  p.beat.Network,
			VerdictDigest:  p.beat.Verdicts,
			Version:        p.meta.Version,
			Ready:          p.beat.Ready,
			Withdrawn:      p.isOut(now),
			Delayed:        p.currentLosses(now).delayed,
			SheetNumber:    p.beat.Number,
			SheetAge:       p.sheetAge(now),
			Differs:        p.differsFor(now),
			ClockSkew:      f.skew(p, now),
			DNS:            p.dns(),
			Zones:          p.beat.Zones,
			OtherNotes:     p.beat.Notes != own,
			TellsLosses:    losses != nil,
			IgnoresBorders: losses != nil && losses.IgnoresBorders,
		})
	}

	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// How long the member table keeps members that are gone.
const (
	keepSheet = time.Minute    // how long to keep the sheet of a member that is gone
	keepLeft  = time.Hour      // how long to keep a member that left
	keepDead  = 72 * time.Hour // how long to keep a member that was lost, and to try to join it
	minGone   = time.Minute    // how long a member must be gone before it may be evicted
)

// memberAlive adds or updates a member that memberlist reports as alive. If the table is full, the new member replaces
// the member that has been gone the longest. If no member has been gone for minGone, memberAlive returns false. This
// limits how fast members can be replaced.
func (f *facts) memberAlive(name string, addr netip.AddrPort, m meta, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	p, ok := f.peers[name]
	if !ok {
		if len(f.peers) >= maxPeers && !f.evictMember(now) {
			return false
		}
		p = &peer{name: name, joined: now}
		f.peers[name] = p
	}

	p.alive(addr, m, now)
	f.signalChange()
	return true
}

func (f *facts) evictMember(now time.Time) bool {
	oldest := f.longestGone(now)
	if oldest == nil {
		return false
	}
	delete(f.peers, oldest.name)
	return true
}

// longestGone returns the member to evict next, or nil.
func (f *facts) longestGone(now time.Time) *peer {
	var oldest *peer
	for _, p := range f.peers {
		if !p.gone.IsZero() && now.Sub(p.gone) >= minGone && (oldest == nil || p.gone.Before(oldest.gone)) {
			oldest = p
		}
	}
	return oldest
}

// hasCapacity reports whether memberAlive would accept a member with this name.
func (f *facts) hasCapacity(name string, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.peers[name] != nil || len(f.peers) < maxPeers || f.longestGone(now) != nil
}

// memberGone records that memberlist no longer counts a member as alive.
func (f *facts) memberGone(name string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p, ok := f.peers[name]; ok && p.gone.IsZero() {
		p.gone = now
		f.signalChange()
	}
}

// stateChange is a change of a member's state.
type stateChange struct {
	name       string
	addr       netip.AddrPort
	state      State
	unreadable bool // this is the first time that its metadata could not be decoded
}

// stateChanges returns the changes since the last call.
func (f *facts) stateChanges(now time.Time) []stateChange {
	f.mu.Lock()
	defer f.mu.Unlock()

	var list []stateChange
	for _, p := range f.sorted() {
		s, unread := p.state(now, f.heartbeat), p.meta.unreadable && !p.loggedUnreadable
		if s != p.loggedState || unread {
			p.loggedState, p.loggedUnreadable = s, p.loggedUnreadable || unread
			list = append(list, stateChange{p.name, p.addrs[0], s, unread})
		}
	}

	if len(list) > 0 {
		f.signalChange()
	}
	return list
}

// removeGone removes the sheets of members that have been gone and unheard for a minute, and later the members
// themselves. On a line that works in one direction, a member is gone and still heard.
func (f *facts) removeGone(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for name, p := range f.peers {
		if p.gone.IsZero() {
			continue
		}

		keep := keepDead
		if p.beat.Leaving {
			keep = keepLeft
		}

		away := now.Sub(p.gone)
		if p.sheet != nil && min(away, now.Sub(p.heard)) > keepSheet {
			p.sheet = nil
			f.signalChange()
		}

		if away > keep {
			delete(f.peers, name)
			f.signalChange()
		}
	}
}

// addrsOf returns the addresses of a member, or nil if it is unknown.
func (f *facts) addrsOf(name string) []netip.AddrPort {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p, ok := f.peers[name]; ok {
		return p.addrs
	}
	return nil
}

// livingAddr returns the address of a living member.
func (f *facts) livingAddr(name string) (netip.AddrPort, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	p, ok := f.peers[name]
	if !ok || !p.gone.IsZero() {
		return netip.AddrPort{}, false
	}
	return p.addrs[0], true
}

// isMemberAddr reports whether an address belongs to a living member.
func (f *facts) isMemberAddr(addr netip.AddrPort) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range f.peers {
		if p.gone.IsZero() && slices.Contains(p.addrs, addr) {
			return true
		}
	}
	return false
}

// size returns the number of living members, including this node. Broadcasts are sent more often in larger clusters.
func (f *facts) size() int {
	f.mu.Lock()
	defer f.mu.Unlock()

	n := 1
	for _, p := range f.peers {
		if p.gone.IsZero() {
			n++
		}
	}
	return n
}

// livingPeers returns the names and addresses of the living members.
func (f *facts) livingPeers() (to []peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.peers {
		if p.gone.IsZero() {
			to = append(to, peer{name: p.name, addrs: p.addrs})
		}
	}
	return to
}

func (f *facts) isPeer(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.peers[name] != nil
}

// Earlier reports whether a release is 0.1 or 0.2. These releases can neither steer by address nor keep the ledger.
func Earlier(version string) bool { return !keepsLedger(version) }

// keepsLedger reports whether a release has the ledger.
func keepsLedger(version string) bool {
	return !strings.HasPrefix(version, "0.1.") && !strings.HasPrefix(version, "0.2.")
}

// ledgerPeers returns the living members whose release knows the ledger and bulletins. Older releases would count such
// messages as unreadable.
func (f *facts) ledgerPeers() (list []peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.sorted() {
		if p.gone.IsZero() && !p.meta.unreadable && keepsLedger(p.meta.Version) {
			list = append(list, peer{name: p.name, addrs: p.addrs})
		}
	}
	return list
}

// streamAddr returns the address for a stream to a member.
//
//	the name           then
//	this node's own    an error
//	unknown            an error: perhaps this node or the member has not joined yet
//	of release 0.1     an error: the member cannot accept the stream, and would raise an alarm about it
//	any other          its address, even if the member seems to be dead
func (f *facts) streamAddr(member string) (netip.AddrPort, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	p, ok := f.peers[member]
	switch {
	case member == f.name:
		return netip.AddrPort{}, errors.New("that is this node")
	case !ok:
		return netip.AddrPort{}, errors.New("no such member is known; it may not have joined yet")
	case strings.HasPrefix(p.meta.Version, "0.1."):
		return netip.AddrPort{}, fmt.Errorf("it runs release %s, so %w: upgrade it", p.meta.Version, ErrNoStreams)
	}
	return p.addrs[0], nil
}

// ErrNoStreams means that a member is alive but does not accept streams: it does not use them, or it is starting.
var ErrNoStreams = errors.New("it accepts no streams")

// joinTarget is a peer to join.
type joinTarget struct {
	name string // name of a member whose addresses are all tried; "": try only addr
	addr netip.AddrPort
}

// String returns the form that memberlist expects.
func (t joinTarget) String() string {
	if t.name == "" || strings.Contains(t.name, "/") {
		return t.addr.String()
	}
	return t.name + "/" + t.addr.String()
}

// livingAndLost returns the living members and the lost ones. A lost member has disappeared without saying that it
// leaves.
func (f *facts) livingAndLost(now time.Time) (living, lost []joinTarget) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range f.sorted() {
		switch p.state(now, f.heartbeat) {
		case Alive, Suspect:
			living = append(living, joinTarget{p.name, p.addrs[0]})
		case Dead:
			lost = append(lost, joinTarget{p.name, p.addrs[0]})
		}
	}

	return living, lost
}

// restarted returns the living members whose heartbeats come from a newer process than memberlist knows. Its broadcast
// about a restart can miss a node, and only a join repairs that.
func (f *facts) restarted() (list []joinTarget) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range f.sorted() {
		if p.gone.IsZero() && !p.meta.unreadable && p.claimed > p.meta.Incarnation {
			list = append(list, joinTarget{p.name, p.addrs[0]})
		}
	}
	return list
}

// heardNonMember reports whether an unknown, lost or restarted node has sent a heartbeat since the given time. If so,
// this node may have missed the join of that node.
func (f *facts) heardNonMember(since time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.nonMemberHeard.After(since)
}

// time returns the cluster time.
func (f *facts) time(now time.Time) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.clusterTime(now)
}

// clusterTime returns the cluster time: see Node.Time. The caller has the lock.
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
	return (p.clock.ahead() - now.Round(0).Sub(f.monotonic.at(now))).Round(time.Millisecond)
}

// If checkClock is called later than expected by more than suspendedAfter, this node was suspended.
const suspendedAfter = time.Second

// checkClock detects that this node was suspended. The members kept running meanwhile, so checkClock resets the ages of
// their heartbeats. If a heartbeat was already old before the pause, checkClock only subtracts the length of the pause.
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
