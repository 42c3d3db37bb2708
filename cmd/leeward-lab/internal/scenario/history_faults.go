//go:build linux

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"leeward/cmd/leeward-lab/internal/history"
	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// historyFault breaks something, and repairs it. It gets the nodes, with the leader first.
type historyFault struct {
	name string
	play func(*chronicle, []*lab.Node) error
}

// usualFaults returns the faults of the short scenario.
func usualFaults() []historyFault {
	return []historyFault{
		{"kill of all", (*chronicle).killAll},
		{"pause", (*chronicle).pause},
		{"one-way split", (*chronicle).splitOneWay},
		{"one-way connections", (*chronicle).refuseConnections},
		{"wiped disk", (*chronicle).wipeOne},
		{"upgrades", (*chronicle).upgrade},
		{"cuts and stops", (*chronicle).cutLeaders},
	}
}

// allFaults also has the losses from which operators recover as docs/running/backup.md says.
func allFaults() []historyFault {
	return append(usualFaults(), []historyFault{
		{"kill", (*chronicle).killOne},
		{"loss of one log", (*chronicle).loseLog},
		{"loss of all logs", (*chronicle).loseLogs},
		{"loss of most nodes", (*chronicle).loseMajority},
	}...)
}

// steps calls functions in order, until one fails.
func steps(list ...func() error) error {
	for _, step := range list {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// roles returns the nodes, with the leader first.
func (c *chronicle) roles() (nodes []*lab.Node, err error) {
	for _, colo := range c.World.Names() {
		nodes = append(nodes, c.Lab.Nodes[colo])
	}
	err = c.await("a leader", func() string {
		for i, n := range nodes {
			if v, err := n.Voting(c.ctx); err == nil && v.Leader == n.Name {
				nodes[0], nodes[i] = nodes[i], nodes[0]
				return ""
			}
		}
		return "no node says that it leads"
	})
	return nodes, err
}

// victim returns the leader half of the time, and otherwise another node.
func (c *chronicle) victim(nodes []*lab.Node) *lab.Node { return nodes[max(0, c.random.IntN(4)-1)] }

// kill returns a step that kills nodes at the same time.
func (c *chronicle) kill(nodes ...*lab.Node) func() error {
	for _, n := range nodes {
		c.down = append(c.down, n.Colo)
	}
	return func() error {
		return c.everyNode(func(n *lab.Node) error {
			if slices.Contains(nodes, n) {
				return errors.Join(n.Kill(), n.ForgetCrashes())
			}
			return nil
		})
	}
}

// stop returns a step that sends a node SIGTERM, and waits for its end.
func (c *chronicle) stop(n *lab.Node) func() error {
	c.down = append(c.down, n.Colo)
	return func() error { return steps(n.Terminate, c.processes(n, 0, "to end after SIGTERM"), n.Kill) }
}

// processes returns a step that waits until a node has this number of processes.
func (c *chronicle) processes(n *lab.Node, want int, what string) func() error {
	return func() error {
		return c.await(n.Colo+" "+what, func() string {
			got := n.Processes()
			return unless(got == want, fmt.Sprintf("it has %d processes", got))
		})
	}
}

// start returns a step that starts nodes, and waits until they answer.
func (c *chronicle) start(nodes ...*lab.Node) func() error {
	return func() error {
		since := time.Now()
		var colos []string
		for _, n := range nodes {
			if err := n.Start(); err != nil {
				return err
			}
			colos = append(colos, n.Colo)
		}
		return c.awaitEach(colos, "to answer", func(colo string) (missing string) {
			c.locked(func() { missing = unless(c.answered[colo].After(since), "it does not") })
			return missing
		})
	}
}

// network returns a step that replaces the fault of the network.
func (c *chronicle) network(f plan.Fault) func() error {
	return func() error {
		_, err := c.Change(f)
		return err
	}
}

// goOn waits until a new update is acknowledged: of three nodes, one may fail.
func (c *chronicle) goOn() error {
	since := time.Now()
	return c.await("the other nodes to take updates", func() (missing string) {
		isNew := func(node string) bool { return c.acknowledged[node].After(since) }
		c.locked(func() { missing = unless(slices.ContainsFunc(c.World.Names(), isNew), "none is acknowledged") })
		return missing
	})
}

func (c *chronicle) killOne(nodes []*lab.Node) error {
	n := c.victim(nodes)
	return steps(c.kill(n), c.goOn, c.start(n))
}

// killAll kills all nodes during updates. One starts alone, so it has only its own disk, and no majority.
func (c *chronicle) killAll(nodes []*lab.Node) error {
	c.random.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
	return steps(c.kill(nodes...), c.start(nodes[0]), func() error { return c.checkAlone(nodes[0]) }, c.start(nodes[1:]...))
}

// checkAlone checks a node without a majority: it must name the missing nodes, and make no update.
func (c *chronicle) checkAlone(n *lab.Node) error {
	client := c.Updater(n.Colo, "tcp4")
	defer client.Close()
	u := history.Update{Node: n.Colo, Doomed: "no other node runs"}

	// An update without an answer may still wait when the other nodes return.
	err := c.await(n.Colo+" to answer an update without a majority", func() string {
		u.From = time.Now()
		rcode, err := client.Update(c.ctx, doomedUpdate())
		u.To, u.Result = time.Now(), resultOf(rcode, err)
		c.addUpdate(u)
		return unless(err == nil, fmt.Sprint(err))
	})
	if err != nil {
		return err
	}

	return c.await(n.Colo+" to name the missing nodes", func() string {
		v, err := n.Voting(c.ctx)
		missing := 0
		for _, voter := range v.Voters {
			if voter.Name != n.Name && voter.Problem != "" {
				missing++
			}
		}
		return unless(!v.Majority && missing == len(c.World.Colos)-1, fmt.Sprintf("%+v, %v", v, err))
	})
}

func (c *chronicle) pause(nodes []*lab.Node) error {
	n := c.victim(nodes)
	c.down = append(c.down, n.Colo)
	return steps(n.Pause, c.goOn, n.Resume)
}

// split applies a fault to the uplinks of a node, for a second at least.
func (c *chronicle) split(n *lab.Node, fault func(...plan.Uplink) plan.Fault) error {
	return steps(c.network(fault(c.World.Of(n.Colo)...)), c.sleeps(time.Second), c.goOn, c.breaks(nil))
}

func (c *chronicle) splitOneWay(nodes []*lab.Node) error {
	n := c.victim(nodes)
	if c.random.IntN(2) == 0 {
		return c.split(n, plan.CutInto)
	}
	return c.split(n, plan.CutOutOf)
}

// refuseConnections lets a node reach the leader, but not the leader that node. So its updates succeed, and it does not
// get them.
func (c *chronicle) refuseConnections(nodes []*lab.Node) error {
	return c.split(nodes[1+c.random.IntN(2)], plan.CutStreamsInto)
}

// upgrade upgrades the leader, and another node.
func (c *chronicle) upgrade(nodes []*lab.Node) error {
	for _, n := range []*lab.Node{nodes[0], nodes[1+c.random.IntN(2)]} {
		replace := func() error { return c.replace(n) }
		if err := steps(replace, c.processes(n, 1, "to end its replaced process"), c.settle); err != nil {
			return err
		}
	}
	return nil
}

// handoverTime is how long a process waits for each message of the next. On a very busy host, that may be too short.
const handoverTime = 10 * time.Second

// replace runs leeward upgrade. It tries again if the host was too busy.
func (c *chronicle) replace(n *lab.Node) (failed error) {
	err := c.await(n.Colo+" to upgrade", func() string {
		began := time.Now()
		_, failed = n.Command("upgrade")
		took, _ := c.since(began) // await reports the error
		return unless(failed == nil || time.Since(began) < handoverTime || took > handoverTime/2, fmt.Sprint(failed))
	})
	return cmp.Or(err, failed)
}

// cutLeaders cuts the leader off until there is another, and then that one. Both must still end on SIGTERM.
func (c *chronicle) cutLeaders(nodes []*lab.Node) error {
	if err := c.split(nodes[0], plan.CutGossip); err != nil {
		return err
	}
	stopFirst := c.stop(nodes[0])

	next, err := c.roles()
	if err != nil {
		return err
	}
	if err := c.split(next[0], plan.CutGossip); err != nil {
		return err
	}
	return steps(stopFirst, c.start(nodes[0]), c.stop(next[0]), c.start(next[0]))
}

// wipe returns a step that removes the state of a node.
func (c *chronicle) wipe(n *lab.Node) func() error {
	return func() error {
		c.locked(func() { c.Wipes = append(c.Wipes, history.Wipe{Node: n.Colo, At: time.Now()}) })
		return n.RemoveState("")
	}
}

// wipeOne starts a node with an empty disk, while it is cut off.
func (c *chronicle) wipeOne(nodes []*lab.Node) error {
	n := c.victim(nodes)
	cut := c.network(plan.CutGossip(c.World.Of(n.Colo)...))
	check := func() error { return c.checkUnready(n) }
	return steps(c.kill(n), c.wipe(n), cut, c.start(n), check, c.breaks(nil), c.awaitVotes)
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

func (c *chronicle) loseLog(nodes []*lab.Node) error {
	n := c.victim(nodes)
	return steps(c.stop(n), func() error { return removeLog(n) }, c.start(n), c.awaitVotes)
}

func removeLog(n *lab.Node) error { return n.RemoveState("dynamic/log") }

// afterLoss kills all nodes when they have the same records, and calls restart before the next update.
func (c *chronicle) afterLoss(nodes []*lab.Node, restart func() error) error {
	c.random.Shuffle(len(nodes), func(i, k int) { nodes[i], nodes[k] = nodes[k], nodes[i] })
	lose := func() error {
		agree := func() error { return c.agree(c.World.Names()) }
		return steps(agree, c.kill(nodes...), restart)
	}
	return steps(func() error { return c.withoutUpdates(lose) }, c.awaitVotes)
}

func (c *chronicle) loseLogs(nodes []*lab.Node) error {
	return c.afterLoss(nodes, func() error {
		return steps(func() error { return c.everyNode(removeLog) }, c.start(nodes...))
	})
}

func (c *chronicle) loseMajority(nodes []*lab.Node) error {
	return c.afterLoss(nodes, func() error {
		mark := func() error { return nodes[0].TouchState("dynamic/recover") }
		return steps(c.wipe(nodes[1]), c.wipe(nodes[2]), mark, c.start(nodes[0]), c.start(nodes[1:]...))
	})
}
