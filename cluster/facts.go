package cluster

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// facts is this node's copy of the replicated state. It does no I/O and calls no other component, so memberlist may
// call it while holding memberlist's lock.
type facts struct {
	name, colo, version string
	incarnation         uint64
	heartbeat           time.Duration
	maxMessage          int           // largest message that fits into a packet, in octets
	changed             chan struct{} // one slot

	mu            sync.Mutex
	counter       uint64 // number of heartbeats sent
	sheet         *steering.Sheet
	large         bool // this node's sheet does not fit into a packet
	leaving       bool // this node is leaving the cluster
	inService     bool // this node is in service and healthy
	out           bool // this node is out of service
	delayed       bool // this node serves edits later than others
	network       steering.Digest
	verdicts      steering.Digest
	key           Fingerprint // fingerprint of the gossip key in use
	next          Fingerprint // fingerprint of the next gossip key; zero: there is none
	zones         ZoneState
	losses        *steering.Losses // this node's own losses
	sentNoLosses  bool             // the last message about losses reported none, and that this node is in service
	peers         map[string]*peer
	overrides     *overrides
	notes         notes
	steady        monotonicClock
	clockChecked  time.Time // when checkClock was last called
	suspended     bool      // this node was suspended, and wasSuspended has not reported this yet
	strangerHeard time.Time // arrival of the last heartbeat from a node that is not a member

	askedOverrides, askedNotes time.Time // when this node last requested overrides and notes
}

func newFacts(o *Options, maxMessage int) *facts {
	now := o.Now()
	f := &facts{
		name:        o.Name,
		colo:        o.Colo,
		version:     o.Version,
		incarnation: uint64(now.UnixNano()),
		heartbeat:   o.Heartbeat,
		maxMessage:  maxMessage,
		changed:     make(chan struct{}, 1),
		network:     o.NetworkDigest,
		peers:       map[string]*peer{},
		overrides:   newOverrides(),
		steady:      newSteady(now),
		losses:      &steering.Losses{},
	}

	f.sheet = &steering.Sheet{Observer: f.name, Colo: f.colo, Incarnation: f.incarnation}
	f.overrides.merge(o.Overrides, now)
	f.notes.restore(o.Notes, now)
	return f
}

// poke tells the reader of Node.Changed that something has changed.
func (f *facts) poke() { util.Signal(f.changed) }

// publish makes this node's next sheet and returns it, or nil if nothing has changed.
func (f *facts) publish(votes []steering.Vote, demand steering.Demand, load steering.Load) *steering.Sheet {
	votes, demand = canonical(votes), busiestRegions(demand)

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sheet.Number > 0 && sameVotes(f.sheet.Votes, votes) && f.sheet.Load == load &&
		f.sheet.Demand.Map == demand.Map && slices.Equal(f.sheet.Demand.Regions, demand.Regions) {
		return nil
	}

	next := *f.sheet
	next.Number++
	next.Votes, next.Demand, next.Load = votes, demand, load
	f.sheet = &next
	f.large = len(putSheet(header(kindSheet), f.sheet)) > f.maxMessage
	f.poke()
	return f.sheet
}

// nextBeat returns this node's next heartbeat.
func (f *facts) nextBeat(leaving bool, now time.Time) beat {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.counter++
	f.leaving = f.leaving || leaving
	f.overrides.forget(f.clusterTime(now))
	f.forgetNotes(now)
	return f.currentBeat(now)
}

func (f *facts) currentBeat(now time.Time) beat {
	return beat{
		Name:        f.name,
		Incarnation: f.incarnation,
		Counter:     f.counter,
		Number:      f.sheet.Number,
		Leaving:     f.leaving,
		Large:       f.large,
		Ready:       f.inService,
		Network:     f.network,
		Verdicts:    f.verdicts,
		Overrides:   f.overrides.digest,
		Notes:       f.notes.digest(),
		Key:         f.key,
		Next:        f.next,
		Wall:        now.UnixMilli(),
		Zones:       f.zones,
	}
}

// receiveBeat processes a heartbeat of the given age, and reports whether it was new.
func (f *facts) receiveBeat(b *beat, age time.Duration, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	p, ok := f.peers[b.Name]
	if !ok {
		if b.Name != f.name && age == 0 && !b.Leaving {
			f.strangerHeard = now
		}
		return false
	}

	at := now.Add(-age)
	if !p.accepts(b, now, silence*f.heartbeat) {
		return false
	}
	if !p.gone.IsZero() && age == 0 && !b.Leaving {
		f.strangerHeard = now
	}

	changed := now.Sub(p.confirmed) > 2*f.heartbeat || !p.beat.Zones.equal(&b.Zones)
	p.storeBeat(b, at)
	p.clock.add(b.Incarnation, time.UnixMilli(b.Wall).Add(age).Sub(f.steady.at(now)), now, 8*f.heartbeat)
	f.compareVerdicts(p, now)
	if changed {
		f.poke()
	}
	return true
}

// receiveSheet processes a sheet, and reports whether it was new.
func (f *facts) receiveSheet(s *steering.Sheet) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p, ok := f.peers[s.Observer]
	if !ok || !p.storeSheet(s) {
		return false
	}
	f.poke()
	return true
}

// setReady sets whether this node is ready, and reports whether this has changed.
func (f *facts) setReady(ready bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	changed := f.inService != ready
	f.inService = ready
	return changed
}

func (f *facts) setDigests(network, verdicts steering.Digest, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.network, f.verdicts = network, verdicts
	for _, p := range f.peers {
		f.compareVerdicts(p, now)
	}
}

// sheets returns this node's sheet, and the sheets of all members that have sent a heartbeat.
func (f *facts) sheets(now time.Time) []steering.Heard {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.checkClock(now)

	list := []steering.Heard{{Sheet: f.sheet, Losses: f.losses}}
	for _, p := range f.sorted() {
		if p.sheet != nil && !p.confirmed.IsZero() {
			losses := p.lossesOf(now, f.heartbeat)
			list = append(list, steering.Heard{Sheet: p.sheet, Age: now.Sub(p.confirmed), Losses: losses})
		}
	}
	return list
}

func (f *facts) sorted() []*peer {
	return slices.SortedFunc(maps.Values(f.peers), func(a, b *peer) int { return cmp.Compare(a.name, b.name) })
}
