//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/cmd/leeward-lab/internal/timeline"
	"leeward/internal/util"
	"leeward/steering/evidence"
)

// withBrowsers returns the scenarios in plan.Visited. In those of clients, the nodes' own probes see no fault.
func withBrowsers() []Scenario {
	beacon, kernel := sameSettings(plan.Settings{Beacon: true}), sameSettings(plan.Settings{Beacon: true, Kernel: true})
	ams := plan.Visited().Host("ams")
	cut, lose := plan.CutFrom(plan.Hit, ams), plan.LoseFrom(plan.Hit, 20, ams)
	list := []Scenario{
		{Name: "clients-cut", settings: beacon, play: watching(leaveByScript(cut)),
			About: "one client network loses ams: at 2 page views a second, it leaves and returns; nobody else moves"},
		{Name: "clients-xdp", settings: kernel, interval: kernelInterval, play: watching(leaveInKernel(cut)),
			About: "the same, with answers in the kernel"},
		{Name: "clients-loss", settings: beacon, play: watching(leaveByScript(lose)),
			About: "the same, if 20 % of the packets between the network and ams are lost"},
		{Name: "clients-slow", settings: beacon, play: watching(leaveSlowColo), limit: 5 * time.Minute, Alone: true,
			About: "one client network needs 100 ms more to ams: it leaves within 5 minutes; nobody else moves"},
		{Name: "clients-outpost", settings: beacon, play: watching(leaveByOutpost(cut)), limit: 4 * time.Second,
			About: "a client network with an outpost loses ams: without page views, it leaves and returns"},
		{Name: "clients-nel", settings: beacon, Alone: true, play: watching(leaveByNEL(plan.RefuseFrom(plan.Hit, ams))),
			About: "ams refuses one client network: Chromium reports that by Network Error Logging, and it leaves"},
		{Name: "spare", world: plan.VisitedDual, play: watching(loseNoRequest),
			About: "northway drops everything: Chromium loses no request with spare=near or family, and some without"},
	}

	for i := range list {
		s := &list[i]
		s.bare, s.files, s.before = true, plan.CertificateFiles, (*lab.Lab).StartVisited
		if s.world == nil {
			s.world = plan.Visited
		}
	}
	return list
}

const (
	viewInterval = 500 * time.Millisecond  // between the page views in plan.Hit
	viewTime     = 4500 * time.Millisecond // after which a window gets its next visitor
	steadyTime   = 10 * time.Second        // of page views before the fault

	kernelInterval = 20 * time.Millisecond // between queries, so that they outnumber gossip
)

// startViews makes visitors of both networks load the page with the script. Those of plan.Hit use a resolver without
// client subnets in another network, so that only the unique names can move this resolver.
func (w *watch) startViews() error {
	for g, interval := range map[group]time.Duration{hitAlone: viewInterval, neighbourShared: 3 * viewInterval} {
		browser, err := w.browser(g)
		if err != nil {
			return err
		}

		windows := make(chan *lab.Visitor, viewTime/interval)
		for range cap(windows) {
			window, err := browser.NewWindow(w.ctx)
			if err != nil {
				return err
			}
			windows <- window
		}

		view := func() {
			window := <-windows
			if w.visit(window, "https://"+browser.NewSite()+lab.ScriptPath) == nil && g == hitAlone {
				w.views.Add(1)
			}
			_ = w.sleep(viewTime - viewInterval) // fails at the end of the run
			windows <- window
		}
		w.tasks.Go(func() { every(w.ctx, interval, view) })
	}
	return w.sleep(steadyTime)
}

func (w *watch) browser(g group) (*lab.Browser, error) {
	h, err := w.NewHousehold(g.Eyeball, g.resolver)
	if err != nil {
		return nil, err
	}
	return h.StartBrowser()
}

// visit loads a page, and gives up after loadTime.
func (w *watch) visit(v *lab.Visitor, url string) error {
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	go func(began time.Time) {
		for now := range util.Every(ctx, beat) {
			if w.paced(began, now) > loadTime {
				cancel()
			}
		}
	}(time.Now())
	return v.Visit(ctx, url)
}

// every starts do once in each interval until ctx ends, and waits until all calls have returned.
func every(ctx context.Context, interval time.Duration, do func()) {
	var calls sync.WaitGroup
	for range util.NowAndEvery(ctx, interval) {
		calls.Go(do)
	}
	calls.Wait()
}

func leaveByScript(f plan.Fault) func(*watch) error {
	return func(w *watch) error {
		return steps(w.follow(hitShared, hitAlone), w.startViews, w.cause(f), w.left, w.told, w.returned)
	}
}

