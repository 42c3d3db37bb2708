//go:build linux

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// withoutColos returns scenarios whose nodes know only addresses. The primary is in ams, and the standby in iad.
func withoutColos() []Scenario {
	return []Scenario{
		{Name: "one-server", Smoke: true, world: plan.Two, bare: true, files: failoverFiles, play: oneServer,
			About: "two servers, no colos: a refused port and a wrong page leave the answer within 2 s, a silent host within 6 s"},
	}
}

// The limits for an address to leave the answers.
const (
	refusedLimit = 2 * time.Second
	silentLimit  = 6 * time.Second
)

func failoverFiles(w plan.World) (map[string]string, error) {
	return map[string]string{lab.Configuration: w.HostConfiguration(), lab.ZoneFile: w.FailoverZone("ams", "iad")}, nil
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
