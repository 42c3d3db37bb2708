package probe

import (
	"cmp"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Options configure a Prober. The zero value probes port 443 by TCP at the default pace.
type Options struct {
	// Check is how uplinks are probed. Zero fields get the defaults of the configuration: tcp, port 443, interval 1 s,
	// timeout 500 ms, fall 6, rise 5, path /, status 200, qtype SOA. Verify has no default.
	Check steering.Check
	// Checks are the named checks of services, with the same defaults.
	Checks map[string]steering.Check
	// Observer is the name of this node. It determines at which moment of the interval this node probes a target.
	// Because observers probe at different moments, one of them notices a failure early.
	Observer string
	// Hold is the recovery delay: how long the prober remembers that a target went down. Each remembered fall doubles
	// the successes that the target needs to come up again. 0: falls are not remembered.
	Hold time.Duration
	// Logger logs changed votes, and local faults that prevent probes. nil: silent.
	Logger *slog.Logger
	// Control is called for each socket before it connects, as in net.Dialer. It can set a mark, or bind the socket to
	// a device. If it returns an error, the probe fails. It may be nil.
	Control func(network, address string, c syscall.RawConn) error
	// Now is the clock for the times in votes. nil: time.Now.
	Now func() time.Time
}

// Prober probes targets and witnesses, and has a vote on each. Its methods may be called from several goroutines.
type Prober struct {
	// named has the checks of the Options. "" is the check of uplinks, and its pace also applies to witnesses.
	named       map[string]*check
	seed        uint64 // makes phase() return other times for each observer
	remember    time.Duration
	maxRunning  int // probes at the same time; each needs an open file
	logger      *slog.Logger
	control     func(network, address string, c syscall.RawConn) error
	checkFunc   checkFunc   // nil: made from the check
	witnessFunc witnessFunc // nil: by TCP
	lag         *lagMeter
	now         func() time.Time
	usedCPU     func() time.Duration

	assigned chan struct{} // one slot: the watches have changed
	changed  chan struct{} // one slot: a vote has changed
	running  atomic.Bool
	reached  atomic.Pointer[time.Time] // see Reached
	regained atomic.Pointer[time.Time] // see Regained

	mu         sync.Mutex
	checks     map[string]*check                   // by name: those of the Options, and those of the assigned targets
	watches    map[steering.TargetID]*watch        // replaced, never changed
	owners     map[steering.TargetID]string        // see chooseOwners; replaced, never changed
	shared     map[steering.TargetID]string        // see listOwners; replaced, never changed
	sentinels  []*watch                            // see chooseSentinels; sorted by target
	news       map[steering.TargetID]struct{}      // the targets whose votes have changed since the last call of News
	restored   map[steering.TargetID]steering.Vote // votes that Recall has set for the next assignment
	down       func(steering.TargetID) bool
	doubtful   func(steering.TargetID) bool // may be nil
	blind      func([]steering.Vote) bool   // may be nil
	blindSince time.Time                    // since when the votes show that this node is blind; zero: they do not
	strain     Strain
}

// New returns a Prober without targets. It starts nothing.
func New(o Options) *Prober {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	checks := map[string]*check{"": newCheck(o.Check)}
	for name, c := range o.Checks {
		checks[name] = newCheck(c)
	}

	return &Prober{
		named:      checks,
		checks:     checks,
		seed:       observerSeed(o.Observer),
		remember:   o.Hold,
		maxRunning: halfOfFiles(),
		logger:     o.Logger,
		control:    o.Control,
		lag:        &lagMeter{now: time.Now},
		now:        o.Now,
		usedCPU:    usedCPU,
		news:       map[steering.TargetID]struct{}{},
		assigned:   make(chan struct{}, 1),
		changed:    make(chan struct{}, 1),
	}
}

// Assignment lists what to probe.
type Assignment struct {
	Targets []steering.Target // targets with an unknown check are skipped
	// CheckOf looks up a check that is not in Options.Checks, such as a URL check. CheckOf may be nil.
	CheckOf func(name string) (steering.Check, bool)
	// Witnesses are probed by TCP at the pace of the default check. Any answer of the host counts as a success.
	Witnesses []steering.Witness
	// Down reports whether the current or stored verdict on a target is down. It is called from several goroutines. A
	// new target that is down needs several successes before it is voted up. Past falls delay the rise of a vote only
	// while the verdict is down. If Down is nil, no new target counts as down, and every target that fails later does.
	Down func(steering.TargetID) bool
	// Lossy reports whether a new service is known to fail in part. The service then begins with a lossy vote, if
	// another check of this node also finds its address down or lossy, or in the first assignment. Lossy may be nil.
	Lossy func(steering.Target) bool
	// Owners lists the owners of each service. "" is the operator, and services with no other owner may be omitted. If
	// probes must wait, owners take turns. A service with several owners gets the best pace among them.
	Owners map[steering.TargetID][]string
	// Own has the addresses of this host. If BehindNAT is set, such an address gets no vote until it has answered once.
	Own       []netip.Addr
	BehindNAT bool
	// Near has addresses that are cut off together with this host. Their answers do not count for Reached.
	Near []netip.Addr
	// Doubtful reports whether the cluster sees signs of loss on a target. Then it gets extra probes, even if this node
	// has seen no failure yet. It is called from several goroutines, and may be nil.
	Doubtful func(steering.TargetID) bool
	// Blind reports whether the node is cut off, judging by its votes. If there are many services, Blind gets only a
	// sample of their votes. If Blind is nil, the node never counts as cut off.
	Blind func([]steering.Vote) bool
}

// Assign replaces the targets and witnesses to probe. If one was already assigned, it keeps its history and vote. If
// one is no longer assigned, its vote is removed at once.
func (p *Prober) Assign(a Assignment) {
	p.mu.Lock()
	defer p.mu.Unlock()

	// If a check has found a problem at an address, new checks of that address begin with this knowledge.
	found := map[netip.Addr]steering.Vote{}
	for _, w := range p.watches {
		if w.isService() && w.voted && w.vote.State != steering.VoteUp && !found[w.target.Addr].Silent() {
			found[w.target.Addr] = w.vote
		}
	}

	checks := maps.Clone(p.named)
	watches := make(map[steering.TargetID]*watch, len(a.Targets)+len(a.Witnesses))

	for _, t := range a.Targets {
		c := cmp.Or(checks[t.Check], p.checks[t.Check])
		if c == nil && a.CheckOf != nil {
			if found, ok := a.CheckOf(t.Check); ok {
				c = newCheck(found)
			}
		}
		if c == nil {
			continue
		}

		w := p.watches[t.ID]
		if w == nil || w.target.Check != t.Check {
			w = p.newWatch(t, c, a.Down != nil && a.Down(t.ID))
			w.own, w.near = slices.Contains(a.Own, t.Addr), slices.Contains(a.Near, t.Addr)
			w.behindNAT = w.own && a.BehindNAT

			before, troubled := found[t.Addr]
			if before.Silent() {
				w.history.silentSince = before.Since
			}
			if (troubled || len(p.watches) == 0) && w.isService() && a.Lossy != nil && a.Lossy(t) {
				now := p.now().UTC().Truncate(time.Millisecond)
				w.vote = steering.Vote{Target: t.ID, State: steering.VoteLossy, Since: now, Detail: before.Detail}
				w.voted = true
			}

			p.restoreVote(w)
		}

		checks[t.Check], watches[t.ID] = c, w
	}

	for _, witness := range a.Witnesses {
		w := p.watches[witness.ID]
		if w == nil {
			w = p.newWatch(steering.Target{ID: witness.ID, Addr: witness.Addr.Addr()}, checks[""], false)
			w.witness, w.history.rules.scored = new(witness.Addr), true
			w.near = slices.Contains(a.Near, w.target.Addr)
			p.restoreVote(w)
		}
		watches[witness.ID] = w
	}

	for id, w := range p.watches {
		if w.voted && watches[id] == nil {
			p.announce(id)
		}
	}

	p.checks, p.watches, p.sentinels, p.restored = checks, watches, chooseSentinels(watches), nil
	p.down, p.doubtful, p.blind, p.owners = a.Down, a.Doubtful, a.Blind, chooseOwners(watches, a.Owners)
	p.shared = listOwners(a.Owners)
	p.updateBlind()
	util.Signal(p.assigned)
}

// Recall restores the votes that the previous process of this node published. They apply to the targets of the next
// assignment, and stay until probes show something else.
func (p *Prober) Recall(votes []steering.Vote) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.restored = make(map[steering.TargetID]steering.Vote, len(votes))
	for _, v := range votes {
		p.restored[v.Target] = v
	}
}

