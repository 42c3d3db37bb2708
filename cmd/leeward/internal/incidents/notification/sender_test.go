package notification

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leeward/cmd/leeward/internal/api"
)

// quickPace is a pace with very short delays.
var quickPace = Pace{Settle: time.Nanosecond, Step: time.Millisecond, First: time.Millisecond, Most: 10 * time.Millisecond}

// world has the incidents and the notes that all nodes see.
type world struct {
	mu        sync.Mutex
	incidents []api.Incident
	notes     []string
	counts    Counts
}

func (w *world) set(list ...api.Incident) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.incidents = list
}

func (w *world) options(node string, nodes ...string) Options {
	return Options{Node: node, Link: "https://ns1.example.net/#{id}", Pace: quickPace, Counts: &w.counts, Logger: slog.New(slog.DiscardHandler),
		Incidents: func() []api.Incident { w.mu.Lock(); defer w.mu.Unlock(); return slices.Clone(w.incidents) },
		Find:      func(string) *api.Incident { return nil },
		Nodes:     func() []string { return append(nodes, node) },
		Sent: func(prefix string) (list []string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			for _, n := range w.notes {
				if strings.HasPrefix(n, prefix) {
					list = append(list, n)
				}
			}
			return list
		},
		NoteSent: func(key string) error { w.mu.Lock(); defer w.mu.Unlock(); w.notes = append(w.notes, key); return nil },
		Claim:    func(string, time.Duration) (func(), bool) { return func() {}, true }}
}

func (w *world) count(result string) (n uint64) {
	w.counts.Visit(func(c Count, of uint64) {
		if c.Result == result {
			n += of
		}
	})
	return n
}

// run runs a sender until the end of the test.
func run(t *testing.T, sender *Sender) {
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- sender.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// newIncident returns an incident that began a minute ago.
func newIncident() api.Incident {
	i := outage(0)
	i.Start = time.Now().Add(-time.Minute)
	return i
}

// endIncident ends an incident now.
func endIncident(i api.Incident) api.Incident {
	end := time.Now()
	i.End, i.State = &end, "ended"
	return i
}

func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not in time: %s", what)
		}
	}
}

// The first node tries to send a notification, and fails. The next node sends it. Then no other node does.
func TestNextNodeSends(t *testing.T) {
	nodes := []string{"ns1", "ns2", "ns3"}
	i := newIncident()
	slices.SortFunc(nodes, func(a, b string) int { return Rank(a, i.ID, nodes) - Rank(b, i.ID, nodes) })
	w := &world{}
	w.set(i)
	var mu sync.Mutex
	var by []string
	target := func(works bool) Target {
		return Target{Name: "t", ID: "t", Send: func(_ context.Context, m Message) error {
			mu.Lock()
			defer mu.Unlock()
			by = append(by, m.Node)
			if !works {
				return errors.New("no route")
			}
			return nil
		}}
	}
	senders := map[string]*Sender{}
	for r, n := range nodes {
		o := w.options(n, nodes...)
		o.Pace.Step, o.Pace.First, o.Pace.Most = time.Hour, time.Hour, time.Hour
		senders[n] = NewSender(target(r > 0), o)
		senders[n].sendDue(t.Context())
	}
	if !slices.Equal(by, nodes[:1]) {
		t.Fatalf("tried by %q, want only the first", by)
	}
	for _, a := range senders[nodes[1]].attempts { // as if an hour had passed
		a.nextTry = time.Now()
	}
	for _, n := range nodes {
		senders[n].sendDue(t.Context())
	}
	for _, a := range senders[nodes[2]].attempts { // as if another hour had passed
		a.nextTry = time.Now()
	}
	for _, n := range nodes {
		senders[n].sendDue(t.Context())
	}
	if !slices.Equal(by, nodes[:2]) || w.count("told") != 1 || senders[nodes[0]].Problem() != "" {
		t.Errorf("tried by %q, sent %d times, %q", by, w.count("told"), senders[nodes[0]].Problem())
	}
}

// A node sends nothing twice, even if the cluster refuses its notes.
func TestRefusedNote(t *testing.T) {
	w := &world{}
	w.set(newIncident())
	o := w.options("ns1")
	o.NoteSent = func(string) error { return errors.New("too many notes") }
	n := 0
	sender := NewSender(Target{Name: "t", ID: "t", Send: func(context.Context, Message) error { n++; return nil }}, o)
	for range 5 {
		sender.sendDue(t.Context())
	}
	w.set(endIncident(newIncident()))
	for range 5 {
		sender.sendDue(t.Context())
	}
	if n != 2 {
		t.Errorf("sent %d times, want 2: open and ended", n)
	}
}

// All counters of a target start at 0.
func TestCounts(t *testing.T) {
	w := &world{}
	run(t, NewSender(Target{Name: "hook"}, w.options("ns1")))
	until(t, "all counters exist", func() bool {
		zeros := 0
		w.counts.Visit(func(c Count, n uint64) {
			if c.Target == "hook" && n == 0 {
				zeros++
			}
		})
		return zeros == 3
	})
}

// The end of the announced incident must not be the last word about one that it included, however old that is.
func TestIncludedIncidentOutlastsADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLevelWorld(t, "")
		w.first.Start = time.Now().Add(time.Minute - maxAge)
		w.second.Start = w.first.Start
		w.step("down+")
		w.first.Effect = nil
		w.set(w.second, endIncident(w.first))
		time.Sleep(2 * time.Minute)

		w.mu.Lock()
		defer w.mu.Unlock()
		if got := strings.Join(w.got, " "); got != "down Resolved down" {
			t.Error(got)
		}
	})
}
