package load

import (
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/query"
	"leeward/internal/util"
)

// Attack is a flood of random names through honest resolvers, which also send queries of their users.
type Attack struct {
	Random query.Set // queries for names that do not exist, all of the same size
	Rate   int       // random names per second
	Users  int       // queries of users per second; Options.Set has them
}

// AttackResult is the result of an Attack.
type AttackResult struct {
	Users    int // queries of users
	First    int // of these, answered at the first try
	Answered int // of these, answered at last

	Random           int   // queries for random names
	Octets, Returned int64 // size of some queries for random names, and of their responses, without IP and UDP headers
}

const (
	resolvers    = 50
	tries        = 3                      // of each query
	tryFor       = 400 * time.Millisecond // time until a resolver tries again
	attackBatch  = 32                     // random names that a resolver sends at once
	measuredOnes = 1                      // resolvers whose responses for random names are measured
)

// attack sends the queries. Each resolver has one address, with a socket for random names and one for the queries of its users.
type attack struct {
	Attack
	opts    Options
	clock   clock
	random  [resolvers]int
	users   [resolvers]int
	poller  *poller // of the sockets in users
	in, out *batch
	packets []byte       // random names to send
	open    [1 << 16]try // by query ID
	queue   []uint16     // IDs of open queries, oldest first
	id      uint16
	retries chan query.Query // truncated answers: queries to repeat over TCP
	result  AttackResult
}

// try is an open query of a user.
type try struct {
	query int           // index in the set
	count int           // of tries; 0: the query is not open
	sent  time.Duration // time of the last try
}

// Run sends the queries, and waits for the answers to those of users. A resolver that gets no answer tries again, and one that gets a
// truncated answer repeats the query over TCP.
func (a Attack) Run(ctx context.Context, opts Options) (AttackResult, error) {
	r := attack{Attack: a, opts: opts, in: newBatch(), out: newBatch(), retries: make(chan query.Query, 1<<16)}
	answered := make(chan int)
	go func() {
		n := 0
		_ = opts.run(func() error { n = r.repeatOverTCP(); return nil })
		answered <- n
	}()
	err := opts.run(func() error { return r.run(ctx) })
	close(r.retries)
	r.result.Answered += <-answered
	return r.result, err
}

func (a *attack) run(ctx context.Context) error {
	poller, err := newPoller()
	if err != nil {
		return err
	}
	defer poller.close()
	a.poller = poller
	for _, sockets := range []*[resolvers]int{&a.random, &a.users} {
		for i := range sockets {
			fd, err := open(unix.SOCK_DGRAM, a.opts.Server, a.opts.source(i))
			if err != nil {
				return err
			}
			defer unix.Close(fd)
			sockets[i] = fd
		}
	}
	for i, fd := range a.random {
		// The kernel splits each write into packets of this size. This is much faster than sending them one by one.
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_UDP, unix.UDP_SEGMENT, len(a.Random[0].Wire)); err != nil {
			return err
		}
		if i >= measuredOnes { // nobody reads their responses
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 0)
		}
		if err := poller.add(a.users[i], i); err != nil {
			return err
		}
	}
	a.clock = newClock()
	for now := a.clock.now(); now < a.opts.For || len(a.queue) > 0; now = a.clock.now() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := a.step(now); err != nil {
			return err
		}
	}
	return nil
}

// step sends the queries that are due, and reads the responses.
func (a *attack) step(now time.Duration) error {
	if now < a.opts.For {
		for due := int(now.Seconds() * float64(a.Users)); a.result.Users < due; a.result.Users++ {
			a.id++
			a.open[a.id] = try{query: a.result.Users % len(a.opts.Set)}
			if err := a.send(a.id, now); err != nil {
				return err
			}
		}
		// One batch a step: between batches, the generator reads responses.
		if due := int(now.Seconds() * float64(a.Rate)); a.result.Random+attackBatch <= due {
			if err := a.sendRandom(); err != nil {
				return err
			}
		}
	}
	for ; len(a.queue) > 0 && now-a.open[a.queue[0]].sent > tryFor; a.queue = a.queue[1:] {
		switch t := &a.open[a.queue[0]]; t.count {
		case 0, tries:
			t.count = 0
		default:
			if err := a.send(a.queue[0], now); err != nil {
				return err
			}
		}
	}
	return a.receive()
}

// send sends the query of a user, for the first time or again.
func (a *attack) send(id uint16, now time.Duration) error {
	t := &a.open[id]
	t.count++
	t.sent = now
	a.queue = append(a.queue, id)
	a.out.set(0, a.opts.Set[t.query].Wire, id)
	return a.out.send(a.users[int(id)%resolvers], 1)
}

func (a *attack) sendRandom() error {
	from := a.result.Random / attackBatch % resolvers
	a.packets = a.packets[:0]
	for range attackBatch {
		a.packets = append(a.packets, a.Random[a.result.Random%len(a.Random)].Wire...)
		a.result.Random++
	}
	if from < measuredOnes {
		a.result.Octets += int64(len(a.packets))
	}
	if _, err := unix.Write(a.random[from], a.packets); err != nil && err != unix.EAGAIN && err != unix.ENOBUFS && err != unix.ECONNREFUSED {
		return err
	}
	return nil
}

func (a *attack) receive() error {
	for _, fd := range a.random[:measuredOnes] {
		n, err := a.in.receive(fd)
		if err != nil {
			return err
		}
		for i := range n {
			a.result.Returned += int64(len(a.in.packet(i)))
		}
	}
	ready, err := a.poller.wait(0)
	if err != nil {
		return err
	}
	for _, e := range ready {
		n, err := a.in.receive(a.users[e.Fd])
		if err != nil {
			return err
		}
		for i := range n {
			a.count(a.in.packet(i))
		}
	}
	return nil
}

