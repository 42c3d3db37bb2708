package benchmark

import (
	"context"
	"fmt"
	"time"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/workload"
)

// fixedRate returns a load with a fixed rate of queries per second.
func fixedRate(rate int) method {
	return func(ctx context.Context, opts load.Options) (load.Tally, error) { return load.Paced(ctx, opts, rate) }
}

// halfIdle measures processor time and latency at a moderate rate. The server then wakes up for every few queries.
func halfIdle(ctx context.Context, b *Bench) (Result, error) {
	w, err := workload.Static(b.newDir("zones"), b.size(names))
	if err != nil {
		return Result{}, err
	}
	contenders := b.ownAndRivals(w, peer.Names()...)
	if err := b.contest(ctx, contenders, fixedRate(20_000), nil); err != nil {
		return Result{}, err
	}

	var r Result
	r.Table.Heading = []string{"server", "CPU µs/query", "leeward ÷ server", "p50 µs", "p99 µs", "leeward ÷ server",
		"p99.9 µs", "max µs", "lost", "load paused"}
	for _, c := range contenders {
		r.Table.Add(c.label, figure.Of(c.values(cpu)).Text(2), r.addRatio("time", contenders[0], c, cpu),
			c.median("%.0f", latencyAt(0.5)),
			figure.Of(c.values(latencyAt(0.99))).Text(0), r.addRatio("p99", contenders[0], c, latencyAt(0.99)),
			c.median("%.0f", latencyAt(0.999)), c.median("%.0f", longest),
			c.lostQueries(), c.median("%.1f %%", pausedPercent))
	}
	r.addProblems(contenders)
	return r, nil
}

// measureTail measures the latency of the slowest queries, even while Leeward reloads zones and changes verdicts.
func measureTail(ctx context.Context, b *Bench) (Result, error) {
	n := b.size(100_000)
	w, err := workload.Static(b.newDir("zones"), n)
	if err != nil {
		return Result{}, err
	}

	var disturbances []*disturbance
	contenders := b.own(w)
	for _, c := range contenders {
		u, err := disturb(c, b.newDir("edited"), n)
		if err != nil {
			return Result{}, err
		}
		defer u.probed.close()
		disturbances = append(disturbances, u)
	}

	contenders[0].label = "leeward, zone edited and verdicts flapping"
	contenders = append(contenders, &contender{label: "leeward", program: b.Leeward, workload: w})
	contenders = append(contenders, b.rivals(w, gdnsd, "nsd")...)
	if err := b.contest(ctx, contenders, fixedRate(30_000), nil); err != nil {
		return Result{}, err
	}
	for _, u := range disturbances {
		if u.err != nil {
			return Result{}, u.err
		}
	}

	var r Result
	r.Table.Heading = []string{"server", "p50 µs", "p99 µs", "p99.9 µs", "first ÷ server", "max µs", "lost",
		"load paused"}
	for _, c := range contenders {
		r.Table.Add(c.label, c.median("%.0f", latencyAt(0.5)), c.median("%.0f", latencyAt(0.99)),
			figure.Of(c.values(latencyAt(0.999))).Text(0), r.addRatio("p99.9", contenders[0], c, latencyAt(0.999)),
			figure.Of(c.values(longest)).Text(0), c.lostQueries(), c.median("%.1f %%", pausedPercent))
	}

	r.addProblems(contenders)
	for i, u := range disturbances {
		r.Notes = append(r.Notes, fmt.Sprintf("Meanwhile, for %s, a zone of %d names was edited %d times, each edit "+
			"after the previous one was served, and all colos went down or up %d times.",
			contenders[i].program.Name, n, u.edits, u.flaps))
	}
	return r, nil
}

// disturbance makes changes during a measurement. It edits a zone as soon as the previous edit is served, and repeatedly takes all
// colos down and up.
type disturbance struct {
	zone   *workload.Editable
	probed *checkTargets

	edits, flaps int
	err          error // why the changes stopped early
}

// disturb gives a contender its own zone and colos, which change while it is measured. The caller closes probed.
func disturb(c *contender, dir string, names int) (*disturbance, error) {
	zone, err := workload.NewEditable(dir, names, workload.Colos())
	if err != nil {
		return nil, err
	}
	probed, err := listen()
	if err != nil {
		return nil, err
	}

	u := &disturbance{zone: zone, probed: probed}
	c.background = u.run
	c.workload.Site.Zones = dir
	c.workload.Site.Steer = &peer.Steer{Colos: workload.Colos(), Port: probed.port,
		Check: ", interval: 100ms, timeout: 50ms, fall: 1, rise: 1"}
	return u, nil
}

// run makes changes until the context ends. It leaves the colos up, and returns when the last edit is served.
func (u *disturbance) run(ctx context.Context, s *peer.Server) {
	look, flap := time.NewTicker(10*time.Millisecond), time.NewTicker(250*time.Millisecond)
	defer look.Stop()
	defer flap.Stop()
	u.err = u.zone.Edit()
	for up := true; u.err == nil; {
		select {
		case <-ctx.Done():
			if !up {
				u.err = u.probed.listenOnAll()
			}
			for deadline := time.Now().Add(patience); !u.isServed(s) && time.Now().Before(deadline); {
				<-look.C
			}
			return
		case <-flap.C:
			if up = !up; up {
				u.err = u.probed.listenOnAll()
			} else {
				u.probed.close()
			}
			u.flaps++
		case <-look.C:
			if u.isServed(s) {
				u.edits++
				u.err = u.zone.Edit()
			}
		}
	}
}

// isServed reports whether the server answers from the last edit.
func (u *disturbance) isServed(s *peer.Server) bool {
	served, err := s.Serial(u.zone.Origin())
	return err == nil && served == u.zone.Serial()
}
