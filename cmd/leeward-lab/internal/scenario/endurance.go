//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/cmd/leeward-lab/internal/timeline"
	"leeward/internal/util"
)

// endureRecovery is the value of steering.hold. It is short, because the rounds are independent outages, although they follow each other.
const endureRecovery = 10 * time.Second

// editor is the colo in which the zone is edited. The nodes in all other colos follow the one there.
const editor = "ams"

// endurance returns the test of a long time with everything at once.
func endurance() []Scenario {
	const transfer = "transfer: [{zones: [example.com], prefixes: [10.0.0.0/8]}]"
	settings := sameSettings(plan.Settings{Recovery: endureRecovery, Zones: fmt.Sprintf("follow: [%s], %s", plan.Six().NodeName(editor), transfer)})
	settings[editor] = plan.Settings{Recovery: endureRecovery, Zones: fmt.Sprintf("directory: zones, serial: increment, %s, keys: [{name: %s, secret: %q}], update: [{zones: [example.com], key: %[2]s}]",
		transfer, plan.UpdateKey, plan.UpdateSecret)}
	return []Scenario{
		{Name: "endurance", Alone: true,
			About:    "everything at once while faults, restarts and upgrades take turns: nothing is lost, and nothing grows",
			settings: settings,
			interval: 2 * time.Second,
			play:     endure},
	}
}

// round is a fault or a command that endurance repeats.
type round struct {
	name    string
	hits    []plan.Uplink // uplinks whose name servers may not answer meanwhile
	process bool          // it replaces a process
	play    func(*stage) error
}

func rounds(w plan.World) []round {
	return []round{
		{"northway fails", w.Through("northway"), false, func(s *stage) error { return s.leaveAndReturn(northwayDead(s), settle) }},
		{"sjc is upgraded", nil, true, replace("sjc", func(n *lab.Node) error { _, err := n.Command("upgrade"); return err })},
		{"iad is drained", nil, false, drainAndReturn},
		{"nrt restarts", w.Of("nrt"), true, replace("nrt", func(n *lab.Node) error { return errors.Join(n.Stop(), n.Start()) })},
		{"northway and transpac lose their link", nil, false, func(s *stage) error {
			return s.playHarmless(impact{fault: plan.Partition("northway", "transpac")}, 12*time.Second, nil)
		}},
		{"sin crashes", w.Of("sin"), true, replace("sin", func(n *lab.Node) error { return errors.Join(n.Kill(), n.Start()) })},
		{"iad is cut off", w.Of("iad"), false, func(s *stage) error { return s.leaveAndReturn(iadCut(s), settle) }},
	}
}

// replace replaces the process of a node. No client may move.
func replace(colo string, do func(*lab.Node) error) func(*stage) error {
	return func(s *stage) error {
		return s.staysCalm(8*time.Second, func() error { return do(s.Nodes[colo]) })
	}
}

// drainAndReturn ends its drain even after an error, so that later rounds can pass.
func drainAndReturn(s *stage) error {
	h := iadDrained(s)
	if err := s.apply(h); err != nil {
		return err
	}
	err := s.waitMoved()
	if err == nil {
		err = s.checkUnchanged(settle, nil)
	}
	return errors.Join(err, s.healAndRecover(h))
}

// endure plays rounds while errands and queries go on. Processes are replaced only in the first half, so that their growth can be
// measured in the second.
func endure(s *stage) error {
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	began := time.Now()
	e := &errands{stage: s, troubles: &troubles{}, seconds: map[string][]float64{}}
	m := &meter{stage: s, nodes: map[string]usages{}}
	load := s.StartLoad(ctx)
	e.start(ctx)
	m.start(ctx)
	s.Record.Forget() // nodes refuse queries until they have fetched the zone for the first time
	var errs []error
	all, played, busy := rounds(s.World), 0, 0
	for n := 0; time.Since(began) < s.opts.For && s.ctx.Err() == nil; n++ {
		r := all[n%len(all)]
		if r.process && time.Since(began) > s.opts.For/2 {
			continue
		}
		e.troubles.begin(r.name, r.hits)
		pauses, err := s.playRound(r)
		e.troubles.end(pauses > 0)
		played++
		switch {
		case pauses > 0:
			busy++
			s.note("%s: nodes were paused %d times while %s: %s", s.formatTime(time.Now()), pauses, r.name, hostBusy)
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: failures while %s", s.formatTime(time.Now()), r.name), err)
		}
	}
	stop()
	e.running.Wait()
	s.beganAt = time.Now() // each round has checked its own incidents
	s.note("%d rounds; the times above are the worst", played)
	if busy > played/4 {
		errs = append(errs, fmt.Errorf("%s in %d of %d rounds", hostBusy, busy, played))
	}
	return errors.Join(errors.Join(errs...), e.report(), e.troubles.checkLoad(s, load), m.check(), s.Await(s.ctx, patience, "all nodes to agree", s.disagreement))
}

