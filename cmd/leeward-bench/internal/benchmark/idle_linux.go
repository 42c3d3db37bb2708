package benchmark

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// idle measures servers that have nothing to do. They run at the same time, each with all processors.
func idle(ctx context.Context, b *Bench) (r Result, err error) {
	w, err := workload.Static(b.newDir("zones"), 10)
	if err != nil {
		return r, err
	}

	contenders := b.ownAndRivals(w, gdnsd)
	defer b.stop(contenders)
	for _, c := range contenders {
		server, err := peer.Start(b.withState(c.program, w.Site.Zones), w.Site, peer.Place{Dir: b.newDir(c.label)})
		if err != nil {
			return r, err
		}
		c.server = server
	}
	if err := util.InParallel(contenders, func(c *contender) error { return b.measureIdle(ctx, c) }); err != nil {
		return r, err
	}

	wakeups := func(s sample) float64 { return float64(s.wakeups) / s.Took.Seconds() }
	r.Table.Heading = []string{"server", "wake-ups/s", "leeward ÷ server", "% of a core", "leeward ÷ server"}
	for _, c := range contenders {
		r.Table.Add(c.label,
			figure.Of(c.values(wakeups)).Text(1), r.addRatio("wake-ups", contenders[0], c, wakeups),
			figure.Of(c.values(busyPercent)).Text(3), r.addRatio("time", contenders[0], c, busyPercent))
	}
	return r, nil
}

// afterStart returns how long a server may finish the work of its start, before it counts as idle.
func (b *Bench) afterStart() time.Duration { return min(b.Duration, 15*time.Second) }

// measureIdle measures all rounds of a server, which must answer before and after them.
func (b *Bench) measureIdle(ctx context.Context, c *contender) error {
	if _, err := c.server.Ready(ctx, patience, c.workload.Ready...); err != nil {
		return err
	}
	if err := util.Sleep(ctx, b.afterStart()); err != nil {
		return err
	}

	for range b.Rounds {
		s, err := idleRound(ctx, c.server, b.Duration)
		if err != nil {
			return fmt.Errorf("%s: %w", c.label, err)
		}
		c.samples = append(c.samples, s)
	}

	_, err := c.server.Ready(ctx, patience, c.workload.Ready...)
	return err
}

func idleRound(ctx context.Context, server *peer.Server, d time.Duration) (s sample, err error) {
	began := time.Now()
	cpuBefore, err1 := server.CPU()
	before, err2 := server.Wakeups()
	if err := cmp.Or(err1, err2); err != nil {
		return s, err
	}

	for ; s.Took < d; s.Took = time.Since(began) {
		if err := util.Sleep(ctx, 100*time.Millisecond); err != nil {
			return s, err
		}
		now, err := server.Wakeups()
		if err != nil {
			return s, err
		}
		s.wakeups += now.Since(before)
		before = now
	}

	cpuAfter, err := server.CPU()
	s.cpu = cpuAfter - cpuBefore
	return s, err
}
