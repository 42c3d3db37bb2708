//go:build linux

package scenario

import (
	"errors"
	"fmt"
	"time"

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
		{Name: "isolated", Smoke: true,
			About: "the node in lhr is cut off, its web server works: no colo is removed, and inside lhr it answers with lhr",
			play:  isolateNode},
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
	return s.healAndRecover(h)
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