// playRound plays a round like a scenario of its own. Then it waits until no trace of the fault is left. It returns how often nodes did not
// run for more than a second. In that case the host caused errors and late reactions.
func (s *stage) playRound(r round) (pauses int, err error) {
	var out timeline.Outcome
	this := s.next(&out)
	err = r.play(this)
	if err != nil {
		_, repaired := s.Break(nil)
		err = errors.Join(err, repaired)
	}
	err = errors.Join(err, s.AwaitReady(s.ctx), this.audit())
	pauses = len(s.Record.Events(func(e lab.Event) bool { return e.To == lab.Paused }))
	if pauses == 0 {
		s.out.AddWorst(out.Steps)
	}
	s.out.Pages = timeline.SumPages(append(s.out.Pages, this.pages()...))
	s.Record.Forget()
	return pauses, err
}

// checkLoad counts the queries that failed. Each must be explained by the trouble of its name server.
func (t *troubles) checkLoad(s *stage, load *lab.Load) error {
	ended, failed := load.Results()
	explained := map[string]int{}
	var errs []error
	for _, q := range failed {
		if why := t.explain(q.Server, q.Sent, q.Ended); why != "" {
			explained[why]++
			continue
		}
		errs = append(errs, fmt.Errorf("%s: %s at %s", s.formatTime(q.Sent), q.Reason, q.Server))
	}
	s.note("%d queries, %d of them without a correct answer for no reason", ended, len(errs))
	for _, why := range slices.Sorted(maps.Keys(explained)) {
		s.note("  %d more because %s", explained[why], why)
	}
	return firstErrors(errs)
}

// disagreement describes nodes with different zones or verdicts, or a drain or challenge that is left. Otherwise it returns "".
func (s *stage) disagreement() string {
	var zone []string
	var digest string
	for k, colo := range s.World.Names() {
		records, err := s.Transfer(s.ctx, colo)
		if err != nil {
			return fmt.Sprintf("transfer from %s: %v", colo, err)
		}
		status, err := s.Nodes[colo].Status(s.ctx)
		if err != nil {
			return err.Error()
		}
		slices.Sort(records)
		if k == 0 {
			zone, digest = records, status.VerdictDigest
		}
		switch {
		case !slices.Equal(records, zone):
			return fmt.Sprintf("the nodes in %s and %s serve different zones", s.World.Names()[0], colo)
		case status.VerdictDigest != digest:
			return fmt.Sprintf("the nodes in %s and %s have different verdicts", s.World.Names()[0], colo)
		case len(status.Overrides)+len(status.Challenges) > 0:
			return fmt.Sprintf("the node in %s still has %d drains and %d challenges", colo, len(status.Overrides), len(status.Challenges))
		}
	}
	return ""
}

// errandLimit is how long a change may take to reach a node that is not cut off.
const errandLimit = 20 * time.Second

// errands change zones, challenges and configurations while faults come and go, and check that every node serves each change.
type errands struct {
	*stage
	troubles *troubles
	edited   atomic.Int64 // last edit that all nodes serve

	running sync.WaitGroup
	mu      sync.Mutex
	failed  []failedErrand
	seconds map[string][]float64 // how long changes took to reach a node, by kind
}

// failedErrand is an errand that failed.
type failedErrand struct {
	at  time.Time
	err error
}

// change is a change that name servers must show in a TXT record.
type change struct {
	kind, text string
	from       string   // colo in which it was made
	colos      []string // where it must arrive
	name       string   // of the TXT record
	class      uint16
	shown      func(texts []string) bool
}

// start runs all errands until ctx ends.
func (e *errands) start(ctx context.Context) {
	e.repeat(ctx, 3*time.Second, e.edit)
	e.repeat(ctx, 5*time.Second, e.challenge)
	e.repeat(ctx, 7*time.Second, e.reload)
	e.repeat(ctx, 4*time.Second, e.transfer)
}

