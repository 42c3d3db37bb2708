package cluster

import (
	"cmp"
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
	list := []Member{{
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
	}}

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

// Limits of the member table.
const (
	maxPeers  = 1024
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
	f.poke()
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
		f.poke()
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
		f.poke()
	}
	return list
}

// removeGone removes the sheets of members that have been gone for a minute, and later the members themselves.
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
		if p.sheet != nil && away > keepSheet {
			p.sheet = nil
			f.poke()
		}
		if away > keep {
			delete(f.peers, name)
			f.poke()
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

// logStateChanges logs members whose state changed.
func (n *Node) logStateChanges(now time.Time) {
	for _, t := range n.facts.stateChanges(now) {
		log := n.logger.With("member", t.name, "address", t.addr)
		if t.unreadable {
			log.Warn("member uses another version of the gossip protocol: it counts as alive, but its votes are ignored")
		}

		switch t.state {
		case Alive:
			log.Info("member is alive")
		case Suspect:
			log.Warn("member is silent")
		case Dead:
			log.Warn("member is dead")
		case Left:
			log.Info("member left")
		}
	}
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
