package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leeward/cmd/leeward/internal/api"
)

// node is a node whose status the test changes.
type node struct {
	mu       sync.Mutex
	problems []string
	beats    int // shown as the age of a heartbeat, so that every status is different
	queries  uint64
	incident api.Incidents
}

func (n *node) feed() *Feed {
	return NewFeed(FeedOptions{Node: "ns1", Status: func() api.Status {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.beats++
		return api.Status{Node: "ns1", Problems: n.problems, Members: []api.Member{{Name: "ns2", HeartbeatAge: fmt.Sprint(n.beats), Differs: "0.0s"}}}
	}, Counters: func() api.Counters { return api.Counters{Queries: n.queries} }, Incidents: func() api.Incidents {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.incident
	}})
}

// change changes the problem and incidents of the node.
func (n *node) change(problem string, incidents ...api.Incident) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.problems, n.incident = []string{problem}, api.Incidents{Incidents: incidents}
}

// eventKinds returns the kinds of events that a reader has received.
func eventKinds(r *reader) (kinds []string) {
	for {
		select {
		case e := <-r.events:
			kind, _, _ := strings.Cut(strings.TrimPrefix(string(e), "event: "), "\n")
			kinds = append(kinds, kind)
		default:
			return kinds
		}
	}
}

func count(kinds []string, kind string) (n int) {
	for _, k := range kinds {
		if k == kind {
			n++
		}
	}
	return n
}

// runFeed runs a feed in virtual time.
func runFeed(t *testing.T, n *node, do func(*Feed)) {
	synctest.Test(t, func(t *testing.T) {
		f := n.feed()
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error)
		go func() { ended <- f.Run(ctx) }()
		do(f)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if f.join() != nil {
			t.Error("a feed that has ended accepts readers")
		}
	})
}

func TestFeedNewReader(t *testing.T) {
	runFeed(t, &node{}, func(f *Feed) {
		r := f.join()
		synctest.Wait()
		if got := fmt.Sprint(eventKinds(r)); got != "[status rates incident]" {
			t.Errorf("at first %s", got)
		}
	})
}

// Even if nothing changes, the feed sends the status every ten seconds, because the ages in it grow, and rates every two seconds.
func TestFeedRefresh(t *testing.T) {
	runFeed(t, &node{}, func(f *Feed) {
		r := f.join()
		time.Sleep(time.Second)
		synctest.Wait()
		eventKinds(r)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if got := eventKinds(r); count(got, "status") != 1 || count(got, "rates") != 5 || count(got, "incident") != 0 {
			t.Errorf("in ten seconds: %v", got)
		}
	})
}

func TestFeedChanges(t *testing.T) {
	n := &node{}
	runFeed(t, n, func(f *Feed) {
		r := f.join()
		time.Sleep(time.Second)
		synctest.Wait()
		eventKinds(r)
		n.change("northway is failing", api.Incident{ID: "1"})
		time.Sleep(feedInterval)
		synctest.Wait()
		if got := eventKinds(r); count(got, "status") != 1 || count(got, "incident") != 1 {
			t.Errorf("after a change: %v", got)
		}
		for i := range 40 { // a change every 50 ms
			n.change(strings.Repeat("!", i), api.Incident{ID: "1"})
			time.Sleep(50 * time.Millisecond)
		}
		synctest.Wait()
		if got := count(eventKinds(r), "status"); got < 3 || got > 5 {
			t.Errorf("%d statuses in two seconds of constant change", got)
		}
	})
}

// A reader that does not read is dropped, and does not delay others.
func TestFeedSlowReader(t *testing.T) {
	runFeed(t, &node{}, func(f *Feed) {
		slow, fast := f.join(), f.join()
		got := 0
		for range 60 {
			time.Sleep(time.Second)
			synctest.Wait()
			got += len(eventKinds(fast))
		}
		select {
		case <-slow.gone:
		default:
			t.Error("the slow reader was not dropped")
		}
		if got < 30 || f.readerCount() != 1 {
			t.Errorf("the other got %d events, %d readers left", got, f.readerCount())
		}
		f.leave(slow)
		f.leave(fast)
	})
}

func TestFeedMaxReaders(t *testing.T) {
	runFeed(t, &node{}, func(f *Feed) {
		for range maxReaders {
			if f.join() == nil {
				t.Fatal("refused")
			}
		}
		if f.join() != nil {
			t.Error("too many readers")
		}
	})
}

// A scene lists zones with errors or warnings before all other zones.
func TestScene(t *testing.T) {
	s := api.Status{}
	for i := range 5000 {
		z := api.Zone{Origin: fmt.Sprintf("z%d.example.", i)}
		if i == 4000 {
			z.Error = "line 3: unknown type"
		}
		if i == 4500 {
			z.Warnings = []string{"same serial"}
		}
		s.Zones = append(s.Zones, z)
	}
	scene := newScene(s)
	if scene.Zones != 5000 || scene.BadZones != 1 || len(scene.Status.Zones) != api.ListedFirst ||
		scene.Status.Zones[0].Origin != "z4000.example." || scene.Status.Zones[1].Origin != "z4500.example." || scene.Status.Zones[2].Origin != "z0.example." {
		t.Errorf("%d zones, %d bad, %+v", scene.Zones, scene.BadZones, scene.Status.Zones[:3])
	}
	if len(s.Zones) != 5000 || s.Zones[0].Origin != "z0.example." {
		t.Error("the status was modified")
	}
}

