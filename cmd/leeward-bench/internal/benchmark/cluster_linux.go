package benchmark

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-bench/internal/colos"
	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// inClusters is a benchmark in which Leeward and the release each have a cluster of six colos, at the same time.
type inClusters struct {
	quickReturn bool
	measure     func(b *Bench, ctx context.Context, cluster *colos.Cluster) ([]sample, error)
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
	database, err := b.database(1000) // with the built-in map, so many nodes take long to start
	if err != nil {
		return r, err
	}

	dir := b.newDir("colos")
	contenders := b.own(workload.Workload{})
	var starting sync.WaitGroup
	starting.Add(len(contenders))
	err = util.InParallel(contenders, func(c *contender) error {
		started := sync.OnceFunc(starting.Done)
		defer started()

		opts := colos.Options{
			Program:     c.program,
			Dir:         dir + "-" + c.label,
			Database:    database,
			QuickReturn: k.quickReturn,
		}
		return colos.With(ctx, opts, func(cluster *colos.Cluster) (err error) {
			started()
			starting.Wait() // so that a slow phase of the host affects all clusters
			if c.samples, err = k.measure(b, ctx, cluster); err != nil {
				c.problem = err.Error()
			}
			return ctx.Err()
		})
	})
	if err != nil {
		return r, err
	}

	r = k.compare(contenders)
	r.addProblems(contenders)
	return r, nil
}

// measureCalm returns what the average node has used in each round.
func (b *Bench) measureCalm(ctx context.Context, cluster *colos.Cluster) (samples []sample, err error) {
	if err := cluster.AwaitCalm(ctx); err != nil {
		return nil, fmt.Errorf("the cluster does not become calm: %w", err)
	}
	if err := util.Sleep(ctx, b.afterStart()); err != nil {
		return nil, err
	}

	for range b.Rounds {
		u, err := cluster.MeasureCalm(ctx, b.Duration)
		if err != nil {
			return nil, fmt.Errorf("the cluster was not calm: %w", err)
		}
		samples = append(samples, sample{Tally: load.Tally{Took: u.Took}, cpu: u.CPU / colos.Nodes, traffic: u.Traffic})
	}
	return samples, nil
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

// measureFailovers returns a sample for each round, with the time of each fault.
func (b *Bench) measureFailovers(ctx context.Context, cluster *colos.Cluster) ([]sample, error) {
	samples := make([]sample, b.Rounds)
	for _, fault := range colos.Faults() {
		for round := range samples {
			if err := cluster.AwaitWhole(ctx); err != nil {
				return nil, fmt.Errorf("the cluster is not whole: %w", err)
			}
			// A recovery ends with a probe. The fault must begin at any time between two probes.
			if err := util.Sleep(ctx, b.Duration+rand.N(time.Second)); err != nil {
				return nil, err
			}

			took, err := fault.Failover(cluster, ctx, round)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", fault.Name, err)
			}
			samples[round].failovers = append(samples[round].failovers, took)
		}
	}
	return samples, nil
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
