package delegations

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/incidents/risks"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/trouble"
	"leeward/internal/util"
	"leeward/zones"
)

const (
	testEvery    = 10 * time.Minute
	retestAfter  = time.Minute      // a subject with a fault or without a result, so that its end is noticed soon
	confirmAfter = 5 * time.Second  // an outage wakes people, so a second test must find it too
	promptRest   = 30 * time.Second // between two tests of one subject because of incidents
	longestTest  = time.Minute
	tick         = time.Second
)

// Options are the values and functions of the node that a Monitor uses.
type Options struct {
	Zones      func() *zones.Set // with their keys; nil: the node has not started
	IsPrivate  func(zones.Name) bool
	OfCustomer func(zones.Name) bool
	Nodes      func() []Node
	IsNotified func(netip.AddrPort) bool // a server is in zones.notify
	Cluster    *config.Cluster           // may be nil

	Resolvers func() []netip.AddrPort // without any, nothing is tested
	Permits   func(netip.Addr) bool   // the guard of probes

	Troubled func() map[string][]string // by open incident: its names
	Risks    *risks.List
	State    state.Directory
	Logger   *slog.Logger
}

// Monitor tests zones and sites again and again. Any goroutine may call its methods.
type Monitor struct {
	opts    Options
	summary atomic.Pointer[summary]

	mu sync.Mutex
	knowledge
	right    map[string]bool // the name servers that have once had only right addresses
	schedule map[subject]*appointment
	unsaved  bool
	outdated bool // the summary
}

// appointment is the next test of a subject.
type appointment struct {
	due, last time.Time
	fresh     bool // it must use no earlier answers
	suspect   bool // the last test has found a new outage
}

// NewMonitor returns a monitor that knows which names have been live. It starts nothing.
func NewMonitor(o Options) *Monitor {
	m := &Monitor{opts: o, right: map[string]bool{}, schedule: map[subject]*appointment{}}
	m.knowledge = knowledge{
		plan:       &plan{},
		results:    map[subject]*result{},
		untested:   map[subject]string{},
		live:       map[subject]string{},
		isFromInit: o.Cluster.IsFromInit(),
	}
	m.summary.Store(&summary{})

	saved, err := o.State.Live()
	if err != nil {
		o.Logger.Warn("cannot load which names have been live: a delegation that is broken now is not notified",
			"error", err)
	}
	for _, l := range saved {
		if l.Kind == state.LiveServer {
			m.right[l.Name] = true
		} else {
			m.live[subject{l.Name, l.Kind == state.LiveSite}] = l.Target
		}
	}
	return m
}

// Run tests until the context ends. Steered zones have a lane of their own, so that thousands of others do not delay
// them.
func (m *Monitor) Run(ctx context.Context) error {
	var lanes sync.WaitGroup
	lanes.Go(func() { m.runLane(ctx, func(p *plan) []subject { return p.urgent }) })
	lanes.Go(func() { m.runLane(ctx, func(p *plan) []subject { return p.others }) })

	began, seen := time.Now(), map[[2]string]bool{}
	var nextPlan, nextSave time.Time
	for now := range util.Every(ctx, tick) {
		if !now.Before(nextPlan) {
			m.replan(now.Sub(began) > testEvery)
			nextPlan = now.Add(100 * time.Since(now))
		}
		seen = m.followTrouble(seen)
		m.mu.Lock()
		m.publish()
		m.mu.Unlock()

		if !now.Before(nextSave) {
			nextSave = now.Add(m.save())
		}
	}

	lanes.Wait()
	m.save()
	return nil
}

// replan follows changes of the zones. It may forget names that are gone, unless the node may still be fetching them.
func (m *Monitor) replan(mayForget bool) {
	set := m.opts.Zones()
	m.mu.Lock()
	isCurrent := set == m.zones
	m.mu.Unlock()
	if set == nil || isCurrent || len(m.opts.Resolvers()) == 0 {
		return
	}

	p := newPlan(set, m.opts.IsPrivate, m.opts.OfCustomer)
	m.mu.Lock()
	defer m.mu.Unlock()

	next := map[subject]*appointment{}
	for _, s := range slices.Concat(p.urgent, p.others) {
		if next[s] = m.schedule[s]; next[s] == nil {
			next[s] = &appointment{}
		}
	}
	m.plan, m.schedule = p, next
	m.outdated = true

	maps.DeleteFunc(m.results, func(s subject, _ *result) bool { return next[s] == nil })
	maps.DeleteFunc(m.untested, func(s subject, _ string) bool { return next[s] == nil })
	if mayForget {
		known := len(m.live)
		maps.DeleteFunc(m.live, func(s subject, _ string) bool { return next[s] == nil })
		m.unsaved = m.unsaved || len(m.live) < known
	}
}

