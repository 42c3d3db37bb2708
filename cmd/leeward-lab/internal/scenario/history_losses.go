//go:build linux

package scenario

import (
	"fmt"
	"time"

	"leeward/cmd/leeward-lab/internal/history"
	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// wipe returns a step that removes the state of a node.
func (c *chronicle) wipe(n *lab.Node) func() error {
	return func() error {
		c.locked(func() { c.Wipes = append(c.Wipes, history.Wipe{Node: n.Colo, At: time.Now()}) })
		return n.RemoveState("")
	}
}

// wipeOne starts a node with an empty disk, while it is cut off.
func (c *chronicle) wipeOne() error {
	n, err := c.victim()
	if err != nil {
		return err
	}
	cut := c.network(plan.CutGossip(c.World.Of(n.Colo)...))
	return steps(c.kill(n), c.wipe(n), cut, c.start(n), func() error { return c.checkUnready(n) }, c.repair, c.awaitVotes)
}

// checkUnready checks a node without records. If it is ready, the run goes on, to show what it answers.
func (c *chronicle) checkUnready(n *lab.Node) error {
	return c.await(n.Colo+" to say whether it is ready", func() string {
		ready, err := n.Ready(c.ctx)
		if ready {
			now := time.Now().Format(clockTime)
			c.lateErrors = append(c.lateErrors, fmt.Errorf("%s: %s is ready without records", now, n.Colo))
		}
		return unless(err == nil, fmt.Sprint(err))
	})
}

// awaitVotes waits until no node reports a problem with a voting node. A node that has lost its log takes updates
// before it votes again, and until then no other may fail.
func (c *chronicle) awaitVotes() error {
	return c.awaitEach(c.World.Names(), "to report no problem", func(node string) string {
		v, err := c.Lab.Nodes[node].Voting(c.ctx)
		for _, voter := range v.Voters {
			if voter.Problem != "" {
				return voter.Name + ": " + voter.Problem
			}
		}
		return unless(v.Majority, fmt.Sprintf("no majority (error: %v)", err))
	})
}

func (c *chronicle) loseLog() error {
	n, err := c.victim()
	if err != nil {
		return err
	}
	return steps(c.stop(n), func() error { return removeLog(n) }, c.start(n), c.awaitVotes)
}

func removeLog(n *lab.Node) error { return n.RemoveState("dynamic/log") }

// afterLoss kills all nodes when they have the same records, and calls restart before the next update.
func (c *chronicle) afterLoss(restart func(nodes []*lab.Node) error) error {
	nodes, err := c.roles()
	if err != nil {
		return err
	}
	c.random.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
	lose := func() error {
		agree := func() error { return c.agree(c.World.Names()) }
		return steps(agree, c.kill(nodes...), func() error { return restart(nodes) })
	}
	return steps(func() error { return c.withoutUpdates(lose) }, c.awaitVotes)
}

func (c *chronicle) loseLogs() error {
	return c.afterLoss(func(nodes []*lab.Node) error {
		return steps(func() error { return c.everyNode(removeLog) }, c.start(nodes...))
	})
}

func (c *chronicle) loseMajority() error {
	return c.afterLoss(func(nodes []*lab.Node) error {
		mark := func() error { return nodes[0].TouchState("dynamic/recover") }
		return steps(c.wipe(nodes[1]), c.wipe(nodes[2]), mark, c.start(nodes[0]), c.start(nodes[1:]...))
	})
}