func leaveInKernel(f plan.Fault) func(*watch) error {
	return func(w *watch) error {
		return steps(w.follow(hitShared, hitAlone), w.startViews, w.cause(f), w.left, w.kernelAnswers, w.returned)
	}
}

// leaveByOutpost expects the resolver without client subnets to stay: nothing ties it to the network.
func leaveByOutpost(f plan.Fault) func(*watch) error {
	return func(w *watch) error {
		calm := w.sleeps(steadyTime)
		return steps(w.StartOutpost, w.ready, w.follow(hitShared), calm, w.cause(f), w.left, w.told, w.returned)
	}
}

func leaveSlowColo(w *watch) error {
	delay := func() error {
		w.faultTime = time.Now()
		return w.Delay(plan.Hit, w.World.Host("ams"), 100*time.Millisecond)
	}
	return steps(w.follow(hitShared, hitAlone), w.startViews, delay, w.left)
}

// leaveByNEL lets some visitors load a page without the script, and return during the fault.
func leaveByNEL(f plan.Fault) func(*watch) error {
	const url = "https://www." + plan.Origin + lab.NELPath
	return func(w *watch) error {
		// A new node first learns how many reports are usual.
		if err := w.sleep(2*evidence.NELWindow + steadyTime); err != nil {
			return err
		}
		browser, err := w.browser(hitShared)
		if err != nil {
			return err
		}

		visitors := make([]*lab.Visitor, 20)
		for i := range visitors {
			if visitors[i], err = browser.NewVisitor(w.ctx); err != nil {
				return err
			}
			if err := w.visit(visitors[i], url); err != nil {
				return err
			}
		}

		comeBack := func() error {
			for _, v := range visitors {
				_ = w.visit(v, url) // it is refused, unless the answers have moved already
			}
			return nil
		}
		return steps(w.follow(hitShared), w.cause(f), comeBack, w.left, w.told)
	}
}

// kernelAnswers checks that the kernel answers for all groups. Half of the queries are for those that have moved.
func (w *watch) kernelAnswers() error {
	before, err := w.Nodes["lhr"].DeliveredUDP()
	if err := errors.Join(err, w.sleep(steadyTime)); err != nil {
		return err
	}
	after, err := w.Nodes["lhr"].DeliveredUDP()

	share := 1 - float64(after-before)/float64(len(w.questions)*int(steadyTime/kernelInterval))
	w.note("at least %.0f %% of the answers in lhr came from the kernel", 100*share)
	if err == nil && share < 0.8 {
		return errors.New("too few answers came from the kernel")
	}
	return err
}

// loseNoRequest lets a new visitor load each of three names once a second, from the moment at which an upstream fails.
func loseNoRequest(w *watch) error {
	const control = "www." + plan.Origin
	browser, err := w.browser(hitShared)
	if err != nil {
		return err
	}
	load := func(host string) (time.Duration, error) {
		v, err := browser.NewVisitor(w.ctx)
		if err != nil {
			return 0, err
		}
		defer v.Leave(w.ctx)
		began := time.Now()
		err = w.visit(v, "https://"+host+"/")
		return time.Since(began), err
	}

	// These visits also fill the cache of the resolver.
	hosts := []string{plan.NearHost, plan.FamilyHost, control}
	if err := util.InParallel(hosts, func(host string) error {
		_, err := load(host)
		return err
	}); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	if err := w.cause(plan.Blackhole("northway"))(); err != nil {
		return err
	}

	var mu sync.Mutex
	during, cancel := context.WithTimeout(w.ctx, steadyTime)
	defer cancel()
	return errors.Join(util.InParallel(hosts, func(host string) error {
		var loads int
		var slowest time.Duration
		var lost []error
		every(during, time.Second, func() {
			took, err := load(host)
			mu.Lock()
			defer mu.Unlock()
			if loads++; err != nil {
				lost = append(lost, fmt.Errorf("%s: %w", host, err))
			} else {
				slowest = max(slowest, took)
			}
		})

		mu.Lock()
		defer mu.Unlock()
		w.note("%s: lost %d of %d requests; slowest page: %.2f s", host, len(lost), loads, slowest.Seconds())
		switch {
		case host != control:
			return firstErrors(lost)
		case len(lost) == 0:
			return errors.New("no request was lost without spare=, so the run shows nothing")
		}
		return nil
	}), w.heal())
}

// group is the clients of one network that use one resolver.
type group struct {
	plan.Eyeball
	resolver netip.Addr
}

var (
	hitShared       = group{plan.Hit, plan.SharedResolver}
	hitAlone        = group{plan.Hit, plan.HitResolver}
	neighbourShared = group{plan.Neighbour, plan.SharedResolver}
	neighbourAlone  = group{plan.Neighbour, plan.NeighbourResolver}
)

