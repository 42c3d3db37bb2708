//go:build linux

package scenario

import (
	"errors"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/internal/util"
)

// nodes returns failures of nodes, and commands of operators.
func nodes() []Scenario {
	return []Scenario{
		{Name: "starved",
			About: "for a minute, four of six nodes run 1 ms at a time and are stopped for 600 ms in between: no client moves, and no colo counts as down",
			play:  starveNodes},
		{Name: "drain", Smoke: true,
			About: "an operator drains iad by mistake on the node in sin, and undrains it on the node in lhr",
			play:  outage(iadDrained, "operator", "colo:iad")},
		{Name: "hour", Alone: true,
			About:    "for an hour, every link loses 5 % of packets and every minute a node is stopped for 10 s: no colo is removed",
			interval: time.Second,
			play:     hour},
	}
}

// pauseTime is how long a node is stopped.
const pauseTime = 10 * time.Second

// staysCalm calls do(), which disturbs some nodes. No client may move for some time, and all nodes must recover.
func (s *stage) staysCalm(d time.Duration, do func() error) error {
	s.begin(time.Now(), impact{})
	err := s.checkUnchanged(d, do)
	s.healNow()
	return errors.Join(err, s.waitRecovered(), s.waitConnected())
}

// starveNodes gives some nodes hardly any processor time, like an overloaded host.
func starveNodes(s *stage) error {
	return s.staysCalm(time.Minute, func() error {
		colos := []string{"ams", "lhr", "iad", "sin"}
		return util.InParallel(colos, func(colo string) error { return s.starve(s.Nodes[colo], time.Minute) })
	})
}

// starve repeatedly suspends a node for longer than the timeout of a check. In between, the node does not run long enough to finish a
// probe.
func (s *stage) starve(n *lab.Node, d time.Duration) error {
	for until := time.Now().Add(d); time.Now().Before(until); {
		if err := errors.Join(n.Pause(), s.sleep(600*time.Millisecond), n.Resume(), s.sleep(time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// iadDrained drains iad on one node, and ends the drain on another.
func iadDrained(s *stage) impact {
	return impact{
		dead:    s.World.Of("iad"),
		drained: true,
		do:      s.commandAt("sin", "drain", "colo:iad", "--reason", "by mistake"),
		undo:    s.commandAt("lhr", "undrain", "colo:iad"),
	}
}

// hour combines packet loss and stopped nodes, without an outage.
func hour(s *stage) error {
	s.randomLoss = true
	if err := s.apply(impact{fault: s.World.LoseEverywhere(5), atRisk: s.World.Uplinks()}); err != nil {
		return err
	}
	from := time.Now()
	names := s.World.Names()
	for minute := 0; time.Since(from) < s.opts.For; minute++ {
		next := from.Add(time.Duration(minute+1) * time.Minute)
		n := s.Nodes[names[minute%len(names)]]
		if err := steps(s.sleeps(20*time.Second), n.Pause); err != nil {
			return err
		}
		if err := errors.Join(s.sleep(pauseTime), n.Resume(), s.sleep(time.Until(next))); err != nil {
			return err
		}
	}
	down := s.Record.Events(func(e lab.Event) bool { return e.Vote && e.To == "down" })
	atRisk := s.Record.Events(func(e lab.Event) bool { return !e.Vote && e.To == "at-risk" })
	s.note("%s: %d votes changed to down, %d verdicts to at risk", time.Since(from).Round(time.Second), len(down), len(atRisk))
	return steps(s.heal, s.waitRecovered)
}
