package benchmark

import (
	"context"
	"fmt"
	"time"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/table"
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
	contenders := []*contender{{label: "leeward", program: b.Leeward, workload: w}}
	contenders = append(contenders, b.rivals(w, append(unlimitedPeers, gdnsd, "nsd", "knot")...)...)
	if err := b.contest(ctx, contenders, fixedRate(20_000), nil); err != nil {
		return Result{}, err
	}
	limits, waits := []limit{{[]string{gdnsd}, 1.2}}, []limit{{[]string{gdnsd}, 1.5}}
	t := table.Table{Heading: []string{"server", "CPU µs/query", "leeward ÷ server", "limit", "met", "p50 µs", "p99 µs", "leeward ÷ server",
		"limit", "met", "p99.9 µs", "max µs", "lost", "generator paused"}}
	for _, c := range contenders {
		r, l := comparisonCells(contenders, c, cpu, limits), comparisonCells(contenders, c, latencyAt(0.99), waits)
		t.Add(c.label, figure.Of(c.values(cpu)).Text(2), r[0], r[1], r[2], c.median("%.0f", latencyAt(0.5)),
			figure.Of(c.values(latencyAt(0.99))).Text(0), l[0], l[1], l[2], c.median("%.0f", latencyAt(0.999)), c.median("%.0f", longest),
			c.lostQueries(), c.median("%.1f %%", pausedPercent))
	}
	bad := problems(contenders)
	return Result{Table: t, Bad: bad, Notes: append(bad, reportUnchecked(contenders, cpu, limits)...)}, nil
}

// measureTail measures the latency of the slowest queries, even while Leeward reloads zones and changes verdicts.
func measureTail(ctx context.Context, b *Bench) (Result, error) {
	probed, err := listen()
	if err != nil {
		return Result{}, err
	}
	defer probed.close()
	dir := b.newDir("zones")
	n := b.size(100_000)
	w, err := workload.Static(dir, n)
	if err != nil {
		return Result{}, err
	}
	u, err := newDisturbance(dir+"-edited", n, probed)
	if err != nil {
		return Result{}, err
	}
	disturbed := w
	disturbed.Site.Zones = u.dir
	disturbed.Site.Steer = &peer.Steer{Colos: workload.Colos(), Port: probed.port,
		Check: ", interval: 100ms, timeout: 50ms, fall: 1, rise: 1"}
	contenders := []*contender{
		{label: "leeward, zone edited and verdicts flapping", program: b.Leeward, workload: disturbed, background: u.run},
		{label: "leeward", program: b.Leeward, workload: w},
	}
	contenders = append(contenders, b.rivals(w, gdnsd, "nsd")...)
	if err := b.contest(ctx, contenders, fixedRate(30_000), nil); err != nil {
		return Result{}, err
	}
	if u.err != nil {
		return Result{}, u.err
	}
	t := table.Table{Heading: []string{"server", "p50 µs", "p99 µs", "p99.9 µs", "first ÷ server", "limit", "met", "max µs", "lost", "generator paused"}}
	for _, c := range contenders {
		r := comparisonCells(contenders, c, latencyAt(0.999), []limit{{[]string{"leeward"}, 2}})
		t.Add(c.label, c.median("%.0f", latencyAt(0.5)), c.median("%.0f", latencyAt(0.99)), figure.Of(c.values(latencyAt(0.999))).Text(0), r[0], r[1], r[2],
			figure.Of(c.values(longest)).Text(0), c.lostQueries(), c.median("%.1f %%", pausedPercent))
	}
	bad := problems(contenders)
	return Result{Table: t, Bad: bad, Notes: append(bad, fmt.Sprintf(
		"Meanwhile a zone of %d names was edited %d times, each edit after the previous one was served, and all colos went down or up %d times.",
		n, u.edits, u.flaps))}, nil
}

// disturbance makes changes during a measurement. It edits a zone as soon as the previous edit is served, and repeatedly takes all
// colos down and up.
type disturbance struct {
	dir    string
	zone   *workload.Editable
	probed *checkTargets

	edits, flaps int
	err          error // why the changes stopped early
}

func newDisturbance(dir string, names int, probed *checkTargets) (*disturbance, error) {
	zone, err := workload.NewEditable(dir, names, workload.Colos())
	return &disturbance{dir: dir, zone: zone, probed: probed}, err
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
