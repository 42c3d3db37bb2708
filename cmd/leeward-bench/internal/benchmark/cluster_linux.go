package benchmark

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-bench/internal/colos"
	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// inClusters is a benchmark in which Leeward and the release each have a cluster of six colos, at the same time.
// Each round has new clusters, because nodes remember earlier faults.
type inClusters struct {
	quickReturn bool
	measure     func(b *Bench, ctx context.Context, cluster *colos.Cluster, round int) (sample, error)
	compare     func(contenders []*contender) Result
}

func (k inClusters) run(ctx context.Context, b *Bench) (r Result, err error) {
	if err := netns.Permitted(); err != nil {
		r.Notes = []string{fmt.Sprintf("Not measured, because this needs root: %v.", err)}
		return r, nil
	}
	if _, err := netns.RemoveDead(); err != nil {
		return r, err
	}

	contenders := b.own(workload.Workload{})
	for round := 0; round < b.Rounds && len(problems(contenders)) == 0; round++ {
		b.logf("  round %d of %d", round+1, b.Rounds)
		if err := k.runRound(ctx, b, contenders, round); err != nil {
			return r, err
		}
	}

	r = k.compare(contenders)
	r.addProblems(contenders)
	return r, nil
}

func (k inClusters) runRound(ctx context.Context, b *Bench, contenders []*contender, round int) error {
	dir := b.newDir("colos")

	var calm atomic.Int32
	var starting sync.WaitGroup
	starting.Add(len(contenders))
	return util.InParallel(contenders, func(c *contender) error {
		started := sync.OnceFunc(starting.Done)
		defer started()

		opts := colos.Options{Program: c.program, Dir: dir + "-" + c.label, QuickReturn: k.quickReturn}
		return colos.With(ctx, opts, func(cluster *colos.Cluster) error {
			if err := cluster.AwaitCalm(ctx); err != nil {
				c.problem = "the cluster does not become calm: " + err.Error()
				return ctx.Err()
			}

			calm.Add(1)
			started()
			starting.Wait() // so that a slow phase of the host affects all clusters
			if int(calm.Load()) < len(contenders) {
				return ctx.Err()
			}

			s, err := k.measure(b, ctx, cluster, round)
			if err != nil {
				c.problem = err.Error()
			}
			c.samples = append(c.samples, s)
			return ctx.Err()
		})
	})
}

// measureCalm returns the processor time of the average node, and the traffic of all.
func (b *Bench) measureCalm(ctx context.Context, cluster *colos.Cluster, _ int) (sample, error) {
	if err := util.Sleep(ctx, b.afterStart()); err != nil {
		return sample{}, err
	}

	u, err := cluster.MeasureCalm(ctx, b.Duration)
	if err != nil {
		return sample{}, fmt.Errorf("the cluster was not calm: %w", err)
	}
	return sample{Tally: load.Tally{Took: u.Took}, cpu: u.CPU / colos.Nodes, traffic: u.Traffic}, nil
}

// dailyMB converts the octets of a cluster to what one node sends and receives in a day. Each packet has two ends.
func (s sample) dailyMB(octets int) float64 {
	return 2 * float64(octets) / colos.Nodes / 1e6 * 24 / s.Took.Hours()
}

func compareCalm(contenders []*contender) (r Result) {
	udp := func(s sample) float64 { return s.dailyMB(s.traffic.GossipUDP) }
	tcp := func(s sample) float64 { return s.dailyMB(s.traffic.GossipTCP) }
	other := func(s sample) float64 { return s.dailyMB(s.traffic.Other) }
	gossip := func(s sample) float64 { return udp(s) + tcp(s) }

	r.Table.Heading = []string{"server", "% of a core", "leeward ÷ server", "gossip MB/day", "leeward ÷ server",
		"over UDP", "over TCP", "probes MB/day"}
	for _, c := range contenders {
		r.Table.Add(c.label,
			figure.Of(c.values(busyPercent)).Text(2), r.addRatio("time", contenders[0], c, busyPercent),
			figure.Of(c.values(gossip)).Text(0), r.addRatio("gossip", contenders[0], c, gossip),
			c.median("%.0f", udp), c.median("%.0f", tcp), c.median("%.0f", other))
	}
	r.Notes = []string{"The figures are for the average node. Traffic is what it sends and receives, with IP headers."}
	return r
}

// measureFailovers causes one fault after the other.
func (b *Bench) measureFailovers(ctx context.Context, cluster *colos.Cluster, round int) (s sample, err error) {
	for _, fault := range colos.Faults() {
		if err := cluster.AwaitWhole(ctx); err != nil {
			return s, fmt.Errorf("the cluster does not recover: %w", err)
		}
		// A recovery ends with a probe. The fault must begin at any time between two probes.
		if err := util.Sleep(ctx, b.Duration+rand.N(time.Second)); err != nil {
			return s, err
		}

		took, err := fault.Failover(cluster, ctx, round)
		if err != nil {
			return s, fmt.Errorf("%s: %w", fault.Name, err)
		}
		s.failovers = append(s.failovers, took)
	}
	return s, nil
}

func compareFailovers(contenders []*contender) (r Result) {
	r.Table.Heading = []string{"fault, server", "seconds", "leeward ÷ server"}
	for i, fault := range colos.Faults() {
		seconds := func(s sample) float64 { return s.failovers[i].Seconds() }
		for _, c := range contenders {
			r.Table.Add(fault.Name+", "+c.label, figure.Of(c.values(seconds)).Text(2),
				r.addRatio(fault.Name, contenders[0], c, seconds))
		}
	}
	return r
}
