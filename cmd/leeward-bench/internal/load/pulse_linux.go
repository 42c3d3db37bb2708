package load

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pulse shows whether the server's processor runs. Only one goroutine may use it.
//
// A hypervisor can stop a virtual processor for 100 ms. The queue of a virtual card or of a socket holds only about
// 256 queries, so any server would lose the rest. A timer of perf_event_open(2) therefore interrupts that processor,
// and writes a record. It goes on when the server hangs, so the load never waits for the server itself.
//
// A thread could not do this job: each time it wakes, the scheduler chooses again, which shortens the server's latency.
type pulse struct {
	written *uint64   // octets of all records; the kernel changes it
	seen    uint64    // at the last look
	changed time.Time // when seen has changed
}

const (
	beatEvery = 500 * time.Microsecond
	beatLate  = 2 * time.Millisecond // 120 queries at the highest rate, which fit into the queue
)

// startPulse starts a pulse on a processor, which usually needs root. The caller must call stop after the last use.
func startPulse(cpu int) (p *pulse, stop func(), err error) {
	timer := unix.PerfEventAttr{
		Type:   unix.PERF_TYPE_SOFTWARE,
		Config: unix.PERF_COUNT_SW_CPU_CLOCK,
		Sample: uint64(beatEvery.Nanoseconds()),
	}
	fd, err := unix.PerfEventOpen(&timer, -1, cpu, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return nil, nil, fmt.Errorf("watching processor %d: %w", cpu, err)
	}
	defer unix.Close(fd) // the mapping keeps the timer

	// In a read-only mapping, the kernel overwrites old records, so nobody needs to read them.
	pages, err := unix.Mmap(fd, 0, 2*os.Getpagesize(), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, fmt.Errorf("watching processor %d: %w", cpu, err)
	}

	head := (*unix.PerfEventMmapPage)(unsafe.Pointer(&pages[0]))
	return &pulse{written: &head.Data_head, changed: time.Now()}, func() { _ = unix.Munmap(pages) }, nil
}

// isLate reports whether the processor seems to have stopped. A nil pulse is never late.
func (p *pulse) isLate(now time.Time) bool {
	if p == nil {
		return false
	}

	if written := atomic.LoadUint64(p.written); written != p.seen {
		p.seen, p.changed = written, now
	}
	return now.Sub(p.changed) > beatLate
}
