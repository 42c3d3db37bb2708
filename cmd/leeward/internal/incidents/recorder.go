// Package incidents records outages. Each node reports what has changed, and reads the reports of all others, so that all nodes have
// the same incidents. Webhooks, commands and the status page inform people.
package incidents

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/state"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/incident"
	"leeward/zones"
)

// Options are the values and functions of the node that a Recorder uses.
type Options struct {
	Node      string // name of the node
	Clustered bool   // there can be other nodes
	Cluster   *cluster.Node
	Listed    *config.Cluster
	Setup     *state.Setup          // may be nil
	Effects   func() *effect.Report // what clients feel now; nil: not known

	// Warnings lists future failures, which are notified but not recorded. It may be nil.
	Warnings func(omit func(steering.TargetID) bool, warn func(key, text, do string))

	BadZones func() []BadZone
	Moved    func(before, after *dnsserver.View, stop func() bool) dnsserver.Moved // counts the clients with another answer
	Agreed   func(took time.Duration)                                              // called when all members agree on an outage
	Logger   *slog.Logger
}

// Snapshot contains the conclusions of the node at one moment.
type Snapshot struct {
	At     time.Time
	View   *dnsserver.View
	Digest steering.Digest // digest of the network configuration
	Zones  *zones.Set      // without ACME challenges
}

// Recorder keeps the log of incidents, and adds the conclusions of this node. It has its own goroutine, because the loop that
// computes verdicts must never wait for it.
type Recorder struct {
	opts      Options
	started   time.Time
	log       atomic.Pointer[incident.Log]
	snapshots chan Snapshot // capacity 1: contains the newest snapshot
	agreement agreementMeter
	refused   atomic.Uint64 // reports that the cluster did not accept

	watching sync.Mutex
	watchers map[chan struct{}]struct{}

	// Only Run uses the following fields.
	pages     pages
	writer    pageWriter
	reporter  reporter
	zones     zoneTracker
	addresses addressTracker
	moves     moveCounter
	measured  *Agreement // the last agreement that was reported
	retry     time.Time  // no report is sent before this time
}

// New returns a Recorder without incidents.
func New(o Options) *Recorder {
	r := &Recorder{opts: o, started: time.Now(), snapshots: make(chan Snapshot, 1), watchers: map[chan struct{}]struct{}{},
		pages: pages{}, writer: pageWriter{node: o.Node}, reporter: newReporter(o.Node)}
	r.log.Store(incident.Fold(nil))
	return r
}

// Observe hands the newest conclusions to the recorder. It never waits, because the loop that computes verdicts calls it.
func (r *Recorder) Observe(s Snapshot) {
	if a := r.agreement.observe(&s, r.opts.Cluster); a != nil {
		r.opts.Agreed(a.Agreed)
		r.opts.Logger.Info("all members agree", a.attributes()...)
	}
	select {
	case <-r.snapshots: // drops an older snapshot
	default:
	}
	r.snapshots <- s
}

// Run reads and writes reports until the context ends.
func (r *Recorder) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case s := <-r.snapshots:
			r.read(r.opts.Cluster.Notes(cluster.TopicReport))
			r.report(ctx, &s)
		}

		// Each new report folds the whole log again. So during a flood, one round handles many reports.
		if open := util.Count(r.Log().Incidents, func(i incident.Incident) bool { return i.Open }); open >= flood {
			_ = util.Sleep(ctx, time.Duration(open)*time.Millisecond) // the next round sees the end of the context
		}
	}
}

// flood is a number of open incidents. The log has at most 500, so the rest between two rounds is at most 0.5 s.
const flood = 32

// read updates the log from the notes of all nodes.
func (r *Recorder) read(notes []cluster.Note) {
	if !r.pages.update(notes, r.opts.Logger) {
		return
	}
	before, after := r.log.Load(), incident.Fold(r.pages.reports())
	r.log.Store(after)
	r.logChanges(before, after)
	r.notify()
}