// count counts the answer to the query of a user. Late answers count too, until the last try is over.
func (a *attack) count(packet []byte) {
	if len(packet) < query.HeaderSize {
		return
	}
	t := &a.open[uint16(packet[0])<<8|uint16(packet[1])]
	q := a.opts.Set[t.query]
	switch {
	case t.count == 0:
	case packet[2]&2 != 0: // truncated
		t.count = 0
		a.retries <- q
	case q.Correct(packet):
		if t.count == 1 {
			a.result.First++
		}
		t.count = 0
		a.result.Answered++
	}
}

// repeatOverTCP repeats queries with truncated answers, and returns how many were answered.
func (a *attack) repeatOverTCP() (answered int) {
	from := 0
	for q := range a.retries {
		from++
		if a.askOverTCP(q, from%resolvers) {
			answered++
		}
	}
	return answered
}

func (a *attack) askOverTCP(q query.Query, from int) bool {
	fd, err := open(unix.SOCK_STREAM, a.opts.Server, a.opts.source(from))
	if err != nil {
		return false
	}
	s := newStream(1)
	s.fd = fd
	defer s.close()
	if unix.SetNonblock(fd, false) != nil || unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 2}) != nil {
		return false
	}
	next, tally := 0, Tally{}
	if _, err := s.fill(query.Set{q}, &next); err != nil {
		return false
	}
	for tally.Correct+tally.Wrong == 0 {
		if n, err := s.receive(query.Set{q}, &tally); err != nil || n == 0 {
			return false
		}
	}
	return tally.Correct == 1
}

// Crowd is one network that keeps many slow TCP connections, while clients of other networks ask by TCP.
type Crowd struct {
	Connections int // each sends one octet of a query, and opens again when the server closes it
	Users       int // connections of other clients per second, each with one query
}

// CrowdResult has the connections of other clients.
type CrowdResult struct {
	Users, Answered int
	Latencies       figure.Latencies // from the start of a connection to its answer
}

const (
	reopenAfter  = 2 * time.Second // average pause of a slow connection that was closed
	userPatience = 5 * time.Second
)

// Run begins to measure when all slow connections have been opened once.
func (c Crowd) Run(ctx context.Context, opts Options) (result CrowdResult, err error) {
	release, err := pinProcess(opts.CPU)
	if err != nil {
		return result, err
	}
	defer release()
	slow, stop := context.WithCancel(ctx)
	var opened, open, users sync.WaitGroup
	defer open.Wait()
	defer stop()
	for i := range c.Connections {
		opened.Add(1)
		open.Go(func() { keepOpen(slow, opts, net.IPv4(127, 1, byte(i>>8), byte(i)), opened.Done) })
	}
	opened.Wait()
	var mu sync.Mutex
	next := time.NewTicker(time.Second / time.Duration(c.Users))
	defer next.Stop()
	for clock := newClock(); clock.now() < opts.For && ctx.Err() == nil; <-next.C {
		n := result.Users
		result.Users++
		users.Go(func() {
			began := newClock()
			answered := ask(ctx, opts, net.IPv4(127, byte(2+n%250), 0, 1), &opts.Set[n%len(opts.Set)])
			mu.Lock()
			defer mu.Unlock()
			if answered {
				result.Answered++
				result.Latencies.Add(began.now())
			}
		})
	}
	users.Wait()
	return result, ctx.Err()
}

// keepOpen keeps a slow connection until the context ends. It calls opened() after the first attempt.
func keepOpen(ctx context.Context, opts Options, from net.IP, opened func()) {
	var once sync.Once
	for ctx.Err() == nil {
		conn, err := dialFrom(ctx, opts, from)
		if err == nil {
			_, _ = conn.Write([]byte{0})
		}
		once.Do(opened)
		if err == nil {
			closeLater := context.AfterFunc(ctx, func() { conn.Close() })
			_, _ = conn.Read(make([]byte, 1))
			closeLater()
			conn.Close()
		}
		_ = util.Sleep(ctx, rand.N(2*reopenAfter))
	}
}

func dialFrom(ctx context.Context, opts Options, from net.IP) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: userPatience}
	return dialer.DialContext(ctx, "tcp", opts.Server.String())
}

// ask sends one query on a new connection, and reports whether the answer was correct.
func ask(ctx context.Context, opts Options, from net.IP, q *query.Query) bool {
	conn, err := dialFrom(ctx, opts, from)
	if err != nil {
		return false
	}
	defer conn.Close()
	if conn.SetDeadline(time.Now().Add(userPatience)) != nil {
		return false
	}
	if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(q.Wire))), q.Wire...)); err != nil {
		return false
	}
	var size [2]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return false
	}
	response := make([]byte, binary.BigEndian.Uint16(size[:]))
	_, err = io.ReadFull(conn, response)
	return err == nil && q.Correct(response)
}

// pinProcess binds all threads of this process to one processor, and returns a function that releases them.
func pinProcess(cpu int) (release func(), err error) {
	var before, only unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		return nil, err
	}
	only.Set(cpu)
	pin := func(set *unix.CPUSet) error {
		threads, err := os.ReadDir("/proc/self/task")
		for _, thread := range threads {
			if id, err := strconv.Atoi(thread.Name()); err == nil {
				_ = unix.SchedSetaffinity(id, set) // the thread may have ended
			}
		}
		return err
	}
	return func() { _ = pin(&before) }, pin(&only)
}
