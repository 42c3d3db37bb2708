//go:build linux

package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/cmd/leeward-lab/internal/timeline"
	"leeward/internal/util"
)

// updateScenarios returns tests of dynamic updates. The nodes in ams, iad and nrt must store them; sjc gets them, too.
func updateScenarios() []Scenario {
	voters := []string{"ams", "iad", "nrt"}
	settings, full, alone := dynamicSettings(voters...), dynamicSettings(voters...), dynamicSettings("ams")
	for _, one := range []map[string]plan.Settings{full, alone} {
		set := one["ams"]
		set.DiskSize = smallDisk
		one["ams"] = set
	}
	return append([]Scenario{
		{Name: "updates", Alone: true,
			About: "for a minute, the nodes get 1,000 updates a second, while ams crashes and nrt is upgraded: all nodes serve them within 2 s, and other answers do not take longer",
			world: plan.Four, settings: settings, play: updates},
		{Name: "updates-full-disk",
			About: "during updates, the disk of ams is full: updates go on through the other nodes, and ams recovers when there is space",
			world: plan.Four, settings: full, play: fullDiskOfOne},
		{Name: "updates-full-disk-alone",
			About: "only ams stores updates, and its disk is full: all nodes answer updates with SERVFAIL, and nothing is lost, even if ams restarts",
			world: plan.Two, settings: alone, play: fullDiskOfAll},
	}, historyScenarios()...)
}

const (
	updateRate   = 1000             // updates a second
	comparedTime = 20 * time.Second // for answers without updates

	// longestElection is how long updates may be interrupted when the leader fails.
	longestElection = 10 * time.Second
)

func updates(s *stage) error {
	s.begin(time.Now(), impact{})
	calm, stop := context.WithCancel(s.ctx)
	defer stop()
	before := s.StartLoad(calm)
	err := s.sleep(comparedTime)
	stop()
	if err != nil {
		return err
	}
	busy, stop := context.WithCancel(s.ctx)
	defer stop()
	u, during, end, crash := s.startUpdates(busy, updateRate), s.StartLoad(busy), time.Now().Add(time.Minute), &troubles{}
	err = errors.Join(s.sleep(10*time.Second), u.crash("ams", crash))
	if err == nil {
		_, err = s.Nodes["nrt"].Command("upgrade")
	}
	err = errors.Join(err, s.sleep(time.Until(end)))
	stop()
	err = errors.Join(err, u.finish(), u.checkFlow(90), crash.checkLoad(s, during), s.compareTimes(before, during))
	s.healNow()
	return errors.Join(err, s.waitRecovered(), s.waitConnected())
}

// crash kills a node, and starts it again after a moment. If it leads, the others get the last updates only from the next leader.
func (u *updating) crash(colo string, crash *troubles) error {
	crash.begin(colo+" crashes", u.World.Of(colo))
	defer crash.end(false)
	u.heartbeat.late.begin(colo+" crashes", u.World.Uplinks())
	defer u.heartbeat.late.end(false)
	n := u.Nodes[colo]
	return errors.Join(n.Kill(), u.sleep(time.Second), n.Start(), u.AwaitReady(u.ctx))
}

// compareTimes checks that answers during updates do not take much longer than before.
func (s *stage) compareTimes(before, during *lab.Load) error {
	var errs []error
	for _, q := range []struct {
		name  string
		share float64
		more  float64 // seconds
	}{{"median", 0.5, 0.002}, {"p99", 0.99, 0.05}} {
		calm, busy := timeline.Quantile(before.Seconds(), q.share), timeline.Quantile(during.Seconds(), q.share)
		s.note("answers to queries: %s %.1f ms, during updates %.1f ms", q.name, 1000*calm, 1000*busy)
		if busy > calm+q.more {
			errs = append(errs, fmt.Errorf("during updates, answers to queries take longer: %s %.1f ms instead of %.1f ms", q.name, 1000*busy, 1000*calm))
		}
	}
	return errors.Join(errs...)
}

const (
	smallDisk        = 24  // MiB
	rateWithFullDisk = 100 // updates a second
)

// fullDiskOfOne fills the disk of one of three voting nodes.
func fullDiskOfOne(s *stage) error {
	return s.updateWithFullDisk("ams", func(u *updating) error { return s.sleep(longestElection) }, func(u *updating) error {
		return u.checkFlow(60) // ams refuses all updates in the meantime
	})
}