// repeat calls do() again and again. It runs the returned function in the background, because changes may take long to arrive.
func (e *errands) repeat(ctx context.Context, every time.Duration, do func(n int) (wait func() error, err error)) {
	e.running.Go(func() {
		n := 0
		for range util.NowAndEvery(ctx, every) {
			n++
			wait, err := do(n)
			e.fail(err)
			if wait != nil {
				e.running.Go(func() { e.fail(wait()) })
			}
		}
	})
}

func (e *errands) fail(err error) {
	if err != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, one := range unjoin(err) {
			e.failed = append(e.failed, failedErrand{time.Now(), one})
		}
	}
}

// arrive waits until a change has arrived everywhere.
func (e *errands) arrive(c change) error {
	return util.InParallel(c.colos, func(colo string) error { return e.arriveAt(colo, c, time.Now()) })
}

func (e *errands) arriveAt(colo string, c change, made time.Time) error {
	for {
		texts, err := e.Texts(e.ctx, colo, c.name, c.class)
		now := time.Now()
		took := now.Sub(e.connectedSince(made, now, c.from, colo))
		switch {
		case err == nil && c.shown(texts):
			e.mu.Lock()
			defer e.mu.Unlock()
			e.seconds[c.kind] = append(e.seconds[c.kind], took.Seconds())
			return nil
		case took > errandLimit:
			return fmt.Errorf("%s %s from %s has not arrived in %s after %s: %q, %v", c.kind, c.text, c.from, colo, took.Round(time.Second), texts, err)
		}
		if err := e.sleep(100 * time.Millisecond); err != nil {
			return err
		}
	}
}

// connectedSince returns since when a change could spread: since it was made, or since none of these colos is cut off.
func (e *errands) connectedSince(made, now time.Time, colos ...string) time.Time {
	for _, colo := range colos {
		made = util.Later(made, e.troubles.connectedSince(e.World.Of(colo), now))
	}
	return made
}

// command runs a command on a node.
func (e *errands) command(colo string, args ...string) error {
	return e.insist(colo, e.commandAt(colo, args...))
}

// insist calls do() for a node until it succeeds, as users would.
func (e *errands) insist(colo string, do func() error) error {
	for made := time.Now(); ; {
		err := do()
		if now := time.Now(); err == nil || now.Sub(e.connectedSince(made, now, colo)) > errandLimit {
			return err
		}
		if err := e.sleep(time.Second); err != nil {
			return err
		}
	}
}

// take returns one colo after the other.
func (e *errands) take(n int) string { return e.World.Names()[n%len(e.World.Colos)] }

// editsKept is the number of edits that stay in the zone.
const editsKept = 20

// edit adds a record to the zone file, and removes the oldest one.
func (e *errands) edit(n int) (func() error, error) {
	zone := e.World.Zone(e.opts.TTL, e.Names)
	for k := max(1, n-editsKept+1); k <= n; k++ {
		zone += fmt.Sprintf("edits IN TXT \"%d\"\n", k)
	}
	if err := e.Nodes[editor].Replace(lab.ZoneFile, zone); err != nil {
		return nil, err
	}
	return func() error {
		err := e.arrive(change{"edit", fmt.Sprint(n), editor, e.World.Names(), "edits." + plan.Origin + ".", dns.ClassINET, reaches(n)})
		if err == nil {
			e.edited.Store(max(e.edited.Load(), int64(n)))
		}
		return err
	}, nil
}

// reaches returns a function that reports whether one of some texts is a number of at least n.
func reaches(n int) func(texts []string) bool {
	return func(texts []string) bool {
		return slices.ContainsFunc(texts, func(t string) bool {
			k, err := strconv.Atoi(t)
			return err == nil && k >= n
		})
	}
}

// challenge publishes a token on one node, by command or dynamic update, and removes it on another.
func (e *errands) challenge(n int) (func() error, error) {
	setter, token := e.take(n), fmt.Sprintf("token-%d", n)
	return func() error {
		var err error
		if n%2 == 0 {
			setter = editor
			err = e.insist(setter, func() error { return e.SetChallenge(e.ctx, setter, token) })
		} else {
			err = e.command(setter, "challenge", "set", plan.Origin, token)
		}
		if err != nil {
			return err
		}
		set := change{"challenge", token, setter, e.World.Names(), lab.ChallengeName, dns.ClassINET, func(texts []string) bool { return slices.Contains(texts, token) }}
		if err := e.arrive(set); err != nil {
			return err
		}
		cleared := set
		cleared.kind, cleared.from = "end of challenge", e.take(n+3)
		cleared.shown = func(texts []string) bool { return !slices.Contains(texts, token) }
		return errors.Join(e.command(cleared.from, "challenge", "clear", plan.Origin, token), e.arrive(cleared))
	}, nil
}

