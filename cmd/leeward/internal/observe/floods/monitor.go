// Package floods notices floods of queries, and finds out what they consist of.
package floods

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/trouble"
	"leeward/internal/util"
)

// Options has what a Monitor needs from its node.
type Options struct {
	Count    func() Counters
	Tap      func(dnsserver.Tap) (end func())         // shows exchanges to a function
	Enforced func() bool                              // queries over the rate limit get truncated answers
	Crowd    func() (network netip.Prefix, conns int) // network with more than half of all possible TCP connections, if conns is not 0
	Logger   *slog.Logger
}

// Counters are numbers of queries since the start.
type Counters struct {
	All     uint64 // that the server has read
	Missing uint64 // for names that do not exist
	Limited uint64 // over the rate limit
	Lost    uint64 // that the system has dropped, because the server did not read them in time

	Withheld uint64 // that lead to an error, which was not sent because the server was busy
}

// since returns how much the counters have grown.
func (c Counters) since(before Counters) Counters {
	return Counters{c.All - before.All, c.Missing - before.Missing, c.Limited - before.Limited, c.Lost - before.Lost, c.Withheld - before.Withheld}
}

// Monitor looks for floods every few seconds.
type Monitor struct {
	Options
	flood atomic.Pointer[flood] // nil: none
}

// flood describes the queries of a flood.
type flood struct {
	quiet   int // intervals since the last one with a flood
	kind    kind
	worst   kind   // since the beginning; lower is worse
	perSec  uint64 // queries of this kind a second
	busy    bool   // errors are not sent
	content string // what most of them have in common
}

// New returns a monitor. It does nothing until Run is called.
func New(o Options) *Monitor { return &Monitor{Options: o} }

const (
	interval   = 5 * time.Second
	sampleTime = time.Second

	quietIntervals = 3 // without a flood, before it counts as ended
)

// Run looks for floods until the context ends.
func (m *Monitor) Run(ctx context.Context) error {
	before := m.Count()
	for range util.Every(ctx, interval) {
		now := m.Count()
		m.update(ctx, kindOf(now.since(before)), now.since(before))
		before = now
	}
	return nil
}

// update describes the flood of the last interval. It logs when a flood begins, becomes worse and ends.
func (m *Monitor) update(ctx context.Context, k kind, counts Counters) {
	was := m.flood.Load()
	switch {
	case k == none && was == nil:
		return
	case k == none && was.quiet < quietIntervals:
		quieter := *was
		quieter.quiet++
		m.flood.Store(&quieter)
		return
	case k == none:
		m.flood.Store(nil)
		m.Logger.Info("the flood of queries has ended")
		return
	}
	f := &flood{kind: k, worst: k, perSec: k.count(counts) / uint64(interval/time.Second), busy: counts.Withheld > 0, content: m.sample(ctx, k)}
	if was != nil {
		f.worst = min(k, was.worst)
	}
	m.flood.Store(f)
	if was == nil || f.worst < was.worst {
		done, advice := f.measures(m.Enforced())
		m.Logger.Warn("flood of queries", "per_second", f.perSec, "kind", k.String(), "content", f.content, "done", done, "do", advice)
	}
}

// sample looks at the queries of a moment, and returns what most of them have in common.
func (m *Monitor) sample(ctx context.Context, k kind) string {
	s := newSample(k == missing)
	defer m.Tap(s.offer)()
	select {
	case <-ctx.Done():
	case <-s.full:
	case <-time.After(sampleTime):
	}
	return s.summary()
}

// Problems reports a flood, and what is done about it.
func (m *Monitor) Problems(to *api.Findings) {
	if network, conns := m.Crowd(); conns > 0 {
		to.Add(trouble.Flood, trouble.ThisNode,
			"%s has %d TCP connections, more than half of dns.tcp.connections. At the limit, it loses its own first",
			network, conns)
	}
	f := m.flood.Load()
	if f == nil {
		return
	}
	text := fmt.Sprintf("a flood of queries: %d a second %s", f.perSec, f.kind)
	switch {
	case f.content == "":
	case f.kind == missing:
		text += ": " + f.content
	default:
		text += "; of all queries, " + f.content
	}
	done, advice := f.measures(m.Enforced())
	kind := trouble.Flood
	if f.kind == lost {
		kind = trouble.QueriesLost
	}
	to.Add(kind, trouble.ThisNode, "%s. %s", text, done).Do("%s", advice)
}

// Rates returns the queries per second of the present flood by kind. Without a flood, all are 0.
func (m *Monitor) Rates() map[string]uint64 {
	rates := map[string]uint64{}
	for k := none + 1; k < kinds; k++ {
		rates[k.label()] = 0
	}
	if f := m.flood.Load(); f != nil {
		rates[f.kind.label()] = f.perSec
	}
	return rates
}

// kind is what makes a flood.
type kind int

const (
	none kind = iota
	lost
	limited
	missing
	withheld
	kinds
)