func (g group) client() lab.Client {
	return lab.Client{Eyeball: g.Eyeball, Resolver: g.resolver.As4()[3]}
}

// seenAs returns an address by which name servers locate the group.
func (g group) seenAs() netip.Addr {
	if g.resolver == plan.SharedResolver {
		return g.Host(plan.ClientHost)
	}
	return g.resolver
}

const (
	curlInterval = 500 * time.Millisecond
	beat         = 200 * time.Millisecond
	loadTime     = 10 * time.Second // after which a visitor gives up
	returnLimit  = 2 * time.Minute
)

// watch follows the answers for plan.Name in plan.Visited: at all name servers, and with curl behind the resolvers.
// Its time limits count beats, so they grow with the load of the host.
type watch struct {
	*stage
	tasks     sync.WaitGroup
	moving    []group // that must leave ams; all others must stay
	questions map[group][]lab.Question
	views     atomic.Int64 // page views with the script in plan.Hit
	began     time.Time    // when all groups got their pages from ams

	mu    sync.Mutex
	beats []time.Time
}

// watching returns a function that plays a scenario with a watch, and then checks that nobody else has moved.
func watching(play func(*watch) error) func(*stage) error {
	return func(s *stage) error {
		w := &watch{stage: s, questions: map[group][]lab.Question{}}
		var stop context.CancelFunc
		s.ctx, stop = context.WithCancel(s.ctx)
		var paceErr error
		w.tasks.Go(func() {
			defer stop() // without beats, no limit would end
			paceErr = s.Pace(s.ctx, beat, func(at time.Time) {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.beats = append(w.beats, at)
			})
		})

		err := steps(w.ready, func() error { return play(w) })
		stop()
		w.tasks.Wait()
		return errors.Join(err, paceErr, errors.Join(s.lateErrors...), w.othersStayed())
	}
}

// paced returns the time between two moments, as an idle host would have needed it.
func (w *watch) paced(from, to time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return beat * time.Duration(util.Count(w.beats, func(at time.Time) bool { return at.After(from) && at.Before(to) }))
}

// await is like Await, with a limit that grows with the load. It also fails when the wrong clients move.
func (w *watch) await(limit time.Duration, what string, missing func() string) error {
	began := time.Now()
	for range util.NowAndEvery(w.ctx, beat) {
		reason := missing()
		if err := errors.Join(w.Crashed(), w.othersStayed()); err != nil || reason == "" {
			return err
		}
		if w.paced(began, time.Now()) > limit {
			return fmt.Errorf("waited %s for %s: %s", time.Since(began).Round(time.Second), what, reason)
		}
	}
	return w.ctx.Err()
}

func (w *watch) ready() error {
	return w.await(patience, "the nodes to start", func() string { return w.NotReady(w.ctx) })
}

// follow returns a step that begins to follow all groups, and waits until they use ams.
func (w *watch) follow(moving ...group) func() error {
	return func() error {
		all := []group{hitShared, hitAlone, neighbourShared, neighbourAlone}
		for _, g := range all {
			h, err := w.NewHousehold(g.Eyeball, g.resolver)
			if err != nil {
				return err
			}
			if err := h.StartCurl(g.client(), curlInterval); err != nil {
				return err
			}
			if w.questions[g], err = w.Follow(w.ctx, g.seenAs()); err != nil {
				return err
			}
		}

		_, _, err := w.arrive(all, true, patience)
		w.moving, w.began = moving, time.Now()
		return err
	}
}

// cause returns a step that breaks the network.
func (w *watch) cause(f plan.Fault) func() error {
	return func() (err error) {
		w.faultTime, err = w.Break(f)
		return err
	}
}

// inAms reports whether an answer is the address of ams, which is the nearest colo of all groups.
func (w *watch) inAms(a plan.Answer) bool {
	return w.World.ContainsAny(a, plan.SetOf(w.World.Host("ams")))
}

