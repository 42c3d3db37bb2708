package cluster

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"leeward/steering"
)

// losses is a message that a node sends with its heartbeats. It reports the connections that the node lost recently. It
// also says whether the node is out of service, because the heartbeat format of release 0.1 has no field for that.
type losses struct {
	Name        string
	Incarnation uint64
	Counter     uint64 // number of the heartbeat with which the losses are sent
	Out         bool   // out of service: clients should not query the node
	Delayed     bool   // the node serves edits later than others
	Losses      steering.Losses
}

// Limits that let the message about losses fit into a packet, even with the longest name.
const (
	maxLosses = 50 // including the marker
	maxLossy  = 20
	minLoss   = 8 + 4 + 1
)

// bordersMarker is the target of an empty first entry in the list of losses. This entry says that the sender looks for
// loss at the borders of upstreams. A new field cannot say so: release 0.2 refuses messages with more fields, but it
// ignores unknown targets.
const bordersMarker steering.TargetID = 0

func putLosses(b []byte, v *losses) []byte {
	b = putText(b, v.Name)
	b = binary.BigEndian.AppendUint64(b, v.Incarnation)
	b = binary.AppendUvarint(b, v.Counter)
	b = putBool(b, v.Out)
	b = putBool(b, v.Delayed)

	b = binary.AppendUvarint(b, uint64(len(v.Losses.Lossy)))
	for _, id := range v.Losses.Lossy {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}

	targets := v.Losses.Targets
	if !v.Losses.IgnoresBorders {
		targets = append([]steering.Loss{{Target: bordersMarker}}, targets...)
	}
	b = binary.AppendUvarint(b, uint64(len(targets)))
	for _, l := range targets {
		b = binary.BigEndian.AppendUint64(b, uint64(l.Target))
		for _, n := range []uint16{l.Recent.Failed, l.Recent.Made, l.Minute.Failed, l.Minute.Made} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		b = append(b, l.Again)
	}
	return b
}

func (r *reader) losses() (v losses) {
	v.Name, v.Incarnation, v.Counter = r.text(maxName), r.uint64(), r.uvarint()
	v.Out, v.Delayed = r.bool(), r.bool()
	for range r.count(maxLossy, 8) {
		v.Losses.Lossy = append(v.Losses.Lossy, steering.TargetID(r.uint64()))
	}

	v.Losses.IgnoresBorders = true
	for i := range r.count(maxLosses, minLoss) {
		l := steering.Loss{Target: steering.TargetID(r.uint64())}
		l.Recent, l.Minute, l.Again = r.tries(), r.tries(), r.octet()
		if i == 0 && l == (steering.Loss{Target: bordersMarker}) {
			v.Losses.IgnoresBorders = false
			continue
		}
		v.Losses.Targets = append(v.Losses.Targets, l)
	}

	if !slices.IsSorted(v.Losses.Lossy) || !slices.IsSortedFunc(v.Losses.Targets, byTarget) {
		r.fail(errBounds)
	}
	return v
}

func (r *reader) tries() steering.Tries {
	failed, made := r.uvarint(), r.uvarint()
	if failed > made || made > 1<<16-1 {
		r.fail(errBounds)
	}
	return steering.Tries{Failed: uint16(failed), Made: uint16(made)}
}

func byTarget(a, b steering.Loss) int { return cmp.Compare(a.Target, b.Target) }

// SetLosses sets the losses that this node sends with its heartbeats. It keeps the 49 targets with the most failures.
// If the set of lossy uplinks changes, this node sends the losses at once.
func (n *Node) SetLosses(l steering.Losses) {
	if len(l.Targets) >= maxLosses {
		l.Targets = slices.SortedFunc(slices.Values(l.Targets), func(a, b steering.Loss) int {
			return cmp.Or(cmp.Compare(b.Minute.Failed, a.Minute.Failed), byTarget(a, b))
		})[:maxLosses-1]
		slices.SortFunc(l.Targets, byTarget)
	}

	l.Lossy = l.Lossy[:min(len(l.Lossy), maxLossy)]
	if n.facts.setLosses(l) {
		n.beatIfReady()
	}
}

// setLosses stores this node's losses, and reports whether they must be sent at once.
func (f *facts) setLosses(l steering.Losses) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed := !slices.Equal(f.losses.Lossy, l.Lossy)
	f.losses = &l
	return changed
}

// SetWithdrawn sets whether this node is out of service, so that clients should not query it. A change is sent at once.
func (n *Node) SetWithdrawn(outOfService bool) {
	if n.facts.setOut(outOfService) {
		n.beatIfReady()
	}
}

// SetDelayed sets whether this node serves edits later than others. The others learn it with the next heartbeat.
func (n *Node) SetDelayed(delayed bool) {
	n.facts.mu.Lock()
	defer n.facts.mu.Unlock()
	n.facts.delayed = delayed
}

func (f *facts) setOut(out bool) (changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed = f.out != out
	f.out = out
	return changed
}

// noLossesEvery is how often a node sends the message about losses if it has nothing to report, in heartbeats.
const noLossesEvery = 10

// lossesMessage returns the message about losses to send with this node's newest heartbeat, or nil if nothing has
// changed.
func (f *facts) lossesMessage() []byte {
	f.mu.Lock()
	defer f.mu.Unlock()

	empty := len(f.losses.Targets)+len(f.losses.Lossy) == 0 && !f.out && !f.delayed
	if empty && f.sentNoLosses && f.counter%noLossesEvery != 0 {
		return nil
	}
	f.sentNoLosses = empty
	return putLosses(header(kindLosses), &losses{f.name, f.incarnation, f.counter, f.out, f.delayed, *f.losses})
}

// receiveLosses stores the losses of a member, and reports whether they were new.
func (f *facts) receiveLosses(v *losses, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	p, ok := f.peers[v.Name]
	if !ok || v.Incarnation != p.incarnation {
		return false
	}

	reported := p.currentLosses(now)
	if reported.losses != nil && v.Counter <= reported.counter {
		return false
	}
	if reported.losses == nil || !slices.Equal(reported.losses.Lossy, v.Losses.Lossy) {
		f.poke()
	}

	reported.losses, reported.counter, reported.out, reported.delayed = &v.Losses, v.Counter, v.Out, v.Delayed
	return true
}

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
