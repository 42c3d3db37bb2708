//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/history"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// historyScenarios returns the tests that record a history, and check it with package history.
func historyScenarios() []Scenario {
	settings := sameSettings(plan.Three().SignedDynamic())
	return []Scenario{
		{Name: "history", Smoke: true,
			About: "clients of RFC 2136 and the API write to three signed nodes, and read them, BIND and Knot, " +
				"under kills, stops, splits, a wiped disk and upgrades: all promises are kept",
			world: plan.Three, settings: settings, bare: true,
			play: func(s *stage) error { return recordHistory(s, usualFaults(), 0) }},
		{Name: "history-long", Alone: true,
			About: "the same again and again, and the cluster also recovers from the loss of all logs, and of most nodes",
			world: plan.Three, settings: settings, bare: true,
			play: func(s *stage) error { return recordHistory(s, allFaults(), s.opts.For) }},
	}
}

// chronicle is a running history scenario.
type chronicle struct {
	*stage
	*recording
	clients    *clients
	zones      *clients   // of the zones without a file, which have a history of their own
	random     *rand.Rand // only for faults, so that a seed always gives the same ones
	servers    []string   // nodes and secondaries
	unrepaired bool       // the last fault has not ended
	down       []string   // nodes that the present fault has stopped
}

// recordHistory plays rounds with all faults in random order: one, and more until the duration is over.
func recordHistory(s *stage, faults []historyFault, duration time.Duration) error {
	seed := s.opts.Seed + uint64(s.out.Run-1)
	r := newRecording(s.World.Names())
	c := &chronicle{stage: s, recording: r, clients: &clients{Lab: s.Lab, recording: r}, servers: s.World.Names()}
	c.zones = &clients{Lab: s.Lab, recording: newRecording(s.World.Names())}
	c.random = rand.New(rand.NewPCG(seed, 0))
	for _, secondary := range plan.Secondaries() {
		c.servers = append(c.servers, secondary.Name)
	}

	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	var running sync.WaitGroup
	running.Go(func() { c.keepPace(ctx) })
	err := c.prepare()
	if err == nil {
		c.startClients(ctx, &running, seed)
		err = c.during("the start", c.settle)
	}
	for end := time.Now().Add(duration); err == nil; {
		if err = c.round(faults); time.Now().After(end) {
			break
		}
	}

	stop()
	running.Wait()
	if c.unrepaired {
		c.Faults[len(c.Faults)-1].To = time.Now()
	}
	c.summarize(seed)
	return errors.Join(err, firstErrors(c.lateErrors), c.violations())
}

// keepPace records beats. All time limits count them, so the run ends if there are no more.
func (c *chronicle) keepPace(ctx context.Context) {
	err := c.Pace(ctx, history.Beat, func(at time.Time) { c.locked(func() { c.Beats = append(c.Beats, at) }) })
	c.locked(func() { c.paceErr = err })
}

// prepare waits until all servers have the zone, and reads its keys.
func (c *chronicle) prepare() error {
	var sets rrsets
	hasZone := func(server string) string {
		var r history.Read
		r, sets = c.clients.transfer(server)
		return r.Detail
	}
	if err := c.awaitEach(c.World.Names(), "to serve the zone", hasZone); err != nil {
		return err
	}
	for _, rr := range sets[dns.Question{Name: apex, Qtype: dns.TypeDNSKEY}] {
		if key, ok := rr.(*dns.DNSKEY); ok {
			c.clients.keys = append(c.clients.keys, key)
		}
	}

	if len(c.clients.keys) == 0 {
		return errors.New("the zone is not signed")
	}

	if err := steps(c.prepareZones, c.StartSecondaries); err != nil {
		return err
	}
	return c.awaitEach(c.servers, "to serve the zone", hasZone)
}