// restoreVote gives a new watch its first vote. This is the target's previous vote if its check has changed, or else
// the vote from Recall. The caller has the lock.
func (p *Prober) restoreVote(w *watch) {
	if vote, ok := p.restored[w.target.ID]; ok {
		w.vote, w.voted = vote, true
	}
	if old := p.watches[w.target.ID]; old != nil {
		w.vote, w.voted = old.vote, old.voted
	}

	if w.voted {
		w.history.restore(w.vote, p.now())
		p.announce(w.target.ID)
	}
}

// Forget discards the votes that were caused by unanswered probes after the time since. Call it if this node was cut
// off at that time. The affected targets and witnesses have no vote until they are probed again.
func (p *Prober) Forget(since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()

	watches := maps.Clone(p.watches)
	for id, w := range watches {
		silent := w.voted && w.vote.Silent()
		if silent && (w.vote.Turning || !w.vote.Since.Before(since)) {
			next := p.newWatch(w.target, w.check, false)
			next.witness, next.own, next.history.rules.scored = w.witness, w.own, w.history.rules.scored
			next.behindNAT, next.near = w.behindNAT, w.near
			watches[id] = next
			p.announce(id)
		}
	}

	p.watches, p.sentinels = watches, chooseSentinels(watches)
	p.updateBlind()
	util.Signal(p.assigned)
}

// Reached returns the start of the last probe that another host has answered, or zero.
func (p *Prober) Reached() time.Time { return *cmp.Or(p.reached.Load(), &time.Time{}) }

// Regained is like Reached, for a host that was silent until then.
func (p *Prober) Regained() time.Time { return *cmp.Or(p.regained.Load(), &time.Time{}) }

// isDown reports whether the verdict on a target is down. Without verdicts it returns true, because callers ask only
// about targets whose vote is down.
func (p *Prober) isDown(id steering.TargetID) bool {
	p.mu.Lock()
	down := p.down
	p.mu.Unlock()
	return down == nil || down(id)
}