// logChanges logs incidents that have started or ended, or whose cause has become clearer.
func (r *Recorder) logChanges(before, after *incident.Log) {
	for n := len(after.Incidents) - 1; n >= 0; n-- { // oldest first
		i := &after.Incidents[n]
		was := before.Find(i.ID)
		switch {
		case i.Open && (was == nil || !was.Open || was.Title != i.Title):
			r.opts.Logger.Warn("incident", "id", i.ID, "cause", i.Cause.Kind, "title", i.Title)
		case !i.Open && was != nil && was.Open:
			r.opts.Logger.Info("incident ended", "id", i.ID, "cause", i.Cause.Kind, "title", i.Title)
		}
	}
}

// retryAfter is the pause after the cluster did not accept a report.
const retryAfter = 10 * time.Second

// report sends those conclusions of this node that the log lacks to the other nodes.
func (r *Recorder) report(ctx context.Context, s *Snapshot) {
	node, members, log := r.opts.Cluster, r.opts.Cluster.Members(), r.log.Load()
	at := situation{now: s.At, ahead: time.Until(node.Time()), rank: rank(members, r.opts.Node, s.Digest),
		majority: majority(members, s.Digest, s.verdictDigest()), log: log, contact: r.contact()}
	var list []candidate
	if !s.blind() { // a blind node is probably cut off itself
		list = append(list, s.verdicts(members)...)
		list = append(list, r.addresses.candidates(s, at, members)...)
		list = append(list, s.cuts(at, r.opts.Node, members)...)
		list = append(list, s.reportRemoved(log, members)...)
		list = append(list, memberStates(members)...)
		list = append(list, nodeStates(r.withUnheard(members), r.opts.Node, at)...)
	}
	list = append(list, overrides(node.Overrides(), s.View.Network, log, r.opts.Node, node.Time())...)
	if !r.opts.Clustered || s.At.Sub(r.started) > recentWindow { // just after the start, a missing node may only be late
		list = append(list, formerMembers(log.BadNodes(), members)...)
		list = append(list, removedNodes(members, r.opts.Node, at)...)
	}
	list = append(list, r.zones.candidates(s, log, r.opts)...)
	list = append(list, r.agreementReport(log, at.ahead)...)
	list = append(list, r.moves.countMoves(s, at, func(before, after *dnsserver.View) dnsserver.Moved {
		begun := time.Now()
		return r.opts.Moved(before, after, func() bool { return ctx.Err() != nil || time.Since(begun) > countMost })
	})...)
	due := r.reporter.choose(list, at)
	if len(due) == 0 || s.At.Before(r.retry) {
		return
	}
	if err := r.writer.write(due, s.At, node.Put); err != nil {
		r.refused.Add(1)
		r.retry = s.At.Add(retryAfter)
		r.opts.Logger.Warn("cannot share a report on an incident: trying again", "error", err)
	} else {
		r.reporter.wrote(s.At)
	}
	r.read(node.Notes(cluster.TopicReport))
}

func (r *Recorder) contact() contact {
	return contactOf(r.opts.Cluster.Members(), r.opts.Node, r.opts.Clustered)
}

// Log returns the incidents according to all reports that this node has received.
func (r *Recorder) Log() *incident.Log { return r.log.Load() }

// Watch signals changes of Log until stop() is called. One signal can stand for several changes.
func (r *Recorder) Watch() (changed <-chan struct{}, stop func()) {
	c := make(chan struct{}, 1)
	r.watching.Lock()
	defer r.watching.Unlock()
	r.watchers[c] = struct{}{}
	return c, func() {
		r.watching.Lock()
		defer r.watching.Unlock()
		delete(r.watchers, c)
	}
}

func (r *Recorder) notify() {
	r.watching.Lock()
	defer r.watching.Unlock()
	for c := range r.watchers {
		util.Signal(c)
	}
}
