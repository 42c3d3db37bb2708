package cluster

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"leeward/internal/util"
	"leeward/steering"
)

// beat is a heartbeat: a node sends it every second, and after a change.
type beat struct {
	Name        string
	Incarnation uint64 // when the node started, in Unix nanoseconds
	Counter     uint64 // increases with each heartbeat since the start
	Number      uint64 // number of the node's newest sheet; 0: no sheet yet
	Leaving     bool   // the node stops: this is its last heartbeat
	Large       bool   // the newest sheet is too large for a broadcast, so receivers must request it
	Ready       bool   // the node is in service and healthy
	Network     steering.Digest
	Verdicts    steering.Digest
	Overrides   steering.Digest
	Notes       steering.Digest
	Key         Fingerprint // fingerprint of the gossip key in use; zero: no key
	Next        Fingerprint // fingerprint of the next gossip key; zero: there is none
	Wall        int64       // clock of the node in Unix milliseconds
	Zones       ZoneState
}

const (
	flagLeaving = 1 << iota
	flagLarge
	flagReady
)

const minBeat = 1 + 8 + 1 + 1 + 1 + 4*8 + 2*4 + 1 + minZones // octets

func putBeat(b []byte, v *beat) []byte {
	b = putText(b, v.Name)
	b = binary.BigEndian.AppendUint64(b, v.Incarnation)
	b = binary.AppendUvarint(b, v.Counter)
	b = binary.AppendUvarint(b, v.Number)

	var flags byte
	if v.Leaving {
		flags |= flagLeaving
	}
	if v.Large {
		flags |= flagLarge
	}
	if v.Ready {
		flags |= flagReady
	}
	b = append(b, flags)

	b = append(b, v.Network[:]...)
	b = append(b, v.Verdicts[:]...)
	b = append(b, v.Overrides[:]...)
	b = append(b, v.Notes[:]...)
	b = append(b, v.Key[:]...)
	b = append(b, v.Next[:]...)
	b = binary.AppendVarint(b, v.Wall)
	return putZones(b, &v.Zones)
}

func (r *reader) beat() (v beat) {
	v.Name = r.text(maxName)
	v.Incarnation = r.uint64()
	v.Counter = r.uvarint()
	v.Number = r.uvarint()

	flags := r.octet()
	if flags&^(flagLeaving|flagLarge|flagReady) != 0 {
		r.fail(errBounds)
	}
	v.Leaving, v.Large, v.Ready = flags&flagLeaving != 0, flags&flagLarge != 0, flags&flagReady != 0

	v.Network, v.Verdicts, v.Overrides, v.Notes = r.digest(), r.digest(), r.digest(), r.digest()
	v.Key, v.Next = r.fingerprint(), r.fingerprint()
	v.Wall = r.varint()
	v.Zones = r.zones()
	return v
}

