package colos

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"leeward/cmd/leeward-bench/internal/internet"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/internal/util"
)

// Usage is what all nodes together have used in some time.
type Usage struct {
	internet.Traffic
	CPU, Took time.Duration
}

// MeasureCalm measures the cluster while each node gets two queries a second. It returns an error unless the cluster
// was whole and calm, because a broken one may be cheaper.
func (c *Cluster) MeasureCalm(ctx context.Context, d time.Duration) (Usage, error) {
	pages, began := c.pages.Load(), time.Now()
	c.internet.TakeTraffic()
	before, err := c.cpu()
	if err != nil {
		return Usage{}, err
	}

	for i := 0; time.Since(began) < d; i++ {
		near := c.nodes[i%Nodes].colo
		if err := cmp.Or(c.checkAnswers(near), util.Sleep(ctx, 500*time.Millisecond)); err != nil {
			return Usage{}, err
		}
	}

	after, err := c.cpu()
	usage := Usage{c.internet.TakeTraffic(), after - before, time.Since(began)}
	if err := cmp.Or(err, c.checkStatus(ctx, func(s status) error { return s.calmSince(began) })); err != nil {
		return Usage{}, err
	}
	if c.pages.Load() != pages {
		return Usage{}, errors.New("a node sent a notification")
	}
	return usage, nil
}

func (c *Cluster) cpu() (sum time.Duration, err error) {
	for _, n := range c.nodes {
		used, err := n.server.CPU()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// AwaitWhole waits until all nodes see each other and all uplinks, and send all visitors to their nearest colo.
func (c *Cluster) AwaitWhole(ctx context.Context) error { return c.awaitStatus(ctx, status.whole) }

// AwaitCalm is like AwaitWhole, but also waits until no node reports a problem.
func (c *Cluster) AwaitCalm(ctx context.Context) error {
	return c.awaitStatus(ctx, func(s status) error { return s.calmSince(time.Now()) })
}

func (c *Cluster) awaitStatus(ctx context.Context, check func(status) error) error {
	return await(ctx, 500*time.Millisecond, func() error {
		for _, n := range c.nodes {
			if err := c.checkAnswers(n.colo); err != nil {
				return err
			}
		}
		return c.checkStatus(ctx, check)
	})
}

// checkAnswers returns an error unless all nodes give the visitors of a colo exactly its web servers.
func (c *Cluster) checkAnswers(near colo) error {
	for _, n := range c.nodes {
		addrs, err := n.answer(near)
		if err != nil {
			return err
		}

		given := util.Count(near.uplinks, func(u uplink) bool { return slices.Contains(addrs, u.webServer()) })
		if given != len(addrs) || given != len(near.uplinks) {
			return fmt.Errorf("%s sends the visitors of %s to %v", n.name, near.name, addrs)
		}
	}
	return nil
}

func (c *Cluster) checkStatus(ctx context.Context, check func(status) error) error {
	for _, n := range c.nodes {
		var s status
		body, err := peer.Get(ctx, filepath.Join(n.dir, "admin.sock"), "/v1/status")
		if err == nil {
			err = json.Unmarshal(body, &s)
		}
		if err == nil {
			err = check(s)
		}
		if err != nil {
			return fmt.Errorf("status of %s: %w", n.name, err)
		}
	}
	return nil
}

// status is a part of the response to GET /v1/status.
type status struct {
	Problems []string
	Members  []struct{ Name, State string }
	Colos    []struct {
		Name    string
		Uplinks []struct {
			Verdict string
			Since   time.Time
			Stale   bool
		}
	}
}

// whole returns an error unless all nodes are alive, and fresh votes say that all uplinks are up.
func (s status) whole() error {
	if len(s.Members) != Nodes || len(s.Colos) != Nodes {
		return fmt.Errorf("%d nodes and %d colos, want %d of each", len(s.Members), len(s.Colos), Nodes)
	}
	for _, m := range s.Members {
		if m.State != "alive" {
			return fmt.Errorf("%s is %s", m.Name, m.State)
		}
	}

	for _, c := range s.Colos {
		for _, u := range c.Uplinks {
			if u.Verdict != "up" {
				return fmt.Errorf("an uplink of %s is %s", c.Name, u.Verdict)
			}
			if u.Stale {
				return fmt.Errorf("an uplink of %s has no fresh vote", c.Name)
			}
		}
	}
	return nil
}

// calmSince is like whole, but also returns an error for a problem, and for a verdict that has changed since then.
func (s status) calmSince(began time.Time) error {
	if len(s.Problems) > 0 {
		return errors.New(s.Problems[0])
	}
	for _, c := range s.Colos {
		for _, u := range c.Uplinks {
			if u.Since.After(began) {
				return fmt.Errorf("the verdict on an uplink of %s has changed", c.Name)
			}
		}
	}
	return s.whole()
}