// kindOf decides whether there is a flood, from the queries of an interval. The first row that fits applies:
//
//	queries                                                       kind
//	more than 1 %, and 100 a second, are lost                     lost
//	more than 100 a second are over the rate limit                limited
//	more than 1,000 a second, and half of all, are for names
//	that do not exist                                             missing
//	more than 100 a second lead to errors that are not sent       withheld
//	any                                                           none
func kindOf(c Counters) kind {
	second := uint64(interval / time.Second)
	switch {
	case c.Lost > 100*second && 100*c.Lost > c.All:
		return lost
	case c.Limited > 100*second:
		return limited
	case c.Missing > 1000*second && 2*c.Missing > c.All:
		return missing
	case c.Withheld > 100*second:
		return withheld
	}
	return none
}

// label returns the name of the kind in the metrics.
func (k kind) label() string {
	return [...]string{lost: "lost", limited: "limited", missing: "missing", withheld: "overload"}[k]
}

func (k kind) String() string {
	return [...]string{lost: "are lost, because the server is busy", limited: "are over dns.limit", missing: "are for names that do not exist",
		withheld: "lead to errors"}[k]
}

func (k kind) count(c Counters) uint64 {
	return [...]uint64{lost: c.Lost, limited: c.Limited, missing: c.Missing, withheld: c.Withheld}[k]
}

// measures returns what the server does about a flood, and what an operator can do.
//
//	kind               the server                  done                          to do
//	lost               is busy                     existing names first          filter, or add nodes
//	limited            enforces the limit          truncated answers             -
//	limited            only counts                 nothing                       enforce the limit
//	missing            is busy                     no answers                    -
//	missing            keeps up                    nothing                       -
//	withheld           is busy                     no answers                    -
func (f *flood) measures(enforced bool) (done, advice string) {
	switch {
	case f.kind == lost:
		return "Names that exist are answered first", "filter these queries in front of the server, or move its addresses to more nodes"
	case f.kind == limited && enforced:
		return "Their answers are truncated", ""
	case f.kind == limited:
		return "They are answered", "if they come from an attack, set dns.limit.mode to on"
	case f.busy:
		return "They get no answer while the server is overloaded, so that other queries do", ""
	}
	return "They are answered", ""
}

// Count reads the counters of a server whose sockets have lost the given number of queries.
func Count(server *dnsserver.Server, overflows uint64) Counters {
	c := Counters{Lost: overflows}
	server.Count(dnsserver.Counts{
		Query: func(_ dnsserver.Transport, _ int, n uint64) { c.All += n },
		Response: func(_ dnsserver.Transport, rcode int, n uint64) {
			if rcode == dns.RcodeNameError {
				c.Missing += n
			}
		},
		Limited: func(n uint64) { c.Limited = n },
		Dropped: func(reason string, n uint64) {
			if reason == "overload" {
				c.Withheld = n
			}
		},
	})
	return c
}

// sampleSize is the number of queries that are enough to see what a flood consists of.
const sampleSize = 1000

// sample counts what queries have in common.
type sample struct {
	full    chan struct{} // closed when there are enough queries
	missing bool          // count only queries for names that do not exist, or without an answer

	mu                                     sync.Mutex
	size                                   int
	names, zones, answers, types, networks map[string]int
}

func newSample(missing bool) *sample {
	return &sample{missing: missing, full: make(chan struct{}), names: map[string]int{}, zones: map[string]int{}, answers: map[string]int{}, types: map[string]int{}, networks: map[string]int{}}
}

// offer counts exchanges. It is a dnsserver.Tap, so it skips exchanges instead of waiting.
func (s *sample) offer(batch []dnsserver.Exchange) {
	if !s.mu.TryLock() {
		return
	}
	defer s.mu.Unlock()
	for i := range batch {
		if s.size == sampleSize {
			return
		}
		x := &batch[i]
		question, ok := x.Question()
		if !ok || question.Name == "" || s.missing && x.Rcode() != dns.RcodeNameError && len(x.Response) > 0 {
			continue
		}
		s.names[question.Name.Lower().Bare()]++
		if zone := x.Zone(question); zone != nil {
			s.zones[zone.Origin().Bare()]++
		}
		if x.Rcode() == dns.RcodeNameError && !s.missing {
			s.answers["names that do not exist"]++
		}
		s.types[dns.Type(question.Type).String()]++
		s.networks[networkOf(x.Client.Addr()).String()]++
		if s.size++; s.size == sampleSize {
			close(s.full)
		}
	}
}

// networkOf returns the network that a client is probably in.
func networkOf(client netip.Addr) netip.Prefix {
	bits := 48
	if client.Is4() {
		bits = 24
	}
	return netip.PrefixFrom(client, bits).Masked()
}

// summary returns the name, answer, type and network of at least a third of the queries, such as "60 % for www.example.com, 98 % of type
// A". If the names differ, it returns their zone.
func (s *sample) summary() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := s.names
	if _, count := mostFrequent(names); 3*count < s.size {
		names = s.zones
	}
	var parts []string
	for _, c := range []struct {
		format string
		counts map[string]int
	}{{"%d %% for %s", names}, {"%d %% for %s", s.answers}, {"%d %% of type %s", s.types}, {"%d %% from %s", s.networks}} {
		if value, count := mostFrequent(c.counts); 3*count >= s.size && count > 0 {
			parts = append(parts, fmt.Sprintf(c.format, 100*count/s.size, value))
		}
	}
	return strings.Join(parts, ", ")
}

func mostFrequent(counts map[string]int) (value string, count int) {
	for v, n := range counts {
		if n > count || n == count && v < value {
			value, count = v, n
		}
	}
	return value, count
}
