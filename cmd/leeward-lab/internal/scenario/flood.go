//go:build linux

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// floods returns floods of queries.
func floods() []Scenario {
	return []Scenario{
		{Name: "flood",
			About:    "all nodes get ten times the queries that they can answer, and northway fails: nothing else counts as failed",
			settings: sameSettings(plan.Settings{QuietPort: true}),
			play:     flood},
	}
}

// overload is how many times more queries than answers a flood must have.
const overload = 10

func flood(s *stage) error {
	flooding, stop := context.WithCancel(s.ctx)
	defer stop()
	before, err := s.countQueries()
	if err != nil {
		return err
	}
	s.begin(time.Now(), impact{})
	s.allowFailures(time.Now()) // clients fail until the flood ends
	if err := s.Flood(flooding); err != nil {
		return err
	}
	if err := errors.Join(s.checkUnchanged(15*time.Second, nil), s.checkCalm()); err != nil {
		return err
	}
	tooSmall := s.checkOverload(before)
	if err := s.apply(northwayDead(s)); err != nil {
		return err
	}
	if err := s.Await(s.ctx, s.patience, "all name servers to leave northway", func() (reason string) {
		_, reason = s.serversChanged()
		return reason
	}); err != nil {
		return err
	}
	stop()
	if err := s.heal(); err != nil {
		return err
	}
	return errors.Join(tooSmall, s.waitRecovered(), s.waitConnected())
}

// checkCalm checks that no node considers anything failed.
func (s *stage) checkCalm() error {
	var errs []error
	for _, e := range s.Record.Events(func(e lab.Event) bool { return !e.Vote && e.At.After(s.faultTime) }) {
		errs = append(errs, fmt.Errorf("%s: the node in %s considers %s %s: %s", s.formatTime(e.At), e.Colo, cmp.Or(e.Upstream, e.Member, e.Uplink.String()), e.To, e.Reason))
	}
	return firstErrors(errs)
}

// queryCount has the queries that a node has received over UDP since its start, and those that it has answered.
type queryCount struct{ received, answered float64 }

func (s *stage) countQueries() (map[string]queryCount, error) {
	counts := map[string]queryCount{}
	for colo, n := range s.Nodes {
		m, err := n.Metrics(s.ctx)
		if err != nil {
			return nil, err
		}
		answered := m.Sum("leeward_dns_queries_total", `transport="udp"`)
		counts[colo] = queryCount{answered + m.Sum("leeward_dns_dropped_total", `reason="queue"`), answered}
	}
	return counts, nil
}

// checkOverload checks that every node has received many more queries than it could answer.
func (s *stage) checkOverload(before map[string]queryCount) error {
	after, err := s.countQueries()
	if err != nil {
		return err
	}
	var errs []error
	for _, colo := range s.World.Names() {
		received, answered := after[colo].received-before[colo].received, after[colo].answered-before[colo].answered
		s.note("%s: %.0f queries a second, %.0f answered", colo, received/time.Since(s.faultTime).Seconds(), answered/time.Since(s.faultTime).Seconds())
		if received < overload*answered {
			errs = append(errs, fmt.Errorf("the node in %s got only %.1f times the queries that it could answer", colo, received/answered))
		}
	}
	return errors.Join(errs...)
}