// fullDiskOfAll fills the disk of the only voting node, which restarts meanwhile. It may acknowledge updates until it needs more space.
func fullDiskOfAll(s *stage) error {
	return s.updateWithFullDisk("ams", func(u *updating) error {
		n := s.Nodes["ams"]
		return errors.Join(u.waitRefused(), n.Kill(), n.Start(), s.AwaitReady(s.ctx), u.waitRefused())
	}, func(*updating) error { return nil })
}

// waitRefused waits until no update has been acknowledged for some time.
func (u *updating) waitRefused() error {
	return u.Await(u.ctx, patience, "all updates to fail", func() string {
		u.mu.Lock()
		defer u.mu.Unlock()
		ago := time.Since(u.last)
		return unless(ago >= 2*settle, fmt.Sprintf("one was acknowledged %s ago", ago.Round(time.Millisecond)))
	})
}

// updateWithFullDisk fills the disk of a node during updates, calls meanwhile(), and makes space again.
func (s *stage) updateWithFullDisk(colo string, meanwhile, check func(*updating) error) error {
	s.ignoreVerdicts()
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	u := s.startUpdates(ctx, rateWithFullDisk)
	err := s.sleep(5 * time.Second)
	if err == nil {
		u.heartbeat.late.begin("the disk is full", s.World.Uplinks())
		err = errors.Join(s.Nodes[colo].FillDisk(), s.waitDisk(colo, true))
		if err == nil {
			err = meanwhile(u)
		}
		err = errors.Join(err, s.Nodes[colo].EmptyDisk(), s.waitDisk(colo, false))
		u.heartbeat.late.end(false)
	}
	err = errors.Join(err, s.sleep(5*time.Second))
	stop()
	err = errors.Join(err, u.finish(), check(u))
	return errors.Join(err, s.judgeVerdicts())
}

// waitDisk waits until the status of a node says that its disk is full, or no longer says so.
func (s *stage) waitDisk(colo string, full bool) error {
	what := fmt.Sprintf("the status of %s to say that its disk is full: %t", colo, full)
	return s.Await(s.ctx, patience, what, func() string {
		text, err := s.Nodes[colo].StatusText(s.ctx)
		if err != nil {
			return err.Error()
		}
		return unless(strings.Contains(text, unix.ENOSPC.Error()) == full, "it does not")
	})
}

// updating sends updates to all nodes, and checks the answers.
type updating struct {
	*stage
	ledger    ledger
	heartbeat heartbeat
	clients   []*lab.Updater

	running sync.WaitGroup
	slots   chan struct{} // one for each update that has no answer yet
	due     int           // updates that should have been sent
	mu      sync.Mutex
	seconds []float64     // until each acknowledgment
	last    time.Time     // last acknowledgment
	gap     time.Duration // longest time between two
	failed  []error
}

// startUpdates sends a number of updates a second until the context ends. They go to all nodes in turn, over UDP and TCP.
func (s *stage) startUpdates(ctx context.Context, rate int) *updating {
	u := &updating{stage: s, heartbeat: heartbeat{stage: s}, slots: make(chan struct{}, mostWaiting), last: time.Now()}
	for _, network := range []string{"udp4", "tcp4"} {
		for _, colo := range s.World.Names() {
			u.clients = append(u.clients, s.Updater(colo, network))
		}
	}
	u.running.Go(func() { u.send(ctx, rate) })
	u.running.Go(func() { u.beat(ctx) })
	for _, colo := range s.World.Names() {
		u.running.Go(func() { u.heartbeat.watch(ctx, colo) })
	}
	return u
}

// mostWaiting limits the updates without an answer, so that a busy host gets fewer instead of more and more.
const mostWaiting = 2000

func (u *updating) send(ctx context.Context, rate int) {
	began, sent := time.Now(), 0
	for range util.NowAndEvery(ctx, 10*time.Millisecond) {
		u.due = int(time.Since(began).Seconds() * float64(rate))
		for ; sent < u.due && ctx.Err() == nil; sent++ {
			client := u.clients[sent%len(u.clients)]
			u.slots <- struct{}{}
			u.running.Go(func() {
				u.update(client)
				<-u.slots
			})
		}
	}
}