// The fingerprint of a status ignores ages and other values that change all the time. It changes with everything else.
func TestFingerprint(t *testing.T) {
	seen := time.Now()
	make := func() api.Status {
		return api.Status{Problems: []string{"clock of ns2 is off by 1.5 s"}, Findings: []api.Finding{{Text: "heard 1.5s ago"}}, Members: []api.Member{{Name: "ns2", HeartbeatAge: "0.1s", SheetAge: "1s", ClockSkew: "0.1s", Differs: "0.0s"}},
			Colos: []api.Colo{{Name: "ams", Demand: &api.Demand{Demand: 5}, Uplinks: []api.Uplink{{Reason: "ok", Seen: &seen, Ramp: &api.Ramp{Back: 41},
				Votes: []api.Vote{{Observer: "ns2", Up: true, Detail: "2 ms", Age: "0.1s"}}}}}},
			Services: []api.Service{{Check: "web", Votes: []api.Vote{{Observer: "ns2", Age: "0.1s"}}}}}
	}
	first := fingerprint(make())
	for i, change := range []func(*api.Status){
		func(s *api.Status) { s.Time = seen }, func(s *api.Status) { s.Members[0].HeartbeatAge = "0.2s" }, func(s *api.Status) { s.Members[0].ClockSkew = "0.2s" },
		func(s *api.Status) { s.Problems[0] = "clock of ns2 is off by 1.7 s" }, func(s *api.Status) { s.Findings[0].Text = "heard 1.7s ago" }, func(s *api.Status) { s.Colos[0].Demand.Demand = 6 },
		func(s *api.Status) { s.Colos[0].Uplinks[0].Seen = nil }, func(s *api.Status) { s.Colos[0].Uplinks[0].Ramp.Back = 42 },
		func(s *api.Status) { s.Colos[0].Uplinks[0].Votes[0].Age = "9s" }, func(s *api.Status) { s.Colos[0].Uplinks[0].Votes[0].Detail = "3 ms" },
		func(s *api.Status) { s.Services[0].Votes[0].Age = "9s" },
	} {
		s := make()
		before, _ := json.Marshal(s)
		change(&s)
		if string(fingerprint(s)) != string(first) {
			t.Errorf("row %d: the fingerprint has changed", i)
		}
		changed := make()
		change(&changed)
		if got, _ := json.Marshal(s); string(got) == string(before) {
			t.Errorf("row %d: the status has not changed", i)
		}
		if got, want := fmt.Sprint(len(fingerprint(s))), fmt.Sprint(len(fingerprint(changed))); got != want {
			t.Errorf("row %d: the status was modified", i)
		}
	}
	for i, change := range []func(*api.Status){
		func(s *api.Status) { s.Members[0].Differs = "3.0s" }, func(s *api.Status) { s.Problems = nil }, func(s *api.Status) { s.Findings[0].Do = "restart ns2" },
		func(s *api.Status) { s.Colos[0].Uplinks[0].Reason = "timeout" }, func(s *api.Status) { s.Colos[0].Uplinks[0].Votes[0].Up = false },
		func(s *api.Status) { s.Overrides = []api.Override{{Target: "colo:ams"}} },
	} {
		s := make()
		if change(&s); string(fingerprint(s)) == string(first) {
			t.Errorf("row %d: the fingerprint has not changed", i)
		}
	}
}

func TestFingerprintOfOvertakes(t *testing.T) {
	of := func(state string, ms float64) string {
		o := api.Overtake{State: state, Order: []api.RoundTrip{{Colo: "ams", Ms: ms}}}
		return string(fingerprint(api.Status{Beacon: &api.Beacon{Overtakes: []api.Overtake{o}}}))
	}
	if moved := of(api.DetourMoved, 20); moved != of(api.DetourMoved, 40) || moved == of(api.DetourOverLimit, 20) {
		t.Error("the fingerprint must follow the state of an overtake, and not its round trips")
	}
}

func TestMeter(t *testing.T) {
	at := time.Now()
	m := &meter{}
	for i, row := range []struct {
		queries uint64
		want    float64
	}{{1000, 0}, {1100, 50}, {1100, 0}, {40, 20}, {40, 0}} {
		m.update(api.Counters{Queries: row.queries, Rcodes: map[string]uint64{"NOERROR": row.queries}}, at.Add(time.Duration(i)*2*time.Second))
		if m.rates.Queries != row.want || m.rates.Rcodes["NOERROR"] != row.want {
			t.Errorf("update %d: %+v", i, m.rates)
		}
	}
	if got := fmt.Sprint(m.rates.History); got != "[50 0 20 0]" {
		t.Errorf("history %s", got)
	}
	for i := range 1000 {
		m.update(api.Counters{}, at.Add(time.Hour+time.Duration(i)*time.Second))
	}
	if len(m.rates.History) != ratesHistory {
		t.Errorf("%d points in the history", len(m.rates.History))
	}
}
