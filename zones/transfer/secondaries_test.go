package transfer

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"leeward/zones"
)

// The zone has refresh 3600, retry 600 and expire 86400. Its primary answers, is silent until the zone expires, and
// returns.
func TestLifeOfASecondary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start(example(t))
		defer func() { w.stop() }()
		w.want("example.com: never transferred yet")
		time.Sleep(10 * time.Second) // four tries: immediately, and then after pauses of slightly less than 1, 2 and 4 s
		synctest.Wait()
		if n := w.newFetches(); n != 4 {
			t.Errorf("%d tries in the first 10 s, want 4", n)
		}
		w.put(smallZone(t, 7, ""))
		time.Sleep(10 * time.Second)
		w.want("example.com 7")
		w.newFetches()

		time.Sleep(time.Hour)
		synctest.Wait()
		if n := w.newFetches(); n != 1 {
			t.Errorf("%d fetches in an hour, want 1", n)
		}
		w.put(smallZone(t, 8, ""))
		time.Sleep(time.Hour)
		w.want("example.com 8")

		w.die(true)
		checked := w.Status()[0].Checked
		w.newFetches()
		time.Sleep(24*time.Hour - time.Since(checked) - time.Second)
		w.want("example.com 8")
		if n := w.newFetches(); n < 130 || n > 160 {
			t.Errorf("%d tries in a day without an answer, want one each 600 s or a little less", n)
		}
		if s := w.Status()[0]; s.Error == "" || s.State != Serving {
			t.Errorf("status %+v", s)
		}
		time.Sleep(2 * time.Second)
		w.want(fmt.Sprintf("example.com: expired at %s; no primary has answered since %s",
			checked.Add(24*time.Hour).UTC().Format(time.RFC3339), checked.UTC().Format(time.RFC3339)))
		if s := w.Status()[0]; s.State != Expired || s.Serial != 8 {
			t.Errorf("status %+v", s)
		}

		w.die(false)
		time.Sleep(11 * time.Minute)
		w.want("example.com 8") // the same version, back in service
	})
}

func TestNotify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.put(smallZone(t, 7, ""))
		w.start(example(t))
		defer func() { w.stop() }()
		w.want("example.com 7")
		w.newFetches()
		w.put(smallZone(t, 8, ""))
		origin := name(t, "example.com")
		for _, row := range []struct {
			what    string
			do      func()
			fetches int
			served  string
		}{
			{"serial that is served", func() { w.Notify(origin, one.Addr(), 7, true) }, 0, "example.com 7"},
			{"serial behind", func() { w.Notify(origin, one.Addr(), 6, true) }, 0, "example.com 7"},
			{"another zone", func() { w.Notify(name(t, "example.net"), one.Addr(), 8, true) }, 0, "example.com 7"},
			{"serial ahead", func() { w.Notify(origin, one.Addr(), 8, true) }, 1, "example.com 8"},
			{"no serial", func() { w.Notify(origin, one.Addr(), 0, false) }, 1, "example.com 8"},
			{"refresh", func() { _ = w.Refresh(origin, false) }, 1, "example.com 8"},
			{"refresh anew, to a serial that went back", func() {
				w.put(smallZone(t, 3, ""))
				_ = w.Refresh(origin, true)
			}, 1, "example.com 3"},
			{"many at once, while a fetch is under way", func() {
				w.fetchTime = time.Second
				_ = w.Refresh(origin, false)
				synctest.Wait()
				for range 100 {
					w.Notify(origin, one.Addr(), 9, true)
				}
				w.put(smallZone(t, 9, ""))
				time.Sleep(3 * time.Second)
			}, 2, "example.com 9"},
		} {
			row.do()
			synctest.Wait()
			if n := w.newFetches(); n != row.fetches || w.zonesText() != row.served {
				t.Errorf("%s: %d fetches, %s; want %d, %s", row.what, n, w.zonesText(), row.fetches, row.served)
			}
		}
		if err := w.Refresh(name(t, "example.net"), false); err == nil {
			t.Error("refreshed what is not fetched")
		}
	})
}

func TestBoundedFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.fetchTime = time.Second
		var list []Secondary
		for i := range 35 {
			list = append(list, Secondary{Origin: name(t, fmt.Sprintf("n%d.example", i)), Primaries: []Primary{{Addr: one}}})
		}
		w.start(list...)
		defer func() { w.stop() }()
		time.Sleep(3900 * time.Millisecond)
		synctest.Wait()
		if w.most != 10 || w.newFetches() < 35 {
			t.Errorf("%d at once, want 10", w.most)
		}
	})
}

// Each publication takes one second, while 2,000 zones arrive within minutes. Most of the time must remain for fetches. In the end, all
// zones must be there.
func TestManyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.fetchTime = time.Second
		var list []Secondary
		for i := range 2000 {
			origin := name(t, fmt.Sprintf("n%d.example", i))
			list = append(list, Secondary{Origin: origin, Primaries: []Primary{{Addr: one}}})
			z, err := buildCatalog(origin, nil, 7)
			if err != nil {
				t.Fatal(err)
			}
			w.put(z)
		}
		told := 0
		w.servedChanged = func() { told++; time.Sleep(time.Second) }
		w.start(list...)
		defer func() { w.stop() }()
		time.Sleep(4 * time.Minute)
		synctest.Wait()
		if told > 30 {
			t.Errorf("published %d times in four minutes, each time for a second", told)
		}
		for _, z := range w.Zones() {
			if z.Unready() != "" {
				t.Fatalf("%s: %s", z.Origin().Bare(), z.Unready())
			}
		}
	})
}