func (u *updating) update(client *lab.Updater) {
	o, sent := u.ledger.next(), time.Now()
	rcode, failed := client.Update(u.ctx, o.message())
	err := u.ledger.settle(o, rcode, failed)
	u.mu.Lock()
	defer u.mu.Unlock()
	if err != nil {
		u.failed = append(u.failed, fmt.Errorf("%s: %w", u.formatTime(time.Now()), err))
	}
	if failed == nil && rcode == dns.RcodeSuccess {
		now := time.Now()
		u.seconds = append(u.seconds, now.Sub(sent).Seconds())
		u.gap, u.last = max(u.gap, now.Sub(u.last)), now
	}
}

// beat updates the heartbeat, always through the last node.
func (u *updating) beat(ctx context.Context) {
	for range util.NowAndEvery(ctx, 20*time.Millisecond) {
		m, number := u.heartbeat.beat()
		if rcode, err := u.clients[len(u.clients)-1].Update(u.ctx, m); err == nil && rcode == dns.RcodeSuccess {
			u.heartbeat.acknowledge(number)
		}
	}
}

// finish waits for the last answers. Then it checks that all nodes have the same zone, with all acknowledged updates and no refused ones.
func (u *updating) finish() error {
	u.running.Wait()
	for _, c := range u.clients {
		c.Close()
	}
	var answers []string
	for _, a := range slices.Sorted(maps.Keys(u.ledger.answers)) {
		answers = append(answers, fmt.Sprintf("%d %s", u.ledger.answers[a], a))
	}
	u.note("%d updates: %s", u.ledger.updates, strings.Join(answers, ", "))
	if len(u.seconds) == 0 {
		return errors.New("no update was acknowledged")
	}
	slices.Sort(u.seconds)
	u.note("acknowledged after %.3f s (median), %.3f s (p99); the longest time without an acknowledgment was %s",
		timeline.Quantile(u.seconds, 0.5), timeline.Quantile(u.seconds, 0.99), u.gap.Round(time.Millisecond))
	return errors.Join(firstErrors(u.failed), u.heartbeat.report(), u.checkZone())
}

// checkFlow checks that enough updates got an answer other than SERVFAIL, in percent, and that they were not interrupted for too long.
func (u *updating) checkFlow(percent int) error {
	decided := u.ledger.updates - u.ledger.answers["SERVFAIL"] - u.ledger.answers[noAnswer]
	if decided*100 < u.due*percent || u.gap > longestElection {
		return fmt.Errorf("only %d of %d updates were decided, with an interruption of %s", decided, u.due, u.gap.Round(time.Millisecond))
	}
	return nil
}

// checkZone waits until all nodes have the same zone, and compares it with the ledger.
func (u *updating) checkZone() error {
	if err := u.Await(u.ctx, patience, "all nodes to agree", u.disagreement); err != nil {
		return err
	}
	records, err := u.Transfer(u.ctx, u.World.Names()[0])
	return errors.Join(err, u.ledger.check(records))
}

// ignoreVerdicts begins a fault after which only dynamic records count: nodes that just start may consider anything down.
func (s *stage) ignoreVerdicts() {
	s.begin(time.Now(), impact{untrusted: s.World.Names()})
	s.allowFailures(time.Now())
	s.everDown = plan.SetOf(s.World.Uplinks()...)
	for u := range s.everDown {
		s.everPossible[u] = []plan.State{plan.Up, plan.AtRisk, plan.Lossy, plan.Down}
	}
	for _, upstream := range s.World.Upstreams {
		s.everFailing[upstream] = true
	}
}

// judgeVerdicts ends the fault of ignoreVerdicts, and waits until everything is as before. Until then clients may fail, because resolvers
// avoid name servers that did not answer.
func (s *stage) judgeVerdicts() error {
	s.healNow()
	s.allowFailures(time.Now())
	defer func() { s.forbidFailures(time.Now()) }()
	return errors.Join(s.waitRecovered(), s.waitConnected())
}

// dynamicSettings returns settings for nodes that accept updates of TXT records. Only some must store them.
func dynamicSettings(voters ...string) map[string]plan.Settings {
	set := plan.Settings{Voters: voters, Zones: fmt.Sprintf("directory: zones, transfer: [{zones: [%s], prefixes: [10.0.0.0/8]}], keys: [{name: %s, secret: %q}], "+
		"dynamic: [{zones: [%[1]s], key: %[2]s, names: [\"*%[4]s\", %[5]s], types: [TXT]}]",
		plan.Origin, plan.UpdateKey, plan.UpdateSecret, strings.TrimSuffix(dynamicSuffix, "."), strings.TrimSuffix(heartbeatName, "."))}
	return sameSettings(set)
}
