//go:build linux

package lab

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// loadTimeout is how long a query of the load waits for its answer.
const loadTimeout = 2 * time.Second

// Load measures queries, and keeps those without a correct answer.
type Load struct {
	*Lab
	mu      sync.Mutex
	seconds []float64 // how long each correct answer took
	failed  []FailedQuery
}

// FailedQuery is a query that got no correct answer.
type FailedQuery struct {
	Sent, Ended time.Time
	Server      plan.Uplink
	Reason      string
}

// StartLoad queries all name servers over UDP and TCP until ctx ends. It sends each query only once.
func (l *Lab) StartLoad(ctx context.Context) *Load {
	load := &Load{Lab: l}
	for i, u := range l.World.Uplinks() {
		eye := l.World.Eyeballs[i%len(l.World.Eyeballs)]
		l.tasks.Go(func() { load.run(ctx, eye, u, "udp4", 100*time.Millisecond) })
		l.tasks.Go(func() { load.run(ctx, eye, u, "tcp4", 500*time.Millisecond) })
	}
	return load
}

// Results returns how many queries have ended, and those that failed.
func (l *Load) Results() (ended int, failed []FailedQuery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.seconds) + len(l.failed), slices.Clone(l.failed)
}

// Seconds returns how long each correct answer took, the shortest first.
func (l *Load) Seconds() []float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(slices.Values(l.seconds))
}