func (c *chronicle) startClients(ctx context.Context, running *sync.WaitGroup, seed uint64) {
	for counter := range history.Counters {
		write := c.clients.write
		if counter >= history.Counters-patchCounters {
			write = c.clients.patch
		}
		running.Go(func() { write(ctx, counter, rand.New(rand.NewPCG(seed, uint64(1+counter)))) })
	}
	running.Go(func() { c.zones.changeZones(ctx, &c.clients.writing) })
	for _, node := range c.World.Names() {
		running.Go(func() { c.clients.readUDP(ctx, node) })
		running.Go(func() { c.clients.readTCP(ctx, node) })
		running.Go(func() { c.zones.readZones(ctx, node) })
	}
	for _, server := range c.servers {
		running.Go(func() { c.clients.readTransfers(ctx, server) })
	}
}

// round plays each fault once. Then all servers must have the same zone.
func (c *chronicle) round(faults []historyFault) error {
	if err := c.stayCalm(); err != nil {
		return err
	}
	for _, i := range c.random.Perm(len(faults)) {
		play := func() error {
			nodes, err := c.roles()
			if err != nil {
				return err
			}
			if err := faults[i].play(c, nodes); err != nil {
				return err
			}
			return c.settle()
		}
		if err := c.during(faults[i].name, play); err != nil {
			return err
		}
	}
	return c.withoutUpdates(func() error { return c.agree(c.servers) })
}

// during records a fault, which lasts until play returns. After an error, it lasts to the end of the run.
func (c *chronicle) during(name string, play func() error) error {
	c.down = nil
	from := time.Now()
	err := play()
	f := history.Fault{Period: history.Period{From: from, To: time.Now()}, Name: name, Down: c.down}
	if err != nil {
		err = fmt.Errorf("%s, during %s: %w", f.To.Format(clockTime), name, err)
		c.unrepaired = true
	}
	c.Faults = append(c.Faults, f)
	return err
}

// settle waits until each node has acknowledged a new update, and all serve these.
func (c *chronicle) settle() error {
	since := time.Now()
	err := c.awaitEach(c.World.Names(), "to acknowledge an update", func(node string) (missing string) {
		c.locked(func() { missing = unless(c.acknowledged[node].After(since), "it has not") })
		return missing
	})
	if err != nil {
		return err
	}

	var want, got history.State
	c.locked(func() { want = c.newest })
	return c.awaitEach(c.World.Names(), "to serve all updates", func(node string) string {
		c.locked(func() { got = c.shown[node] })
		for counter := range history.Counters {
			if got[counter] < want[counter] {
				return fmt.Sprintf("its counters are %v, want %v", got[:history.Serial], want[:history.Serial])
			}
		}
		return ""
	})
}

// withoutUpdates calls do while the result of all updates is known, and no more are sent.
func (c *chronicle) withoutUpdates(do func() error) error {
	stopped := make(chan struct{})
	go func() { c.clients.writing.Lock(); close(stopped) }()
	defer func() { go func() { <-stopped; c.clients.writing.Unlock() }() }()

	err := c.await("the last updates", func() string {
		select {
		case <-stopped:
			return ""
		default:
			return "some still fail"
		}
	})
	if err != nil {
		return err
	}
	return do()
}

// agree waits until some servers have the same records, all with valid signatures.
func (c *chronicle) agree(servers []string) error {
	return c.await("all servers to have the same zone", func() string {
		var first []string
		for _, server := range servers {
			r, sets := c.clients.transfer(server)
			if first == nil {
				first = sets.text()
			}
			if r.Failure != "" || !slices.Equal(sets.text(), first) {
				return fmt.Sprintf("%s differs from %s, with the state %v %s", server, servers[0], r.State, r.Detail)
			}
			if err := sets.verify(c.clients.keys, true, r.To); err != nil {
				return fmt.Sprintf("%s: %v", server, err)
			}
		}
		return ""
	})
}

// clockTime is the format of times in messages, for comparison with the logs of the nodes.
const clockTime = "15:04:05.000"

