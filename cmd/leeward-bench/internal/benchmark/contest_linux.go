package benchmark

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"leeward/cmd/leeward-bench/internal/internet"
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

	firstRoundOnly bool // measure only one start: no goal refers to the server, and it may take minutes

	server       *peer.Server
	samples      []sample
	seconds, mib []float64 // of each start
	problem      string    // why there is no result
}

type sample struct {
	load.Tally
	cpu time.Duration // processor time that the server used

	wakeups   int              // of an idle server
	traffic   internet.Traffic // of a whole cluster
	failovers []time.Duration  // for each of colos.Faults
}

// rivals returns a contender for each of the named peers that is installed.
func (b *Bench) rivals(w workload.Workload, names ...string) []*contender {
	return contendersFor(w, b.peers(names...))
}

// own returns Leeward, and then the release, if there is one.
func (b *Bench) own(w workload.Workload) []*contender { return contendersFor(w, b.leewards()) }

// ownAndRivals returns Leeward, the release, and then the rivals.
func (b *Bench) ownAndRivals(w workload.Workload, names ...string) []*contender {
	return append(b.own(w), b.rivals(w, names...)...)
}

func contendersFor(w workload.Workload, programs []*peer.Program) []*contender {
	return util.Map(programs, func(p *peer.Program) *contender {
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
	if c.workload.Site.Sign { // after its start, the server signs in the background, which would slow all contenders
		if _, err := cpuAtRest(ctx, c.server); err != nil {
			return err
		}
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
			CPU: b.LoadCPU, ServerCPU: b.ServerCPUs[0], Wire: c.wire})
		stop()
		if err != nil {
			return err
		}
		after, err := c.server.CPU()
		if err != nil {
			return err
		}
		c.samples = append(c.samples, sample{Tally: tally, cpu: after - before})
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

// pausedPercent returns the percentage of the measurement during which the load was paused.
func pausedPercent(s sample) float64 { return 100 * s.Paused.Seconds() / s.Took.Seconds() }

func microseconds(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }

// cpu returns the server's processor time per correct response, in microseconds.
func cpu(s sample) float64 { return float64(s.cpu.Nanoseconds()) / 1e3 / float64(s.Correct) }

// busyPercent returns the server's share of its processor.
func busyPercent(s sample) float64 { return 100 * s.cpu.Seconds() / s.Took.Seconds() }

// perSecond returns the rate of correct responses.
func perSecond(s sample) float64 { return float64(s.Correct) / s.Took.Seconds() }

// octets returns the mean size of a correct response.
func octets(s sample) float64 { return float64(s.Octets) / float64(s.Correct) }

func (c *contender) values(of measure) []float64 {
	if c.problem != "" {
		return nil
	}
	return util.Map(c.samples, of)
}
