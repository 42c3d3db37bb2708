package risks

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/internal/trouble"
	"leeward/internal/util"
)

const (
	reviseEvery = 5 * time.Second
	restFactor  = 50               // on a large node, the pause is this many times as long as the search
	startTime   = 15 * time.Second // after the start, in which other nodes may not be heard yet, and no risk ends
)

// acceptedMark begins the key of a note which says that a node has an entry in incidents.accept. No ID has a space.
const acceptedMark = "accepted "

// Options are the values and functions of the node that a List uses.
type Options struct {
	Node    string
	Cluster *cluster.Node
	Config  func() *config.Config // in force
	Ready   func() bool           // the node has started
	Find    func(*api.Findings)   // adds the findings that may be risks
	Changed func()                // is called when a risk becomes due, or is over
	Logger  *slog.Logger
}

// List is the list of risks. Any goroutine may call its methods.
type List struct {
	opts Options
	poke chan struct{}
	seen map[string]bool // the new risks of the last round; only Run uses it

	mu       sync.Mutex
	expected map[string]time.Time // until when the risks of Expect are accepted, by ID
}

// NewList returns the list of a node. It starts nothing.
func NewList(o Options) *List {
	return &List{opts: o, poke: make(chan struct{}, 1), expected: map[string]time.Time{}}
}

// Poke makes the list look for risks at once.
func (l *List) Poke() { util.Signal(l.poke) }

// Expect accepts some risks for a while, because the owner is about to cause them.
func (l *List) Expect(ids []string, while time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, id := range ids {
		l.expected[strings.ToLower(cleanID(id))] = time.Now().Add(while)
	}
	l.Poke()
}

// Run keeps the list up to date until the context ends.
func (l *List) Run(ctx context.Context) error {
	var started time.Time
	var announced []string
	var failing bool
	timer := time.NewTimer(reviseEvery)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case <-l.poke:
		}

		began := time.Now()
		if !l.opts.Ready() {
			started = time.Time{}
			timer.Reset(reviseEvery)
			continue
		}
		if started.IsZero() {
			started = began
		}

		err := l.revise(began.Sub(started) < startTime)
		if err != nil && !failing {
			l.opts.Logger.Warn("cannot share a risk, so it is not notified yet", "error", err)
		}
		failing = err != nil

		if now := l.announcements(); !slices.Equal(now, announced) {
			announced = now
			l.opts.Changed()
		}
		timer.Reset(max(reviseEvery, restFactor*time.Since(began)))
	}
}

// revise writes what this node finds into the notes, and returns the last error.
func (l *List) revise(isStarting bool) (err error) {
	f := &api.Findings{}
	l.opts.Find(f)
	if isStarting {
		f.UntestedIf(func(trouble.Kind, string) bool { return true })
	}

	s := l.situation()
	notes := util.Map(l.withoutBlips(s.revise(f), s.now), func(r Risk) cluster.Note { return r.note(s.now) })
	for _, note := range append(notes, l.acceptances(s)...) {
		if _, failure := l.opts.Cluster.Put(note); failure != nil {
			err = failure
		}
	}
	return err
}

// withoutBlips omits the risks that have only just begun, except those that do not wait. Otherwise a node that lags
// for a moment would stay in the status of the others for a whole round.
func (l *List) withoutBlips(changed []Risk, now time.Time) (list []Risk) {
	before := l.seen
	l.seen = map[string]bool{}
	for _, r := range changed {
		isNew := r.Since.Equal(now) && r.wait() > 0
		l.seen[r.ID] = isNew
		if !isNew || before[r.ID] {
			list = append(list, r)
		}
	}
	return list
}

// acceptances returns the notes that tell other nodes of changes in incidents.accept. So an entry is needed on one node
// only, even if the risk is that the others are stopped.
func (l *List) acceptances(s situation) (changed []cluster.Note) {
	missing := l.accepted()
	for _, n := range l.opts.Cluster.Notes(cluster.TopicRisk) {
		entry, is := strings.CutPrefix(n.Key, acceptedMark)
		switch {
		case !is:
		case missing[entry] && s.now.Sub(n.Issued) < renewAfter:
			delete(missing, entry)
		case !missing[entry] && n.Issuer == s.node:
			changed = append(changed, cluster.Note{Topic: n.Topic, Key: n.Key, Deleted: true})
		}
	}

	for _, entry := range slices.Sorted(maps.Keys(missing)) {
		note := cluster.Note{Topic: cluster.TopicRisk, Key: acceptedMark + entry, Value: []byte{}}
		note.Until = s.now.Add(noteLife)
		changed = append(changed, note)
	}
	return changed
}

