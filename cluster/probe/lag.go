package probe

import (
	"context"
	"sync"
	"time"

	"leeward/internal/virtual"
)

// The lagMeter checks the clock every lagTick. A late check shows that this node was stopped, swapped out or short of
// CPU time.
const lagTick = 50 * time.Millisecond

// lagMeter measures for how long this node did not run. During that time it could not read answers.
//
// It uses the monotonic clock, which continues while a process is stopped, but not while the host is suspended. A
// suspended host needs no correction, because its timeouts stop too.
type lagMeter struct {
	now func() time.Time

	mu   sync.Mutex
	last time.Time // time of the last check; zero: the meter rests
	lag  time.Duration
}

// total returns the total time in which this node did not run. It checks the clock itself, because the regular check
// may come too late after a pause.
func (p *lagMeter) total() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.now()
	if !p.last.IsZero() {
		p.lag += max(0, now.Sub(p.last)-lagTick)
		p.last = now
	}
	return p.lag
}

// run checks the clock at each tick, until ctx ends.
func (p *lagMeter) run(ctx context.Context, ticks <-chan time.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		before := p.total()

		// The runtime runs a goroutine first if a timer has woken it. A goroutine that an answer has woken waits behind
		// all others. Yielding measures that wait.
		yielded := time.Now()
		virtual.Yield(ctx)
		counted := p.total() - before
		p.add(time.Since(yielded) - lagTick - counted)
	}
}

func (p *lagMeter) add(lag time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lag += max(0, lag)
}

func (p *lagMeter) set(last time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = last
}

// mostExtensions limits how often a deadline moves, so that even a node that hardly runs finds a dead server.
const mostExtensions = 8

// deadline calls a function when this node has run for a certain time. So a busy node waits longer for an answer, and
// its timeouts count like those of any other.
type deadline struct {
	meter  *lagMeter
	expire func()

	mu         sync.Mutex
	timer      *time.Timer
	stopped    bool
	limit      time.Duration
	lag        time.Duration // the total of the meter when the timer was last set
	extensions int
}

// after returns a running deadline.
func (p *lagMeter) after(limit time.Duration, expire func()) *deadline {
	d := &deadline{meter: p, expire: expire, limit: limit, lag: p.total()}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer = time.AfterFunc(limit, d.extendOrExpire)
	return d
}

func (d *deadline) extendOrExpire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped {
		return
	}

	missed := d.meter.total() - d.lag
	if missed < lagTick || d.extensions == mostExtensions {
		d.expire()
		return
	}
	d.lag += missed
	d.extensions++
	d.timer.Reset(min(missed, d.limit))
}

func (d *deadline) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer.Stop()
	d.stopped = true
}