// followTrouble asks for tests of the names in new incidents, and in new risks. Those of other nodes must be confirmed,
// or the status would contradict itself. It returns the pairs of a cause and a name that are known now.
func (m *Monitor) followTrouble(seen map[[2]string]bool) map[[2]string]bool {
	causes := m.opts.Troubled()
	for _, r := range m.opts.Risks.Open() {
		causes[r.ID] = []string{dns.Fqdn(r.Subject())}
	}

	known := map[[2]string]bool{}
	for cause, names := range causes {
		for _, name := range names {
			name, _, _ = strings.Cut(name, " ") // a type may follow
			pair := [2]string{cause, name}
			known[pair] = true
			if !seen[pair] {
				m.Prompt(name)
			}
		}
	}
	return known
}

// Prompt asks for a test of what leads to a name, and of the sites at or below it.
func (m *Monitor) Prompt(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.zones == nil {
		return
	}

	subjects, steered := []subject{m.zoneOf(name)}, wire(name)
	for site, names := range m.steered {
		if slices.Contains(names, steered) || dns.IsSubDomain(name, site) {
			subjects = append(subjects, subject{site, true})
		}
	}

	for _, s := range subjects {
		if a := m.schedule[s]; a != nil && !m.customers[s] && a.last.Add(promptRest).Before(a.due) {
			a.due = a.last.Add(promptRest)
			a.fresh = true
		}
	}
}

func (m *Monitor) runLane(ctx context.Context, subjectsOf func(*plan) []subject) {
	c := &client{resolvers: m.opts.Resolvers, permits: m.opts.Permits}
	for ctx.Err() == nil {
		if s, p, fresh := m.next(subjectsOf); p == nil {
			_ = util.Sleep(ctx, tick) // the loop ends with the context
		} else if r := m.test(ctx, c, p, s, fresh); ctx.Err() == nil {
			m.record(s, r)
		}
	}
}

// next returns the subject of a lane to test now, and the plan. That is nil if no test is due. Prompted tests and
// confirmations come first.
func (m *Monitor) next(subjectsOf func(*plan) []subject) (_ subject, _ *plan, fresh bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	var first subject
	var best *appointment
	now := time.Now()
	for _, s := range subjectsOf(m.plan) {
		a := m.schedule[s]
		isNext := !a.due.After(now) && (best == nil || a.precedes(best))
		if isNext && (s.isSite || m.zones.Zone(wire(s.name)).Unready() == "") {
			first, best = s, a
		}
	}
	if best == nil {
		return subject{}, nil, false
	}
	return first, m.plan, best.fresh
}

func (a *appointment) precedes(other *appointment) bool {
	if a.fresh != other.fresh {
		return a.fresh
	}
	return a.due.Before(other.due)
}

func (m *Monitor) test(ctx context.Context, c *client, p *plan, s subject, fresh bool) *result {
	if m.opts.IsPrivate(wire(s.name)) { // since the plan was made
		return &result{}
	}
	ctx, cancel := context.WithTimeout(ctx, longestTest)
	defer cancel()

	c.begin(fresh)
	t := &test{client: c, plan: p, nodes: m.opts.Nodes(), isPrivate: m.opts.IsPrivate}
	t.wasLive = func(s subject) bool { _, was := m.targetOf(s); return was }
	t.wasRight, t.isNotified = m.wasRight, m.opts.IsNotified
	if m.opts.Cluster != nil {
		t.listed = m.opts.Cluster.Nodes
	}

	if s.isSite {
		was, _ := m.targetOf(s)
		return t.site(ctx, s.name, was)
	}

	m.mu.Lock()
	t.before = m.results[s]
	m.mu.Unlock()
	return t.zone(ctx, s.name)
}

func (m *Monitor) targetOf(s subject) (target string, wasLive bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	target, wasLive = m.live[s]
	return target, wasLive
}

func (m *Monitor) wasRight(host string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.right[host]
}

