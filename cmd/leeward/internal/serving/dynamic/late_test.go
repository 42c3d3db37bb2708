package dynamic

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/update"
)

func largeUpdate(t *testing.T) update.Request {
	u := newUpdate(t, "www.example.com", "192.0.2.9")
	for i := range 1500 {
		u.Changes = append(u.Changes, newUpdate(t, fmt.Sprint("h", i, ".example.com"), "192.0.2.9").Changes...)
	}
	return u
}

func TestLargeZoneDoesNotDelayOthers(t *testing.T) {
	onSite(t, func(s *site) {
		s.up("one")
		n := s.running["one"]
		s.add("one", "first")
		for range mostBuilders {
			n.building <- struct{}{}
		}

		var large atomic.Pointer[update.Result]
		go func() { large.Store(new(n.Update(largeUpdate(s.t)))) }()
		time.Sleep(time.Second)
		grant := update.Request{Order: update.Grant, Token: update.Token{Name: "other", SHA256: [32]byte{1}}}
		if r := n.Update(grant); r.RCode != dns.RcodeSuccess || large.Load() != nil {
			s.t.Fatalf("while the zone is built: another update has %+v, and its own %+v", r, large.Load())
		}

		<-n.building
		time.Sleep(time.Second)
		if r, shown := large.Load(), n.shown.Load(); r == nil || r.RCode != dns.RcodeSuccess || shown.late != nil {
			s.t.Errorf("afterwards: %+v, with late zones %v", r, shown.late)
		}
	}, "one")
}

func TestPostponedZoneDoesNotDelayOthers(t *testing.T) {
	r, set := newRecords(t, t.TempDir()), zones.NewSet(parseZone(t))
	origin := name(t, "example.com")
	entry, _ := update.Evaluate(set, r.State(), []update.Request{newUpdate(t, "www.example.com", "192.0.2.9")})
	r.served.Store(r.served.Load().with(entry))

	for _, pending := range [][]zones.Name{{origin}, {origin}, nil} {
		r.AddTo(set, nil, time.Now())
		r.Postpone(pending)
		r.Published()

		shown, want := r.shown.Load(), uint64(1-len(pending))
		if shown.numberOf(origin) != want || shown.has(1) != (want == 1) || shown.numberOf(name(t, "example.org")) != 1 {
			t.Errorf("with %d pending: %+v", len(pending), shown)
		}
	}
}

// The leader asks for the server once to prepare a group, and once for its batch.
func TestSlowDecisionDoesNotDelayOtherZones(t *testing.T) {
	n := startNode(t, t.TempDir())
	n.add(t, "first.example.com", "192.0.2.9")

	var slow atomic.Bool
	server, preparing, result := n.Server, make(chan struct{}), make(chan update.Result)
	n.Server = func() update.Server {
		if !slow.Swap(true) {
			preparing <- struct{}{}
			<-preparing
		}
		return server()
	}
	go func() { result <- n.Update(largeUpdate(t)) }()
	<-preparing

	other := n.Update(update.Request{Order: update.Grant, Token: update.Token{Name: "other", SHA256: [32]byte{1}}})
	close(preparing)
	if own := <-result; other.RCode != dns.RcodeSuccess || own.RCode != dns.RcodeSuccess {
		t.Errorf("the other update has %+v, and the large one %+v", other, own)
	}
}
