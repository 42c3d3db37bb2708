//go:build linux

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// withoutColos returns scenarios whose nodes know only addresses. The primary is in ams, and the standby in iad.
func withoutColos() []Scenario {
	return []Scenario{
		{Name: "one-server", Smoke: true, world: plan.Two, bare: true, files: failoverFiles, play: oneServer,
			About: "two servers, no colos: a refused port and a wrong page leave the answer within 2 s, a silent host within 6 s"},
		{Name: "one-hoster", world: plan.Four, bare: true, files: hosterFiles, play: oneHoster,
			About: "100 addresses in one autonomous system fall silent: they fail over, and one incident names the hoster"},
		{Name: "blind-node", world: plan.Three, bare: true, files: failoverFiles, play: blindNode,
			About: "the probes of one of three nodes are lost: the primary stays, and leaves only when it stops"},
	}
}

// The limits for an address to leave the answers.
const (
	refusedLimit = 2 * time.Second
	silentLimit  = 6 * time.Second
)

func failoverFiles(w plan.World) (map[string]string, error) {
	return hostFiles(w, "http:///healthz; expect="+plan.Healthy, []netip.Addr{w.Web(w.Host("ams"))})
}

func hosterFiles(w plan.World) (map[string]string, error) {
	return hostFiles(w, "tcp://:80", w.Customers(w.Host("ams")))
}

func hostFiles(w plan.World, check string, primaries []netip.Addr) (map[string]string, error) {
	database, err := w.ASDatabase()
	return map[string]string{
		lab.Configuration: w.HostConfiguration(),
		lab.ZoneFile:      w.FailoverZone(check, primaries, w.Web(w.Host("iad"))),
		plan.ASFile:       database,
	}, err
}

// failover is a stage with a name that has a primary and a standby.
type failover struct {
	*stage
	primary, standby netip.Addr
	nodes            []string // hosts whose nodes must answer correctly
}

func newFailover(s *stage) *failover {
	w := s.World
	return &failover{stage: s, primary: w.Web(w.Host("ams")), standby: w.Web(w.Host("iad")), nodes: w.Names()}
}

// otherAnswer describes a node that does not answer a client with this address, or returns "".
func (f *failover) otherAnswer(want netip.Addr, nodes ...string) string {
	for _, host := range nodes {
		got, err := f.Ask(f.ctx, f.World.Eyeballs[0].Name, f.World.Server(f.World.Host(host)),
			f.World.ClientPrefix(host))
		if err != nil {
			return err.Error()
		}
		if got != plan.AnswerOf(want) {
			return fmt.Sprintf("the node in %s answers %q, want %s", host, got, want)
		}
	}
	return ""
}

// waitHealthy waits until the nodes hear each other, know that all addresses are up, and answer with the primary.
func (f *failover) waitHealthy() error {
	return f.Await(f.ctx, f.patience, "all addresses to be up", func() string {
		if reason := f.unhealthy(f.nodes); reason != "" {
			return reason
		}
		return f.otherAnswer(f.primary, f.nodes...)
	})
}

// leaves causes a fault, after which these nodes must answer with the standby within the limit.
func (f *failover) leaves(what string, limit time.Duration, fault func() error, nodes ...string) func() error {
	return func() error {
		began := time.Now()
		if err := fault(); err != nil {
			return err
		}
		err := f.Await(f.ctx, f.patience, "the failover after "+what, func() string {
			return f.otherAnswer(f.standby, nodes...)
		})
		if err != nil {
			return err
		}

		took, allowed := time.Since(began).Round(time.Millisecond), cmp.Or(f.opts.Limit, limit)
		f.note("%s left the answers after %s", what, took)
		if took > allowed {
			f.lateErrors = append(f.lateErrors,
				fmt.Errorf("%s left the answers after %s, limit %s", what, took, allowed))
		}
		return nil
	}
}

// stays checks that all nodes answer with the primary for twice as long as a failover may take.
func (f *failover) stays() error {
	for began := time.Now(); time.Since(began) < 2*silentLimit; {
		if other := f.otherAnswer(f.primary, f.nodes...); other != "" {
			return fmt.Errorf("%s after the fault, %s", time.Since(began).Round(time.Millisecond), other)
		}
		if err := f.sleep(100 * time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// play waits until all is healthy, and runs the steps. A late reaction fails the scenario, but does not end it.
func (f *failover) play(list ...func() error) error {
	err := steps(append([]func() error{f.waitHealthy}, list...)...)
	return errors.Join(append(f.lateErrors, err)...)
}

func oneServer(s *stage) error {
	f, ams := newFailover(s), s.World.Host("ams")
	web := s.Web(ams)
	return f.play(
		f.leaves("a refused port", refusedLimit, web.Stop, f.nodes...), web.Start, f.waitHealthy,
		f.leaves("a wrong page", refusedLimit, web.ShowError, f.nodes...), web.Restore, f.waitHealthy,
		f.leaves("a silent host", silentLimit, f.breaks(plan.Cut(ams)), "iad"))
}

// blindNode first blinds the node beside the standby, which then reaches only the standby, and later the third node.
func blindNode(s *stage) error {
	f, w := newFailover(s), s.World
	return f.play(
		f.breaks(plan.CutProbes(w.Host("iad"))), f.stays, f.breaks(nil), f.waitHealthy,
		f.breaks(plan.CutProbes(w.Host("nrt"))), f.stays,
		f.leaves("a refused port", refusedLimit, s.Web(w.Host("ams")).Stop, f.nodes...), f.breaks(nil))
}

// oneHoster lets the hoster of ams fail, which has customers but no node.
func oneHoster(s *stage) error {
	f, ams := newFailover(s), s.World.Host("ams")
	f.primary, f.nodes = s.World.Customers(ams)[0], slices.DeleteFunc(f.nodes, func(host string) bool {
		return host == "ams"
	})
	if err := errors.Join(s.StartCustomers(ams), s.Nodes["ams"].Stop()); err != nil {
		return err
	}

	var since time.Time
	fail := func() error {
		since = time.Now()
		return f.breaks(plan.Blackhole(ams.Upstream))()
	}
	oneIncident := func() error {
		if err := f.sleep(2 * silentLimit); err != nil { // further incidents would open in this time
			return err
		}
		return util.InParallel(f.nodes, func(host string) error {
			return f.checkHosterIncident(host, ams.Upstream, since)
		})
	}
	return f.play(f.leaves("an address at the hoster", silentLimit, fail, f.nodes...), oneIncident, f.breaks(nil),
		f.waitHealthy)
}

// checkHosterIncident checks that a node has opened one incident since a time, whose title has the hoster's name or AS.
func (f *failover) checkHosterIncident(host, hoster string, since time.Time) error {
	incidents, err := f.Nodes[host].Incidents(f.ctx)
	if err != nil {
		return err
	}

	incidents = util.Filter(incidents, func(i lab.Incident) bool { return i.End == nil || i.Start.After(since) })
	titles := util.Map(incidents, func(i lab.Incident) string { return i.Title })
	as := fmt.Sprint(f.World.AS(hoster))
	if len(titles) != 1 || !strings.Contains(titles[0], hoster) && !strings.Contains(titles[0], as) {
		return fmt.Errorf("the node in %s has %s, want one that names %s or AS%s: %s",
			host, util.Plural(len(titles), "incident"), hoster, as, util.FirstFew(titles, 3, " and "))
	}
	return nil
}
