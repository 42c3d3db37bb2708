package benchmark

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/wire"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// contender is a server with the results of its rounds.
type contender struct {
	label      string
	program    *peer.Program
	workload   workload.Workload
	wire       *wire.Wire                                // between server and clients; nil: loopback
	background func(ctx context.Context, s *peer.Server) // runs during each measurement; may be nil

	firstRoundOnly bool // measure only one start: the server has no limit, and may take minutes

	server       *peer.Server
	samples      []sample
	seconds, mib []float64 // of each start
	problem      string    // why there is no result
}

type sample struct {
	load.Tally
	cpu time.Duration // processor time that the server used
}

// rivals returns a contender for each of the named peers that is installed.
func (b *Bench) rivals(w workload.Workload, names ...string) []*contender {
	return util.Map(b.peers(names...), func(p *peer.Program) *contender {
		return &contender{label: p.Name, program: p, workload: w}
	})
}

// method is a kind of load, such as load.Flood.
type method func(ctx context.Context, opts load.Options) (load.Tally, error)

// patience is the time limit for starting a server with a small workload.
const patience = 20 * time.Second

// contest measures all contenders in turns, so that a slow phase of the host affects all of them. Before it stops the servers, it calls
// its last parameter, unless that is nil.
func (b *Bench) contest(ctx context.Context, contenders []*contender, with method, then func()) error {
	defer b.stop(contenders)
	for _, c := range contenders {
		if err := b.open(ctx, c, with); err != nil {
			return err
		}
	}
	if err := b.measureRounds(ctx, contenders, with); err != nil {
		return err
	}
	if then != nil {
		then()
	}
	return nil
}

// stop stops the servers.
func (b *Bench) stop(contenders []*contender) {
	for _, c := range contenders {
		if c.server != nil {
			b.stopServer(c.server)
		}
	}
}

// measureRounds measures all contenders in turns.
func (b *Bench) measureRounds(ctx context.Context, contenders []*contender, with method) error {
	// The garbage collector must not interrupt the load generator.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for round := range b.Rounds {
		b.logf("  round %d of %d", round+1, b.Rounds)
		for _, c := range contenders {
			if c.problem == "" {
				b.measureRound(ctx, c, with, b.Duration)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			debug.FreeOSMemory()
		}
	}
	return nil
}

// open starts a contender and warms it up.
func (b *Bench) open(ctx context.Context, c *contender, with method) (err error) {
	at := peer.Place{Dir: b.newDir(c.label), CPUs: b.ServerCPUs, Wire: c.wire}
	if c.server, err = peer.Start(c.program, c.workload.Site, at); err != nil {
		return err
	}
	if _, err := c.server.Ready(ctx, patience, c.workload.Ready...); err != nil {
		c.problem = err.Error()
		return ctx.Err()
	}
	b.measureRound(ctx, c, with, min(b.Duration, 300*time.Millisecond))
	c.samples, c.problem = nil, "" // problems will show again in the rounds
	return ctx.Err()
}

// measureRound measures a contender once.
func (b *Bench) measureRound(ctx context.Context, c *contender, with method, long time.Duration) {
	err := func() error {
		before, err := c.server.CPU()
		if err != nil {
			return err
		}
		stop := c.runBeside(ctx)
		tally, err := with(ctx, load.Options{Server: c.server.Addr, TLS: c.server.TLS, Set: c.workload.Set, For: long,
			CPU: b.LoadCPU, Wire: c.wire})
		stop()
		if err != nil {
			return err
		}
		after, err := c.server.CPU()
		if err != nil {
			return err
		}
		c.samples = append(c.samples, sample{tally, after - before})
		if problem := tally.Problem(); problem != "" {
			return errors.New(problem)
		}
		return nil
	}()
	if err != nil && ctx.Err() == nil {
		c.problem = err.Error()
	}
}

// settleTime is how long a server may need to finish work for earlier changes, such as storing a zone. It must not disturb the next server.
const settleTime = 3 * time.Second

// runBeside runs c.background, and returns a function that stops it.
func (c *contender) runBeside(ctx context.Context) (stop func()) {
	if c.background == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.background(ctx, c.server)
	}()
	return func() {
		cancel()
		<-done
		time.Sleep(settleTime)
	}
}

// problems returns the problems of all contenders.
func problems(contenders []*contender) []string {
	var list []string
	for _, c := range contenders {
		if c.problem != "" {
			list = append(list, fmt.Sprintf("No result for %s: %s.", c.label, c.problem))
		}
	}
	return list
}

// measure extracts a number from a sample.
type measure func(s sample) float64

// latencyAt returns a measure for a percentile of the latency, in microseconds.
func latencyAt(share float64) measure {
	return func(s sample) float64 { return microseconds(s.Latencies.At(share)) }
}

// longest returns the longest latency in microseconds.
func longest(s sample) float64 { return microseconds(s.Latencies.Max()) }

// pausedPercent returns the percentage of the measurement during which the load generator got no processor time.
func pausedPercent(s sample) float64 { return 100 * s.Paused.Seconds() / s.Took.Seconds() }

func microseconds(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }

// cpu returns the server's processor time per correct response, in microseconds.
func cpu(s sample) float64 { return float64(s.cpu.Nanoseconds()) / 1e3 / float64(s.Correct) }

func (c *contender) values(of measure) []float64 {
	if c.problem != "" {
		return nil
	}
	return util.Map(c.samples, of)
}

// limit is the highest allowed ratio of Leeward's value to the lowest value of some contenders.
type limit struct {
	others []string // labels of the contenders to compare Leeward with
	max    float64
}

// comparisonCells returns three cells for the table's line about c: the ratio of the first contender's value to that of c, its limit,
// and whether it is within the limit.
func comparisonCells(contenders []*contender, c *contender, of measure, limits []limit) [3]string {
	first := contenders[0]
	if c == first {
		return [3]string{}
	}
	ratio := figure.Ratios(first.values(of), c.values(of))
	cells := [3]string{ratio.Text(2)}
	for _, l := range limits {
		if ratio.N == 0 || cheapest(contenders, l.others, of) != c {
			continue
		}
		cells[1] = fmt.Sprintf("%.2f", l.max)
		cells[2] = met(ratio.Median <= l.max)
	}
	return cells
}

func met(ok bool) string {
	if ok {
		return "yes"
	}
	return "**no**"
}

// cheapest returns the contender with the lowest median among those with the given labels. It returns nil if they have no results.
func cheapest(contenders []*contender, labels []string, of measure) *contender {
	var best *contender
	for _, c := range contenders {
		v := c.values(of)
		if len(v) == 0 || !slices.Contains(labels, c.label) {
			continue
		}
		if best == nil || figure.Of(v).Median < figure.Of(best.values(of)).Median {
			best = c
		}
	}
	return best
}

// reportUnchecked reports limits that were not checked, because no server to compare with has a result.
func reportUnchecked(contenders []*contender, of measure, limits []limit) []string {
	var notes []string
	for _, l := range limits {
		if cheapest(contenders, l.others, of) == nil {
			notes = append(notes, l.uncheckedNote())
		}
	}
	return notes
}

// uncheckedNote returns the note for a limit whose peers have no result.
func (l limit) uncheckedNote() string {
	others := strings.Join(l.others, " or ")
	return fmt.Sprintf("The limit of %.2f was not checked: there is no result for %s.", l.max, others)
}