// summarize notes what the run has done.
func (c *chronicle) summarize(seed uint64) {
	results := map[history.Result]int{}
	for _, u := range c.Updates {
		results[u.Result]++
	}
	failures := util.Count(c.Reads, func(r history.Read) bool { return r.Failure != "" })
	c.note("seed %d; %d reads, %d of them without records", seed, len(c.Reads), failures)
	c.note("%d updates: %d acknowledged, %d unmet, %d refused, %d with unknown result", len(c.Updates),
		results[history.Acknowledged], results[history.Unmet], results[history.Refused], results[history.Unknown])
	isPatch := func(u history.Update) bool { return u.Blind }
	c.note("%d of them by PATCH; %d other requests created, changed, deleted and restored zones",
		util.Count(c.Updates, isPatch), len(c.zones.Updates))

	count, longest := map[string]int{}, map[string]time.Duration{}
	for _, f := range c.Faults {
		count[f.Name]++
		longest[f.Name] = max(longest[f.Name], f.To.Sub(f.From).Round(history.Beat))
	}
	var faults []string
	for _, name := range slices.Sorted(maps.Keys(count)) {
		faults = append(faults, fmt.Sprintf("%s %d (%s)", name, count[name], longest[name]))
	}
	c.note("faults, with the longest time until all worked again: %s", strings.Join(faults, ", "))

	if paced := c.Beats.Within(history.Period{From: c.runBegan, To: time.Now()}); paced > 0 {
		c.note("time limits were %.1f times as long as on an idle host", float64(time.Since(c.runBegan))/float64(paced))
	}
}

// violations returns the first violation of each promise in each kind of fault.
func (c *chronicle) violations() error {
	all := history.Check(c.History)
	c.zones.Faults, c.zones.Wipes, c.zones.Beats = c.Faults, c.Wipes, c.Beats
	for _, v := range history.Check(c.zones.History) {
		v.What = "zones without a file: " + v.What
		all = append(all, v)
	}

	var kinds []string
	found := map[string][]history.Violation{}
	for _, v := range all {
		during := "without a fault"
		for _, f := range c.Faults {
			if !v.At.Before(f.From) && !v.At.After(f.To) {
				during = "during " + f.Name
			}
		}
		kind := fmt.Sprintf("%q %s", v.Promise, during)
		if found[kind] = append(found[kind], v); len(found[kind]) == 1 {
			kinds = append(kinds, kind)
		}
	}

	var errs []error
	for _, kind := range kinds {
		first := found[kind][0]
		errs = append(errs, fmt.Errorf("%s, %d times, first at %s: %s",
			kind, len(found[kind]), first.At.Format(clockTime), first.What))
	}
	return errors.Join(errs...)
}

// recoveryTime is the limit for all that must happen after a fault, on an idle host.
const recoveryTime = 45 * time.Second

// since returns the time that has passed, as on an idle host.
func (c *chronicle) since(t time.Time) (d time.Duration, err error) {
	c.locked(func() { d, err = c.Beats.Within(history.Period{From: t, To: time.Now()}), c.paceErr })
	return d, err
}

// await waits until missing returns "". Until then, missing describes what to wait for.
func (c *chronicle) await(what string, missing func() string) error {
	for began := time.Now(); ; {
		reason := missing()
		if reason == "" {
			return nil
		}

		waited, err := c.since(began)
		if err = errors.Join(err, c.Crashed(), c.sleep(history.Beat/2)); err != nil {
			return err
		}
		if waited > recoveryTime {
			return fmt.Errorf("waited %s for %s: %s", time.Since(began).Round(time.Second), what, reason)
		}
	}
}

// awaitEach is like await, for one server after the other.
func (c *chronicle) awaitEach(servers []string, what string, missing func(server string) string) error {
	for _, server := range servers {
		if err := c.await(server+" "+what, func() string { return missing(server) }); err != nil {
			return err
		}
	}
	return nil
}

// The time without faults in each round, on an idle host and at most. It shows how fast updates spread.
const (
	calmTime    = 2 * time.Second
	longestCalm = 15 * time.Second
)

func (c *chronicle) stayCalm() error {
	began := time.Now()
	return c.await("time to pass", func() string {
		passed, _ := c.since(began) // await reports the error
		return unless(passed >= calmTime || time.Since(began) >= longestCalm, "it has not")
	})
}

// unless returns the text if the condition is false, and otherwise "".
func unless(ok bool, text string) string {
	if ok {
		return ""
	}
	return text
}