// run asks in turn for a plain name, for one that does not exist, and for a steered one.
func (l *Load) run(ctx context.Context, eye plan.Eyeball, server plan.Uplink, network string, every time.Duration) {
	second := l.World.Colos[1].Name
	plainAnswer := plan.AnswerOf(l.World.Server(l.World.Of(second)[0]))
	next := time.NewTicker(every)
	defer next.Stop()
	for {
		for _, q := range []struct {
			name  string
			right func(plan.Answer) bool
		}{
			{"ns2." + plan.Origin + ".", func(a plan.Answer) bool { return a == plainAnswer }},
			{fmt.Sprintf("random-%x.%s.", rand.Uint64(), plan.Origin), func(a plan.Answer) bool { return a == "NXDOMAIN" }},
			{plan.Name, func(a plan.Answer) bool { return l.World.ContainsAny(a, plan.SetOf(l.World.Uplinks()...)) }},
		} {
			l.tasks.Go(func() {
				sent := time.Now()
				answer, err := l.ask(ctx, eye, server, network, q.name)
				switch {
				case ctx.Err() != nil: // the load has ended
				case err != nil:
					l.fail(FailedQuery{sent, time.Now(), server, fmt.Sprintf("%s over %s: %v", q.name, network, err)})
				case !q.right(answer):
					l.fail(FailedQuery{sent, time.Now(), server, fmt.Sprintf("%s over %s: wrong answer %q", q.name, network, answer)})
				default:
					l.succeed(time.Since(sent))
				}
			})
			select {
			case <-next.C:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (l *Load) fail(q FailedQuery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = append(l.failed, q)
}

func (l *Load) succeed(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seconds = append(l.seconds, took.Seconds())
}

func (l *Load) ask(ctx context.Context, eye plan.Eyeball, server plan.Uplink, network, name string) (plan.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	conn, err := l.dialFrom(ctx, eye, plan.QuerierHost, network, plan.Port53(l.World.Server(server)))
	if err != nil {
		return "", err
	}
	m, err := exchangeOn(ctx, conn, new(dns.Client), newQuery(name, dns.TypeA, netip.Prefix{}))
	if err != nil {
		return "", err
	}
	return answerOf(m), nil
}

// streamWindow is the number of queries that a stream keeps open.
const streamWindow = 64

// Stream keeps queries to a name server open, so it sends as fast as the server answers. Each answer must have one address.
type Stream struct {
	conn    net.Conn
	queries [][]byte
	began   time.Time
	stop    context.CancelFunc
	ended   chan struct{}

	id   uint16                 // of the last query
	sent [1 << 16]time.Duration // by ID; 0: the query is not open
	open int

	mu      sync.Mutex
	replies []Reply
	lost    []time.Duration
}

// Reply is an answer to a query of a stream. Its times count from the start of the stream.
type Reply struct {
	Sent, Arrived time.Duration
	Address       [4]byte // zero: the answer has no address
}

// StartStream queries a name server until Stop is called. One query in eight has an EDNS option that no server
// knows. The kernel leaves these queries to the sockets.
func (l *Lab) StartStream(ctx context.Context, eye plan.Eyeball, server plan.Uplink, names ...string) (*Stream, error) {
	s := &Stream{began: time.Now(), ended: make(chan struct{})}
	for i := range max(len(names), 8) {
		m := newQuery(names[i%len(names)], dns.TypeA, netip.Prefix{})
		if i%8 == 0 {
			m.IsEdns0().Option = append(m.IsEdns0().Option, &dns.EDNS0_LOCAL{Code: dns.EDNS0LOCALSTART})
		}
		s.queries = append(s.queries, mustPack(m))
	}
	var err error
	s.conn, err = l.dialFrom(ctx, eye, plan.QuerierHost, "udp4", plan.Port53(l.World.Server(server)))
	if err != nil {
		return nil, err
	}
	ctx, s.stop = context.WithCancel(ctx)
	l.tasks.Go(func() {
		defer close(s.ended)
		s.run(ctx)
	})
	return s, nil
}

// Replies returns the answers so far, in the order in which they arrived.
func (s *Stream) Replies() []Reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clip(s.replies)
}

// Stop ends the stream after its open queries. It returns all answers, and when the lost queries were sent.
func (s *Stream) Stop() (replies []Reply, lost []time.Duration) {
	s.stop()
	<-s.ended
	return s.replies, s.lost
}

// Since returns the time since the start of the stream.
func (s *Stream) Since() time.Duration { return time.Since(s.began) }

func (s *Stream) run(ctx context.Context) {
	defer s.conn.Close()
	buffer := make([]byte, 4096)
	for ctx.Err() == nil || s.open > 0 {
		for s.open < streamWindow && ctx.Err() == nil {
			s.send()
		}
		_ = s.conn.SetReadDeadline(time.Now().Add(loadTimeout / 10)) // it fails only if the socket is closed
		switch n, err := s.conn.Read(buffer); {
		case err == nil:
			s.receive(buffer[:n])
		case errors.Is(err, os.ErrDeadlineExceeded):
			for id, sent := range s.sent {
				if sent > 0 && s.Since()-sent > loadTimeout {
					s.lose(uint16(id))
				}
			}
		} // any other error is an ICMP error for an earlier query
	}
}

func (s *Stream) send() {
	if s.id++; s.sent[s.id] > 0 { // all other IDs were used since
		s.lose(s.id)
	}
	query := s.queries[int(s.id)%len(s.queries)]
	binary.BigEndian.PutUint16(query, s.id)
	s.sent[s.id] = s.Since()
	s.open++
	_, _ = s.conn.Write(query) // the error is an ICMP error for an earlier query
}

func (s *Stream) lose(id uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost = append(s.lost, s.sent[id])
	s.sent[id] = 0
	s.open--
}

func (s *Stream) receive(response []byte) {
	id := binary.BigEndian.Uint16(response)
	if s.sent[id] == 0 { // it counts as lost already
		return
	}
	reply := Reply{Sent: s.sent[id], Arrived: s.Since()}
	s.sent[id] = 0
	s.open--
	at := 12
	for response[at] != 0 {
		at += 1 + int(response[at])
	}
	const record = 5 + 12 // octets from the end of the name to the address in the first record
	if binary.BigEndian.Uint16(response[6:]) == 1 {
		copy(reply.Address[:], response[at+record:])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replies = append(s.replies, reply)
}

// The pace of a flood. Every floodPause, each node gets floodBursts bursts of floodBurst queries.
const (
	floodPause   = 10 * time.Millisecond
	floodBursts  = 34
	floodBurst   = 64 // the most that Linux splits
	floodSources = 16 // number of addresses that query each address of a node

	floodedPercent = 10 // processor time of a node
)

// Flood sends far more queries to all name servers than they can answer, until ctx ends. Nobody reads the answers. From now on,
// each node gets only a part of a processor, so that it cannot starve the others, and the flood needs only the rest.
func (l *Lab) Flood(ctx context.Context) error {
	for colo, n := range l.Nodes {
		group, err := newQuota(colo, floodedPercent)
		if err != nil {
			return fmt.Errorf("limiting the processor time of a node: %w", err)
		}
		l.helpers = append(l.helpers, group)
		if err := group.limit(n.process); err != nil {
			return err
		}
	}
	conns := map[string][]net.Conn{} // by colo
	for source := range byte(floodSources) {
		for i, u := range l.World.Uplinks() {
			eye := l.World.Eyeballs[i%len(l.World.Eyeballs)]
			conn, err := l.dialFrom(ctx, eye, plan.FloodHost+source, "udp4", plan.Port53(l.World.Server(u)))
			if err != nil {
				return err
			}
			if err := prepareFlood(conn); err != nil {
				return fmt.Errorf("preparing a socket for the flood: %w", err)
			}
			conns[u.Colo] = append(conns[u.Colo], conn)
		}
	}
	l.tasks.Go(func() { flood(ctx, conns) })
	return nil
}

// flood writes bursts to the connections of each colo in turn.
func flood(ctx context.Context, conns map[string][]net.Conn) {
	n := 0
	for range util.NowAndEvery(ctx, floodPause) {
		burst := newBurst()
		for _, list := range conns {
			for i := range floodBursts {
				_, _ = list[(n+i)%len(list)].Write(burst) // fails while an upstream is broken
			}
		}
		n += floodBursts
	}
	for _, list := range conns {
		for _, c := range list {
			c.Close()
		}
	}
}

// prepareFlood makes the system split each written burst into queries, and drop all answers.
func prepareFlood(conn net.Conn) error {
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0}}
	return util.WithDescriptor(conn.(syscall.Conn), func(fd int) error {
		return errors.Join(unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll),
			unix.SetsockoptInt(fd, unix.SOL_UDP, unix.UDP_SEGMENT, len(newBurst())/floodBurst))
	})
}

// newBurst returns queries of equal size: half of them for a steered name, the others for random names.
func newBurst() (burst []byte) {
	query := mustPack(newQuery("failover."+plan.Origin+".", dns.TypeA, netip.Prefix{}))
	const label = 12 + 1 // octets before the first letter of the name
	for i := range floodBurst {
		burst = append(burst, query...)
		if i%2 == 0 {
			continue
		}
		name, random := burst[len(burst)-len(query)+label:], rand.Uint64()
		for k := range len("failover") {
			name[k] = 'a' + byte(random>>(8*k))%26
		}
	}
	return burst
}