// Each row shows what is served after a start without a primary, given the time since the primary's last answer.
func TestRestart(t *testing.T) {
	for _, row := range []struct {
		away   time.Duration
		clocks bool
		served string
	}{
		{time.Minute, true, "example.com 7"},
		{23 * time.Hour, true, "example.com 7"},
		{25 * time.Hour, true, "example.com: expired at 2000-01-02T00:00:00Z; no primary has answered since 2000-01-01T00:00:00Z"},
		{25 * time.Hour, false, "example.com 7"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.put(smallZone(t, 7, ""))
			w.start(example(t))
			w.want("example.com 7")
			w.stop()
			w.die(true)
			if !row.clocks {
				w.clock = filepath.Join(t.TempDir(), "another.json")
			}
			time.Sleep(row.away)
			w.start(example(t))
			w.want(row.served)
			w.stop()

			w.die(false)
			w.wholeFetches = 0
			w.start(example(t))
			w.want("example.com 7")
			if (w.wholeFetches > 0) == row.clocks {
				t.Errorf("%d fetches of the whole zone, with clocks %t", w.wholeFetches, row.clocks)
			}
			w.stop()

			w.start()
			w.want("")
			if len(w.keep.kept) > 0 {
				t.Error("what is no longer configured is still kept")
			}
			w.stop()
		})
	}
}

// A zone is removed and added again while it is fetched.
func TestConfigureWhileFetching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.put(smallZone(t, 7, ""))
		w.fetchTime = time.Second
		w.start(example(t))
		defer func() { w.stop() }()
		w.want("example.com: never transferred yet")
		w.Configure(nil, nil)
		w.want("")
		w.Configure([]Secondary{example(t)}, nil)
		time.Sleep(3 * time.Second)
		w.want("example.com 7")
		w.Configure([]Secondary{example(t)}, []zones.Name{name(t, "Example.COM")})
		w.want("")
		if len(w.keep.kept) != 0 {
			t.Error("a zone that is now of a file is still kept")
		}
	})
}

// Each row has the primaries in the order in which they are queried.
func TestOrderOfPrimaries(t *testing.T) {
	z := &secondary{config: zoneConfig{Secondary: Secondary{Primaries: []Primary{{Addr: one}, {Addr: two}}}}}
	for _, row := range []struct {
		asked  netip.Addr
		failed netip.AddrPort
		want   netip.AddrPort
	}{
		{netip.Addr{}, netip.AddrPort{}, one},
		{two.Addr(), netip.AddrPort{}, two},
		{netip.Addr{}, one, two},
		{one.Addr(), one, one},
	} {
		z.notifiedBy = row.asked
		if got := z.primaryOrder([]netip.AddrPort{row.failed}); len(got) != 2 || got[0].Addr != row.want {
			t.Errorf("%+v: %v", row, got)
		}
	}
}

// A primary that has failed is asked last until it answers. Otherwise every second fetch would wait for it.
func TestFailedPrimaryStaysLast(t *testing.T) {
	z := &secondary{config: zoneConfig{Secondary: Secondary{Primaries: []Primary{{Addr: one}, {Addr: two}}}}, latest: smallZone(t, 7, "")}
	for i, row := range []struct {
		result fetchResult
		first  netip.AddrPort
	}{
		{fetchResult{failed: []Primary{{Addr: one}}}, two},
		{fetchResult{unasked: []Primary{{Addr: one}}}, two},
		{fetchResult{}, one},
	} {
		row.result.answered = true
		z.apply(row.result, time.Unix(int64(i), 0))
		if got := z.primaryOrder(z.failed); got[0].Addr != row.first {
			t.Errorf("after fetch %d: %v", i, got)
		}
	}
}

// If the sender of a NOTIFY is slow, another primary may send an older version than the sender has. So the sender is queried again at once.
func TestSlowSenderOfNotify(t *testing.T) {
	z := &secondary{config: zoneConfig{Secondary: Secondary{Primaries: []Primary{{Addr: two}, {Addr: one}}}}, latest: smallZone(t, 7, ""), notifiedBy: one.Addr()}
	slow := []Primary{{Addr: one}}
	for i, row := range []struct {
		result fetchResult
		again  bool
		first  netip.AddrPort
	}{
		{fetchResult{zone: smallZone(t, 8, ""), failed: slow}, true, one},
		{fetchResult{failed: slow}, false, two}, // nobody has a newer version
	} {
		row.result.answered = true
		now := time.Unix(int64(i), 0)
		z.apply(row.result, now)
		if got := z.primaryOrder(z.failed); z.nextRefresh.Equal(now) != row.again || got[0].Addr != row.first {
			t.Errorf("after fetch %d: again at %v, from %v", i, z.nextRefresh, got)
		}
	}
}

func TestSlowPublicationDelaysTheNextLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, published := &Secondaries{wake: make(chan struct{}, 1), changed: true}, make(chan bool)
		go s.Run(t.Context(), func() { published <- true })
		time.Sleep(5 * time.Second)
		s.mu.Lock()
		s.changed = true
		s.mu.Unlock()
		s.wakeUp()

		<-published
		began := time.Now()
		if <-published; time.Since(began) > longestPublishPause {
			t.Errorf("paused for %v", time.Since(began))
		}
	})
}

func TestCopyIsSavedWhenThereIsSpaceAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.keep.full.Store(true)
		w.put(smallZone(t, 7, ""))
		w.start(example(t))
		defer func() { w.stop() }()

		time.Sleep(10 * time.Minute)
		origin, err := w.Unsaved()
		if origin.Bare() != "example.com" || !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("with a full disk: %q, %v", origin, err)
		}

		w.keep.full.Store(false)
		time.Sleep(saveAgainAfter + time.Second)
		_, err = w.Unsaved()
		if _, missing := w.keep.Load(origin, nil); err != nil || missing != nil {
			t.Errorf("with free space: %v, %v", err, missing)
		}
	})
}
