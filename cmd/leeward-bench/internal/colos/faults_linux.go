package colos

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"leeward/internal/util"
)

// Fault is a kind of failure.
type Fault struct {
	Name string

	// Failover causes the fault in a whole cluster, returns the time until all nodes that are still reachable avoid
	// the failed servers, and ends the fault. The round chooses the victim.
	Failover func(c *Cluster, ctx context.Context, round int) (time.Duration, error)
}

// Faults returns all kinds of failures. A cluster can need over a minute to recover from the last one.
func Faults() []Fault {
	return []Fault{
		{"refusing server", (*Cluster).refuse},
		{"silent colo", (*Cluster).cutColo},
		{"silent upstream", (*Cluster).cutUpstream},
	}
}

func (c *Cluster) refuse(ctx context.Context, round int) (time.Duration, error) {
	victim := c.nodes[round%Nodes]
	if err := victim.web.Close(); err != nil {
		return 0, err
	}

	took, err := c.timeToAvoid(ctx, util.Map(victim.uplinks, uplink.webServer))
	return took, errors.Join(err, victim.startWeb())
}

func (c *Cluster) cutColo(ctx context.Context, round int) (time.Duration, error) {
	victim := c.nodes[(round+1)%Nodes] // not the one that has just refused
	return c.cut(ctx, addresses(victim.uplinks))
}

func (c *Cluster) cutUpstream(ctx context.Context, round int) (time.Duration, error) {
	victim := upstreams()[round%len(upstreams())]
	failed := []netip.Addr{victim.witness()}
	for _, n := range c.nodes {
		uplinks := util.Filter(n.uplinks, func(u uplink) bool { return u.upstream == victim })
		failed = append(failed, addresses(uplinks)...)
	}
	return c.cut(ctx, failed)
}

func (c *Cluster) cut(ctx context.Context, failed []netip.Addr) (time.Duration, error) {
	c.internet.Cut(failed...)
	defer c.internet.Cut()
	return c.timeToAvoid(ctx, failed)
}

func (c *Cluster) timeToAvoid(ctx context.Context, failed []netip.Addr) (time.Duration, error) {
	reachable := util.Filter(c.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.uplinks, func(u uplink) bool { return !slices.Contains(failed, u.nameServer()) })
	})

	began := time.Now()
	err := await(ctx, 20*time.Millisecond, func() error {
		for _, n := range reachable {
			if err := n.checkAvoids(failed); err != nil {
				return err
			}
		}
		return nil
	})
	return time.Since(began), err
}

// checkAvoids returns an error if the node gives a failed address to any visitor.
func (n *node) checkAvoids(failed []netip.Addr) error {
	for _, near := range layout() {
		addrs, err := n.answer(near)
		if err != nil {
			return err
		}
		for _, addr := range addrs {
			if slices.Contains(failed, addr) {
				return fmt.Errorf("%s still gives %s", n.name, addr)
			}
		}
	}
	return nil
}