// record stores a result, and schedules the next test. The first matching row applies:
//
//	the test has found                                  the result    next test
//	nothing                                             stays         soon, for a steered zone or a site that was live
//	a new outage of the operator, for the first time    stays         after confirmAfter
//	a fault or a lag of the operator                    changes       soon
//	anything else                                       changes       after testEvery
func (m *Monitor) record(s subject, r *result) {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.schedule[s]
	if a == nil {
		return
	}

	wait, wasSuspect := testEvery, a.suspect
	matters := (r.live || m.wasLive(s)) && !m.customers[s]
	*a = appointment{last: time.Now()}

	switch {
	case r.untested != "":
		if matters && slices.Contains(m.urgent, s) {
			wait = retestAfter
		}
	case matters && r.hasOutage() && !m.results[s].hasOutage() && !wasSuspect:
		wait = confirmAfter
		a.suspect, a.fresh = true, true
	default:
		if matters && len(r.faults)+len(r.lags) > 0 {
			wait = retestAfter
		}
		m.outdated = m.outdated || !reflect.DeepEqual(m.results[s], r)
		m.results[s] = r
		m.remember(s, r)
	}

	a.due = a.last.Add(wait)
	m.outdated = m.outdated || m.untested[s] != r.untested
	m.untested[s] = r.untested
}

// remember records the live subjects and the right name servers. The caller has the lock.
func (m *Monitor) remember(s subject, r *result) {
	if target, was := m.live[s]; r.live && (!was || target != r.target) {
		m.live[s] = r.target
		m.unsaved = true
	}
	for _, host := range r.right {
		if !m.right[host] && !m.customers[s] {
			m.right[host] = true
			m.unsaved = true
		}
	}
}

// publish makes a new summary if it may have changed. The caller has the lock.
func (m *Monitor) publish() {
	listed := m.opts.Risks.Open()
	if !m.outdated && slices.Equal(listed, m.listed) {
		return
	}

	m.listed, m.accepts = listed, m.opts.Risks.Acceptance()
	m.outdated = false
	after := m.summarize()
	if before := m.summary.Swap(after); !slices.Equal(before.faults, after.faults) {
		m.opts.Risks.Poke()
	}
}

// save stores which names have been live, and returns the time until it should be called again.
func (m *Monitor) save() time.Duration {
	m.mu.Lock()
	if !m.unsaved {
		m.mu.Unlock()
		return 0
	}
	var list []state.Live
	for s, target := range m.live {
		kind := state.LiveZone
		if s.isSite {
			kind = state.LiveSite
		}
		list = append(list, state.Live{Kind: kind, Name: s.name, Target: target})
	}
	for host := range m.right {
		list = append(list, state.Live{Kind: state.LiveServer, Name: host})
	}
	m.unsaved = false
	m.mu.Unlock()

	slices.SortFunc(list, func(a, b state.Live) int { return strings.Compare(a.Kind+a.Name, b.Kind+b.Name) })
	if err := m.opts.State.KeepLive(list); err != nil {
		m.opts.Logger.Warn("cannot save which names have been live", "error", err)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.unsaved = true
		return testEvery
	}
	return time.Duration(len(list)) * 10 * time.Millisecond
}

// Problems adds the faults, and says which risks have not been tested since the start. inSetup says that the status
// shows the next step of the set-up anyway.
func (m *Monitor) Problems(f *api.Findings, inSetup bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.publish() // a result without its summary would end a risk
	m.summary.Load().report(f, inSetup)
	for _, r := range m.listed {
		if m.lacksResult(r) {
			f.Untested(r.Kind(), r.Subject())
		}
	}
}

// lacksResult reports whether a risk belongs to this package, and may still last. The caller has the lock.
func (m *Monitor) lacksResult(r risks.Risk) bool {
	kind, name := r.Kind(), dns.Fqdn(r.Subject())
	lacks := func(s subject) bool { return m.schedule[s] != nil && m.results[s] == nil }
	isSite := func(s subject) bool { return s.isSite && lacks(s) }

	switch {
	case !Finds(kind):
		return false
	case m.zones == nil:
		return len(m.opts.Resolvers()) > 0
	case kind == trouble.Domain:
		isBelow := func(s subject) bool { return dns.IsSubDomain(name, s.name) && lacks(s) }
		return slices.ContainsFunc(m.urgent, isBelow) || slices.ContainsFunc(m.others, isBelow)
	case kind == trouble.NameServer && slices.ContainsFunc(slices.Collect(maps.Values(m.results)), hasRight(name)):
		return false
	case kind == trouble.NameServer, r.Subject() == risks.More:
		return len(m.results) < len(m.schedule)
	case m.hasSites[name] && slices.ContainsFunc(m.urgent, isSite):
		return true
	}
	return lacks(subject{name, kind == trouble.CNAME || kind == trouble.SiteLost})
}

func hasRight(host string) func(*result) bool {
	return func(r *result) bool { return slices.Contains(r.right, host) && len(r.lags) == 0 }
}

// Strays returns a function that says how a steered name does not lead here, or nil if all do.
func (m *Monitor) Strays() func(origin, name zones.Name) effect.Stray {
	if s := m.summary.Load(); s.hasStrays() {
		return s.strayOf
	}
	return nil
}
