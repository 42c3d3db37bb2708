//go:build linux

package scenario

import (
	"errors"
	"fmt"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// blindness returns faults that affect probes and gossip, but not clients.
func blindness() []Scenario {
	return []Scenario{
		{Name: "observer", Smoke: true,
			About: "probes from iad are lost, its gossip arrives: its votes remove no colo",
			play: func(s *stage) error {
				return s.playHarmless(impact{fault: plan.CutProbes(s.World.Of("iad")...)}, 8*time.Second,
					func() error { return s.sawFailures("iad") })
			}},
		{Name: "peering",
			About: "northway and transpac cannot reach each other, so half of the nodes do not see the other half: no colo is removed",
			play: func(s *stage) error {
				return s.playHarmless(impact{fault: plan.Partition("northway", "transpac")}, 12*time.Second,
					func() error { return errors.Join(s.sawFailures("lhr"), s.sawFailures("sin")) })
			}},
		{Name: "gossip-split",
			About: "ams, lhr and iad cannot gossip with the others, everything else works: no colo is removed, and gossip recovers by itself",
			play: func(s *stage) error {
				if err := s.playHarmless(impact{fault: s.World.SplitGossip("ams", "lhr", "iad")}, 20*time.Second, s.checkSplit); err != nil {
					return err
				}
				return s.waitConnected()
			}},
		{Name: "gossip-split-upstream",
			About: "eastlink fails while ams, lhr and iad cannot gossip with the others: each side notices it by itself",
			play:  splitAndDie},
		{Name: "isolated", Smoke: true,
			About: "the node in lhr is cut off, its web server works: no colo is removed, and inside lhr it answers with lhr",
			play:  isolateNode},
		{Name: "all-isolated",
			About: "for half a minute no colo reaches another, while clients reach all of them: afterwards no colo or upstream counts as failed",
			play:  allIsolated},
	}
}

// playHarmless applies a fault for some time. Meanwhile no client may move. Then it calls look(), unless that is nil.
func (s *stage) playHarmless(h impact, d time.Duration, look func() error) error {
	if err := s.apply(h); err != nil {
		return err
	}
	err := s.checkUnchanged(d, nil)
	if look != nil {
		err = errors.Join(err, look())
	}
	if err != nil {
		return err
	}
	return s.healAndRecover()
}

// waitConnected waits until all nodes consider each other alive.
func (s *stage) waitConnected() error {
	return s.Await(s.ctx, patience, "all nodes to hear each other", func() string {
		for colo, n := range s.Nodes {
			status, err := n.Status(s.ctx)
			if err != nil {
				return err.Error()
			}
			if alive := status.Alive(); alive != len(s.Nodes) {
				return fmt.Sprintf("the node in %s considers %d of %d alive", colo, alive, len(s.Nodes))
			}
		}
		return ""
	})
}

// checkSplit checks that gossip is split: no node may hear all others.
func (s *stage) checkSplit() error {
	for colo, n := range s.Nodes {
		status, err := n.Status(s.ctx)
		if err != nil {
			return err
		}
		if status.Alive() == len(s.Nodes) {
			return fmt.Errorf("the node in %s considers all others alive, but should not hear half of them", colo)
		}
	}
	return nil
}

// splitAndDie splits gossip, and then breaks an upstream.
func splitAndDie(s *stage) error {
	split := s.World.SplitGossip("ams", "lhr", "iad")
	if err := s.apply(impact{fault: split}); err != nil {
		return err
	}
	if err := s.checkUnchanged(5*time.Second, nil); err != nil {
		return err
	}
	if err := s.predictAndApply(cutOff(plan.Join(split, plan.Blackhole("eastlink")), s.World.Through("eastlink"))); err != nil {
		return err
	}
	if err := steps(s.leave, s.heal); err != nil {
		return err
	}
	return errors.Join(s.waitRecovered(), s.waitConnected())
}

// isolateNode cuts a node off from everything but its own colo.
func isolateNode(s *stage) error {
	uplinks := s.World.Of("lhr")
	return s.playHarmless(impact{fault: plan.Isolate(uplinks...), cut: uplinks, untrusted: []string{"lhr"}}, 8*time.Second, func() error {
		errs := []error{s.sawFailures("lhr")}
		for _, near := range s.World.Names() {
			got, err := s.Ask(s.ctx, "lhr", s.World.Server(uplinks[0]), s.World.ClientPrefix(near))
			if own := plan.AnswerOf(s.World.Web(uplinks[0])); err == nil && got != own {
				err = fmt.Errorf("the name server in lhr, which only lhr can reach, answers clients near %s with %q, want %q", near, got, own)
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// allIsolated cuts all colos off from each other. Verdicts are checked only after the nodes hear each other again.
func allIsolated(s *stage) error {
	if err := s.apply(impact{fault: s.World.PartitionColos(), untrusted: s.World.Names()}); err != nil {
		return err
	}
	if err := s.sleep(30 * time.Second); err != nil {
		return err
	}
	if err := errors.Join(s.sawFailures("ams"), s.sawFailures("sin"), s.heal()); err != nil {
		return err
	}
	if err := errors.Join(s.waitRecovered(), s.waitConnected()); err != nil {
		return err
	}
	var errs []error
	for _, e := range s.Record.Events(func(e lab.Event) bool {
		return !e.Vote && e.At.After(s.faultTime) && (e.To == "down" || e.To == "failing")
	}) {
		errs = append(errs, fmt.Errorf("%s after the colos reached each other again, the node in %s considered %s%s %s: %s",
			e.At.Sub(s.faultTime).Round(time.Millisecond), e.Colo, e.Uplink, e.Upstream, e.To, e.Reason))
	}
	return firstErrors(errs)
}
