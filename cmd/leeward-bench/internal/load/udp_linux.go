package load

import (
	"context"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/query"
	"leeward/cmd/leeward-bench/internal/wire"
)

// Options are the options of every kind of load.
type Options struct {
	Server netip.AddrPort
	TLS    netip.AddrPort // of the server
	Set    query.Set
	For    time.Duration
	CPU    int
	Wire   *wire.Wire // to the server; nil: loopback

	ServerCPU int // the server's first processor; only Paced needs it
}

// patience is the time after which a query without a response counts as lost.
const patience = 2 * time.Second

// clients is the number of sockets. Each has up to batchSize open queries. All 160 queries fit into the default receive buffer of a
// Linux socket.
const clients = 5

// Flood keeps a fixed number of UDP queries open, so it sends as fast as the server answers.
func Flood(ctx context.Context, opts Options) (Tally, error) {
	var f flood
	err := opts.run(func() error { return f.run(ctx, opts) })
	return f.tally, err
}

type flood struct {
	tally       Tally
	clock       clock
	set         query.Set
	next        int // index of the next query in set
	sockets     [clients]*socket
	in, out     *batch
	openQueries int // open queries
}

// socket is a UDP socket with its open queries. The low bits of a query ID are its slot. The high bits change each time the slot is
// used, so that a late response does not match the next query.
type socket struct {
	fd    int
	slots [batchSize]slot
}

type slot struct {
	id         uint16
	queryIndex int // index of the query in set
	sent       time.Duration
	busy       bool
}

func (f *flood) run(ctx context.Context, opts Options) error {
	f.set, f.in, f.out, f.clock = opts.Set, newBatch(), newBatch(), newClock()
	p, err := newPoller()
	if err != nil {
		return err
	}
	defer p.close()
	for i := range f.sockets {
		fd, err := open(unix.SOCK_DGRAM, opts.Server, opts.source(i))
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		f.sockets[i] = newSocket(fd)
		if err := p.add(fd, i); err != nil {
			return err
		}
	}
	return f.exchange(ctx, p, opts.For)
}

func newSocket(fd int) *socket {
	l := &socket{fd: fd}
	for i := range l.slots {
		l.slots[i].id = uint16(i)
	}
	return l
}