// arrive waits until some groups use ams, or do not. It returns when the last name server and the last curl began to.
func (w *watch) arrive(groups []group, ams bool, limit time.Duration) (server, client time.Time, err error) {
	arrived := func(t lab.Attempt) bool { return t.Fetched && w.inAms(t.Answer) == ams }
	err = w.await(limit, "other answers", func() string {
		for _, g := range groups {
			for _, q := range w.questions[g] {
				spans := w.Record.Spans(q)
				if len(spans) == 0 {
					return fmt.Sprintf("%s nothing", q)
				}
				last := spans[len(spans)-1]
				if w.inAms(last.Answer) != ams || !w.World.ContainsAny(last.Answer, plan.SetOf(w.World.Uplinks()...)) {
					return fmt.Sprintf("%s %q", q, last.Answer)
				}
				server = util.Later(server, last.From)
			}
		}

		for _, g := range groups {
			attempts := w.Record.Attempts(g.client(), w.faultTime)
			first := slices.IndexFunc(attempts, arrived)
			if first < 0 {
				return fmt.Sprintf("curl in %s gets no page from the right colo", g.client())
			}
			client = util.Later(client, attempts[first].Start)
		}
		return ""
	})
	return server, client, err
}

// left waits until the moving groups have left ams, and checks the times.
func (w *watch) left() error {
	views := w.views.Load()
	server, client, err := w.arrive(w.moving, false, w.limit+w.patience)
	if views = w.views.Load() - views; views > 0 {
		w.note("%.1f page views a second during the fault", float64(views)/time.Since(w.faultTime).Seconds())
	}
	if err != nil {
		return err
	}

	w.addPaced(timeline.LastNameserver, server, w.limit)
	w.addPaced(timeline.LastClient, client, w.limit+time.Duration(w.opts.TTL)*time.Second+overTTL+curlInterval)

	// Caches get time to pass an answer on to the wrong clients.
	if err := w.sleep(steadyTime); err != nil {
		return err
	}
	var errs []error
	for _, g := range w.moving {
		errs = append(errs, w.strayAnswers(g, false, server)...)
	}
	return firstErrors(errs)
}

// addPaced is like addStep, with a limit that grows with the load.
func (w *watch) addPaced(step string, at time.Time, limit time.Duration) {
	load := at.Sub(w.faultTime) - w.paced(w.faultTime, at)
	if step == timeline.LastNameserver {
		w.note("the load of the host has added %.1f s to the limit of %s", load.Seconds(), limit)
	}
	w.addStep(step, at, limit+load.Round(time.Millisecond))
	if at.Before(w.faultTime) {
		w.lateErrors = append(w.lateErrors, fmt.Errorf("%s: the answers moved before the fault", step))
	}
}

// told waits until the status and the incidents of all nodes name the network.
func (w *watch) told() error {
	network := plan.Hit.Prefix.String()
	var title string
	err := w.await(patience, "the incident", func() string {
		for _, colo := range w.World.Names() {
			incidents, err := w.Nodes[colo].Incidents(w.ctx)
			open := util.Filter(incidents, func(i lab.Incident) bool { return i.State == "open" })
			if len(open) != 1 || !strings.Contains(open[0].Title, network) {
				titles := util.Map(open, func(i lab.Incident) string { return i.Title })
				return fmt.Sprintf("the node in %s has the open incidents %q (error: %v)", colo, titles, err)
			}
			if status, err := w.Nodes[colo].StatusText(w.ctx); !strings.Contains(status, network) {
				return fmt.Sprintf("the status in %s does not name %s (error: %v)", colo, network, err)
			}
			title = open[0].Title
		}
		return ""
	})
	if err == nil {
		w.note("incident: %s", title)
	}
	return err
}

// returned ends the fault, and waits until the moving groups use ams again.
func (w *watch) returned() error {
	if err := w.heal(); err != nil {
		return err
	}
	server, client, err := w.arrive(w.moving, true, returnLimit)
	if err == nil {
		w.addStep(timeline.BackNameserver, server, 0)
		w.addStep(timeline.BackClient, client, 0)
	}
	return err
}

// strayAnswers returns an error for each answer after a moment that does not keep a group in ams, or out of it.
func (w *watch) strayAnswers(g group, ams bool, since time.Time) (errs []error) {
	for _, q := range w.questions[g] {
		for _, span := range w.Record.Spans(q) {
			if span.Until.After(since) && w.inAms(span.Answer) != ams {
				errs = append(errs, fmt.Errorf("%s: %s %q", w.formatTime(span.From), q, span.Answer))
			}
		}
	}
	return errs
}

// othersStayed checks that no other group has ever left ams, at a name server or through a cache.
func (w *watch) othersStayed() error {
	var errs []error
	for g := range w.questions {
		if w.began.IsZero() || slices.Contains(w.moving, g) {
			continue
		}

		errs = append(errs, w.strayAnswers(g, true, w.began)...)
		for _, t := range w.Record.Attempts(g.client(), w.began) {
			if t.Fetched && !w.inAms(t.Answer) {
				errs = append(errs, fmt.Errorf("%s: curl in %s left ams", w.formatTime(t.Start), g.client()))
			}
		}
	}
	return firstErrors(errs)
}