// reload changes the configuration of a node.
func (e *errands) reload(n int) (func() error, error) {
	colo, id := e.take(n), fmt.Sprint(n)
	if err := e.SetNSID(colo, id); err != nil {
		return nil, err
	}
	return func() error {
		return errors.Join(e.command(colo, "reload", "--config-too"),
			e.arrive(change{"reload", id, colo, []string{colo}, "id.server.", dns.ClassCHAOS, reaches(n)}))
	}, nil
}

// transfer transfers the zone from a node. It must have all edits that have arrived everywhere.
func (e *errands) transfer(n int) (func() error, error) {
	colo, began, edited := e.take(n), time.Now(), int(e.edited.Load())
	records, err := e.Transfer(e.ctx, colo)
	switch {
	case err != nil && e.troubles.explain(e.World.Of(colo)[0], began, time.Now()) == "":
		return nil, fmt.Errorf("transfer from %s: %w", colo, err)
	case err == nil && edited > 0 && !reaches(edited)(edits(records)):
		return nil, fmt.Errorf("transfer from %s: edit %d is missing", colo, edited)
	}
	return nil, nil
}

// edits returns the texts of the records that edits have added.
func edits(records []string) (texts []string) {
	for _, r := range records {
		if strings.HasPrefix(r, "edits.") {
			texts = append(texts, strings.Trim(r[strings.LastIndexByte(r, '\t')+1:], `"`))
		}
	}
	return texts
}

// report notes how long changes took to arrive, and returns the errands that failed.
func (e *errands) report() error {
	for _, kind := range []string{"edit", "challenge", "end of challenge", "reload"} {
		if all := e.seconds[kind]; len(all) > 0 {
			slices.Sort(all)
			e.note("%s: arrived %d times on a node, median %.2f s, worst %.2f s", kind, len(all), timeline.Quantile(all, 0.5), all[len(all)-1])
		}
	}
	var errs []error
	for _, f := range e.failed {
		if e.troubles.explain(plan.Uplink{}, f.at.Add(-errandLimit), f.at) != hostBusy {
			errs = append(errs, fmt.Errorf("%s: %w", e.formatTime(f.at), f.err))
		}
	}
	return firstErrors(errs)
}

// trouble is a period in which some name servers cannot answer.
type trouble struct {
	name     string
	uplinks  []plan.Uplink
	from, to time.Time // to is zero while the trouble lasts
	busy     bool      // the host had too little processor time for the nodes, so any of them may have failed
}

// hostBusy explains failures while the host was too busy.
const hostBusy = "this host was too busy"

// overlaps reports whether the trouble lasted at any time between from and to.
func (t trouble) overlaps(from, to time.Time) bool {
	return t.from.Before(to) && (t.to.IsZero() || t.to.After(from))
}

// troubles is a list of troubles, which do not overlap. It is safe for concurrent use.
type troubles struct {
	mu   sync.Mutex
	list []trouble
}

func (t *troubles) begin(name string, uplinks []plan.Uplink) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.list = append(t.list, trouble{name: name, uplinks: uplinks, from: time.Now()})
}

func (t *troubles) end(busy bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := &t.list[len(t.list)-1]
	last.to, last.busy = time.Now(), busy
}

// explain returns the trouble of a name server between two times, or "".
func (t *troubles) explain(server plan.Uplink, from, to time.Time) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, one := range t.list {
		switch {
		case !one.overlaps(from, to):
		case one.busy:
			return hostBusy
		case slices.Contains(one.uplinks, server):
			return one.name
		}
	}
	return ""
}

// connectedSince returns the end of the last trouble that cut off all uplinks of a colo: now if it lasts, and zero if there was none.
func (t *troubles) connectedSince(uplinks []plan.Uplink, now time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, one := range slices.Backward(t.list) {
		if slices.ContainsFunc(uplinks, func(u plan.Uplink) bool { return !slices.Contains(one.uplinks, u) }) {
			continue
		}
		if one.to.IsZero() {
			return now
		}
		return one.to
	}
	return time.Time{}
}