// exchange sends and receives until the time is over and no query is open.
func (f *flood) exchange(ctx context.Context, p *poller, long time.Duration) error {
	for _, l := range f.sockets {
		if err := f.fill(l); err != nil {
			return err
		}
	}
	swept := f.clock.now()
	for open := true; open || f.openQueries > 0; {
		ready, err := p.wait(50)
		if err != nil {
			return err
		}
		open = open && f.clock.now() < long && ctx.Err() == nil
		for _, e := range ready {
			if err := f.receive(f.sockets[e.Fd]); err != nil {
				return err
			}
			if open {
				if err := f.fill(f.sockets[e.Fd]); err != nil {
					return err
				}
			}
		}
		if now := f.clock.now(); now-swept > patience/4 {
			swept = now
			if err := f.sweep(open); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// fill sends a query for every free slot.
func (f *flood) fill(l *socket) error {
	n, now := 0, f.clock.now()
	for i := range l.slots {
		s := &l.slots[i]
		if s.busy {
			continue
		}
		s.id, s.queryIndex, s.sent, s.busy = s.id+batchSize, f.next, now, true
		f.out.set(n, f.set[f.next].Wire, s.id)
		if f.next++; f.next == len(f.set) {
			f.next = 0
		}
		n++
	}
	f.openQueries += n
	return f.out.send(l.fd, n)
}

// receive reads and counts responses.
func (f *flood) receive(l *socket) error {
	n, err := f.in.receive(l.fd)
	for i := range n {
		packet := f.in.packet(i)
		if len(packet) < query.HeaderSize {
			continue
		}
		id := uint16(packet[0])<<8 | uint16(packet[1])
		s := &l.slots[id%batchSize]
		if !s.busy || s.id != id {
			continue // too late: this query was already counted as lost
		}
		s.busy = false
		f.openQueries--
		f.tally.count(&f.set[s.queryIndex], packet)
	}
	f.tally.Took = f.clock.now()
	return err
}

// sweep counts queries as lost that have been open for too long. If refill is true, it sends new queries in their place.
func (f *flood) sweep(refill bool) error {
	now := f.clock.now()
	for _, l := range f.sockets {
		lost := 0
		for i := range l.slots {
			if s := &l.slots[i]; s.busy && now-s.sent > patience {
				s.busy = false
				lost++
			}
		}
		f.openQueries -= lost
		f.tally.Lost += lost
		if lost > 0 && refill {
			if err := f.fill(l); err != nil {
				return err
			}
		}
	}
	return nil
}

// Paced sends UDP queries at a fixed rate, even if the server is slow. It measures latencies from the time at which a query was due, so
// that they include the delay by a server that hangs. If the generator itself gets no processor time for a while, it postpones all
// later queries, instead of sending the delayed ones at once. It does the same while the server's processor is stopped.
func Paced(ctx context.Context, opts Options, rate int) (Tally, error) {
	p := paced{set: opts.Set, in: newBatch(), out: newBatch()}
	p.tally.Latencies = new(figure.Latencies)
	before, err := opts.Wire.Delivered()
	if err != nil {
		return p.tally, err
	}

	if pulse, stop, err := startPulse(opts.ServerCPU); err == nil { // without the rights, the load never waits
		p.pulse = pulse
		defer stop()
	}
	if err := opts.run(func() error { return p.run(ctx, opts, rate) }); err != nil {
		return p.tally, err
	}
	after, err := opts.Wire.Delivered()
	p.tally.Delivered = after - before
	return p.tally, err
}

const (
	paths = 4                      // number of sockets, which is low because polling many takes time
	pause = 200 * time.Microsecond // if a query is later than this, the generator was not scheduled
)

type paced struct {
	tally   Tally
	start   time.Time // when the first query was due, plus all pauses
	pulse   *pulse
	stopped time.Time // when the server's processor was last seen stopped
	set     query.Set
	in, out *batch
	paths   [paths]path
	waiting int
}

// path is a socket with its open queries. Both slices are indexed by query ID.
type path struct {
	fd           int
	id           uint16      // ID of the last query
	dueTimes     []time.Time // when each query was due; zero if no query with this ID is open
	queryIndexes []int32     // index of each query in the set
}

func (p *paced) run(ctx context.Context, opts Options, rate int) error {
	for i := range p.paths {
		fd, err := open(unix.SOCK_DGRAM, opts.Server, opts.source(i))
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if err := enableTimestamps(fd); err != nil {
			return err
		}
		p.paths[i] = newPath(fd)
	}
	p.start = time.Now()
	gap, total := time.Second/time.Duration(rate), int(opts.For.Seconds()*float64(rate))
	for sent := 0; sent < total || p.waiting > 0 && time.Since(p.start) < opts.For+patience; {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if due := p.start.Add(time.Duration(sent) * gap); sent < total && p.isDue(due) {
			if err := p.send(sent, due); err != nil {
				return err
			}
			sent++
			continue
		}
		for i := range p.paths {
			if err := p.receive(&p.paths[i]); err != nil {
				return err
			}
		}
	}
	p.tally.Lost += p.waiting
	p.tally.Took = opts.For + p.tally.Paused
	return nil
}

func newPath(fd int) path {
	const ids = 1 << 16
	return path{fd: fd, dueTimes: make([]time.Time, ids), queryIndexes: make([]int32, ids)}
}

// isDue reports whether a query is due now. If the query is very late, because the load generator was paused, isDue postpones this
// query and all later ones. No query is due while the server's processor is stopped.
func (p *paced) isDue(due time.Time) bool {
	now := time.Now()
	if p.pulse.isLate(now) {
		p.stopped = now
		return false
	}

	late := now.Sub(due)
	if late > pause {
		p.tally.Paused += late
		p.start = p.start.Add(late)
		return false
	}
	return late >= 0
}

// send sends the n-th query.
func (p *paced) send(n int, due time.Time) error {
	path := &p.paths[n%paths]
	path.id++
	if !path.dueTimes[path.id].IsZero() { // the last query with this ID is still open, although all other IDs have been used since: it is lost
		p.tally.Lost++
		p.waiting--
	}
	at := n % len(p.set)
	path.dueTimes[path.id], path.queryIndexes[path.id] = due, int32(at)
	p.waiting++
	p.out.set(0, p.set[at].Wire, path.id)
	return p.out.send(path.fd, 1)
}

func (p *paced) receive(path *path) error {
	n, err := p.in.receive(path.fd)
	for i := range n {
		packet := p.in.packet(i)
		if len(packet) < query.HeaderSize {
			continue
		}
		id := uint16(packet[0])<<8 | uint16(packet[1])
		due := path.dueTimes[id]
		if due.IsZero() {
			continue
		}
		at, ok := p.in.arrivalTime(i)
		if !ok {
			at = time.Now()
		}
		// The timestamp is from the wall clock. Round(0) removes the monotonic clock, which Sub would otherwise use.
		if due.After(p.stopped) { // otherwise the query has waited for the hypervisor
			p.tally.Latencies.Add(at.Sub(due.Round(0)))
		}
		p.tally.count(&p.set[path.queryIndexes[id]], packet)
		path.dueTimes[id] = time.Time{}
		p.waiting--
	}
	return err
}
