//go:build linux

package scenario

import "leeward/cmd/leeward-lab/internal/lab"

// disasters are the losses from which operators recover as docs/dynamic.md says.
func disasters() []historyFault {
	return []historyFault{
		{"loss of one log", (*chronicle).loseLog},
		{"loss of all logs", (*chronicle).loseLogs},
		{"loss of most nodes", (*chronicle).loseMajority},
	}
}

func (c *chronicle) loseLog() error {
	n, err := c.victim()
	if err != nil {
		return err
	}
	return steps(c.stop(n), func() error { return removeLog(n) }, c.start(n))
}

func removeLog(n *lab.Node) error { return n.RemoveState("dynamic/log") }

// afterLoss kills all nodes when they have the same records, and calls restart before the next update.
func (c *chronicle) afterLoss(restart func(nodes []*lab.Node) error) error {
	nodes, err := c.roles()
	if err != nil {
		return err
	}
	c.random.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
	return c.withoutUpdates(func() error {
		return steps(func() error { return c.agree(c.World.Names()) }, c.kill(nodes...), func() error { return restart(nodes) })
	})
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