// maintain sends the heartbeats, requests what this node lacks, and notices when this node was suspended.
func (n *Node) maintain(ctx context.Context, m *memberlist.Memberlist) {
	tick := time.NewTicker(n.options.Heartbeat / ticks)
	defer tick.Stop()

	joined := n.now() // when this node last looked for members that it may have missed
	for i := 0; ; i++ {
		now := n.now()
		if n.facts.wasSuspended(now) {
			n.logger.Warn("this node was paused for more than a second: it was stopped, suspended or swapped out")
			util.Signal(n.rejoin)
		}

		if i%ticks == 0 {
			n.beatIfReady()
			n.facts.removeGone(now)
		}
		if i%ticks == 0 || n.facts.size() == 1 {
			n.callLost(m, now)
		}

		for _, q := range n.facts.dueRequests(now) {
			// If a request is lost, dueRequests returns it again later.
			m.SendBestEffort(recipient(q.name, q.to), q.msg)
		}
		if now.Sub(joined) > silence*n.options.Heartbeat && n.facts.heardStranger(joined) {
			joined = now
			util.Signal(n.rejoin)
		}

		n.rotateKey(now)
		n.logStateChanges(now)

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// callLost sends a heartbeat to a random lost member. If the heartbeat arrives, that member joins this node at once. So
// the nodes find each other right after a network partition ends, and need not wait for the next round of joins.
func (n *Node) callLost(m *memberlist.Memberlist, now time.Time) {
	if _, lost := n.facts.livingAndLost(now); len(lost) > 0 {
		b, to := n.facts.nextBeat(false, now), lost[rand.IntN(len(lost))]
		m.SendBestEffort(recipient(to.name, to.addr), putBeat(header(kindBeat), &b))
	}
}

// beat sends a heartbeat.
func (n *Node) beat(leaving bool) {
	b := n.facts.nextBeat(leaving, n.now())
	msg := putBeat(header(kindBeat), &b)
	n.enqueue(n.beatQueue, "beat "+b.Name, msg)
	n.announceNext(&n.newBeat, msg)

	if msg := n.facts.lossesMessage(); msg != nil {
		n.enqueue(n.beatQueue, "losses "+b.Name, msg)
		n.announceNext(&n.newLosses, msg)
	}
}

// beatIfReady sends a heartbeat if this node has joined. Before it joins, this node cannot know whether its name is
// already in use.
func (n *Node) beatIfReady() {
	if n.isReady() {
		n.beat(false)
	}
}

// ZoneState is the state of a node's zones, sent in every heartbeat.
type ZoneState struct {
	Edition uint32 // version of the node's zone files, different after every change; 0: no zone files
	Behind  int    // number of followed zones that the node serves in an old version
	Lags    []Lag  // the zones counted in Behind, or as many of them as fit into a heartbeat
}

// Lag describes a zone that a node copies from another node, but serves in an older version.
type Lag struct {
	Zone   string // name of the zone
	Serial uint32 // serial that the node serves; 0: none yet
	Newest uint32 // serial that the followed node serves
}

// Limits of the zone state, to keep heartbeats small.
const (
	maxLags     = 4
	maxLagsSize = 256  // octets
	maxZoneName = 1024 // octets of a name as text, where an escaped octet takes four
	minLag      = 1 + 4 + 4
	minZones    = 4 + 1 + 1
)

func putZones(b []byte, v *ZoneState) []byte {
	b = binary.BigEndian.AppendUint32(b, v.Edition)
	b = binary.AppendUvarint(b, uint64(v.Behind))
	b = binary.AppendUvarint(b, uint64(len(v.Lags)))
	for _, l := range v.Lags {
		b = putText(b, l.Zone)
		b = binary.BigEndian.AppendUint32(b, l.Serial)
		b = binary.BigEndian.AppendUint32(b, l.Newest)
	}
	return b
}

func (r *reader) zones() (v ZoneState) {
	v.Edition = r.uint32()
	if n := r.uvarint(); n <= math.MaxInt32 {
		v.Behind = int(n)
	} else {
		r.fail(errBounds)
	}

	for range r.count(maxLags, minLag) {
		v.Lags = append(v.Lags, Lag{Zone: r.text(maxZoneName), Serial: r.uint32(), Newest: r.uint32()})
	}
	return v
}

// withMaxLags returns the state with as many lags as a heartbeat may have.
func (v ZoneState) withMaxLags() ZoneState {
	lags, size := v.Lags, 0
	v.Lags = nil
	for _, l := range lags {
		size += minLag + len(l.Zone)
		if len(v.Lags) == maxLags || size > maxLagsSize {
			break
		}
		v.Lags = append(v.Lags, l)
	}
	return v
}

func (v *ZoneState) equal(w *ZoneState) bool {
	return v.Edition == w.Edition && v.Behind == w.Behind && slices.Equal(v.Lags, w.Lags)
}

// SetZones sets the zone state in this node's heartbeats. A change is sent at once.
func (n *Node) SetZones(v ZoneState) {
	if n.facts.setZones(v.withMaxLags()) {
		n.beatIfReady()
	}
}

func (f *facts) setZones(v ZoneState) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed = !f.zones.equal(&v)
	f.zones = v
	return changed
}
