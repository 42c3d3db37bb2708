package probe

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"syscall"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// errLate means that this node had no CPU time for a probe.
var errLate = errors.New("this node has too little CPU time")

// invalidCheck means that this node cannot make the probes of a check.
type invalidCheck struct{ error }

// isLocalFault reports whether this node caused an error: it has no free descriptor, memory, port or source address, no
// route at all (such as a host without IPv6), or a packet filter.
func isLocalFault(err error) bool {
	if _, ok := errors.AsType[noRoute](err); ok {
		return true
	}
	if _, ok := errors.AsType[invalidCheck](err); ok {
		return true
	}

	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return false
	}

	switch errno {
	case syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL, syscall.EADDRINUSE,
		syscall.EPERM, syscall.EACCES:
		return true
	}
	return false
}

// faultLogInterval is the minimum time between two warnings that this node cannot probe.
const faultLogInterval = time.Minute

// faultLog warns about faults of this node. It logs at most one warning a minute, because a node without free
// descriptors fails hundreds of probes a second.
type faultLog struct {
	logger *slog.Logger
	warned util.Throttle
	since  int // discarded results since the last warning
}

func (c *faultLog) report(t steering.Target, err error, now time.Time) {
	c.since++
	if !c.warned.Allow(now, faultLogInterval) {
		return
	}

	c.logger.Warn("this node cannot probe: discarding results, and removing its votes if this continues",
		"error", err, "address", t.Addr, "discarded", c.since)
	c.since = 0
}

// The lagMeter checks the clock every lagTick. A late check shows that this node was stopped, swapped out or short of
// CPU time.
const (
	lagTick = 50 * time.Millisecond
	maxLag  = time.Second // a probe that ran during a longer lag does not count
)

// lagMeter measures for how long this node did not run. During that time it could not read answers.
//
// It uses the monotonic clock, which continues while a process is stopped, but not while the host is suspended. A
// suspended host needs no correction, because its timeouts stop too.
type lagMeter struct {
	now func() time.Time

	mu   sync.Mutex
	last time.Time // time of the last check; zero: run() is not running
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

// run checks the clock until ctx ends.
func (p *lagMeter) run(ctx context.Context) {
	p.set(p.now())
	defer p.set(time.Time{})
	for range util.Every(ctx, lagTick) {
		p.total()

		// The runtime runs a goroutine first if a timer has woken it. A goroutine that an answer has woken waits behind
		// all others. Yielding measures that wait.
		yielded := time.Now()
		runtime.Gosched()
		p.add(time.Since(yielded) - lagTick)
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

// usedCPU returns the processor time of this process and of the programs that it has run.
func usedCPU() (sum time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		if syscall.Getrusage(who, &usage) == nil {
			sum += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		}
	}
	return sum
}

// halfOfFiles returns half of the limit of open files, at most mostRunning.
func halfOfFiles() int {
	limit := syscall.Rlimit{Cur: 1024} // if it cannot be read
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return int(min(limit.Cur/2, mostRunning))
}