// accepted returns the entries of incidents.accept on this node, and the risks that it expects.
func (l *List) accepted() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	entries := map[string]bool{}
	maps.DeleteFunc(l.expected, func(_ string, until time.Time) bool { return time.Now().After(until) })
	for id := range l.expected {
		entries[id] = true
	}
	for _, entry := range l.opts.Config().Incidents.Accept {
		entries[strings.ToLower(cleanID(entry))] = true
	}
	return entries
}

func (l *List) situation() situation {
	o, accepted := &l.opts, l.accepted()
	s := situation{node: o.Node, now: o.Cluster.Time(), listed: map[string]Risk{}}
	s.accepts = func(id string) bool {
		kind, _ := trouble.ParseID(id)
		return accepted[strings.ToLower(id)] || accepted[string(kind)]
	}

	notes := o.Cluster.Notes(cluster.TopicRisk)
	for _, n := range notes {
		if entry, is := strings.CutPrefix(n.Key, acceptedMark); is && n.Issuer != o.Node {
			accepted[entry] = true
		}
	}
	for _, n := range notes {
		if r, ok := riskIn(n); ok {
			r.Accepted = s.accepts(r.ID)
			s.listed[r.ID] = r
		}
	}

	s.isAlive = func(node string) bool { return l.stateOf(node) == cluster.Alive }
	s.isMember = func(node string) bool {
		c := o.Config().Cluster
		isListed := c != nil && slices.ContainsFunc(c.Nodes, func(n config.ListedNode) bool { return n.Name == node })
		return isListed || l.stateOf(node) != ""
	}
	return s
}

// stateOf returns the state of a member, or "".
func (l *List) stateOf(node string) cluster.State {
	for _, m := range l.opts.Cluster.Members() {
		if m.Name == node {
			return m.State
		}
	}
	return ""
}

// All returns the risks of all nodes, and those that have ended lately, ordered by ID.
func (l *List) All() []Risk {
	listed := l.situation().listed
	return util.Map(slices.Sorted(maps.Keys(listed)), func(id string) Risk { return listed[id] })
}

// Open returns the risks of all nodes that last.
func (l *List) Open() []Risk { return util.Filter(l.All(), Risk.isOpen) }

// Acceptance returns a function that reports whether any node accepts a risk at present.
func (l *List) Acceptance() func(id string) bool { return l.situation().accepts }

// FindsNow reports whether this node finds a risk at this moment. The list may be a few seconds behind.
func (l *List) FindsNow(id string) bool {
	f := &api.Findings{}
	l.opts.Find(f)
	return slices.ContainsFunc(f.ByLevel(), func(found api.Finding) bool { return cleanID(found.Risk) == id })
}

// announcements returns a text for each message that targets should have got.
func (l *List) announcements() (list []string) {
	now := l.opts.Cluster.Time()
	for _, r := range l.All() {
		if r.IsDue(now) {
			list = append(list, r.ID)
		} else if r.IsOver(now) {
			list = append(list, r.ID+" is over")
		}
	}
	return list
}

// Complete returns the findings of a status, with the risks that only the list has. Accepted risks become notes.
func (l *List) Complete(f *api.Findings) []api.Finding {
	s, own := l.situation(), f.ByLevel()
	risks := s.limit(own)
	for _, id := range slices.Sorted(maps.Keys(s.listed)) {
		r := s.listed[id]
		isShown := slices.ContainsFunc(risks, func(f api.Finding) bool { return f.Risk == id })
		if !r.isOpen() || isShown || (s.mayEnd(r) && !f.IsUntested(id)) {
			continue
		}
		risks = append(risks, r.finding())
	}

	for at, finding := range risks {
		if s.accepts(finding.Risk) {
			finding.Level, finding.Text, finding.Do = api.LevelNote, "accepted: "+finding.Text, ""
			risks[at] = finding
		}
	}

	others := util.Filter(own, func(f api.Finding) bool { return f.Risk == "" })
	return api.Shown(append(risks, others...), s.node)
}
