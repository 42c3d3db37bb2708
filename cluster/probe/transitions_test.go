package probe

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"leeward/dnsserver/interop/testenv"
	"leeward/steering"
)

// The test has the rows of the table above nextState(), for a target that is presumed down.
func TestTargetPresumedDownHasToRise(t *testing.T) {
	for _, c := range []struct{ name, results, want string }{
		{"nothing known", "", "none"},
		{"a success is not enough", "P", "none"},
		{"nor are four", "PPPP", "none"},
		{"five are", "PPPPP", "up"},
		{"slow ones too", "SSSSS", "up"},
		{"those of rechecks do not count", "PPPPpppp", "none"},
		{"a failure starts the count anew", "PPPPFPPPP", "none"},
		{"it keeps failing in part", "PPPFPPPFPPPF", "down lost"},
		{"five failures are not enough to fall", "FFFFF", "none"},
		{"six are", "FFFFFF", "down lost"},
		{"and rise like any", "FFFFFFPPPPP", "up"},
	} {
		h := newHistory(1, defaultRules, true)
		play(h, epoch, c.results)
		if got := describeVote(h); got != c.want {
			t.Errorf("%s: after %q the vote is %q, want %q", c.name, c.results, got, c.want)
		}
		if up := c.want == "up"; h.vote.Rose != up {
			t.Errorf("%s: after %q the vote rose: %v, want %v", c.name, c.results, h.vote.Rose, up)
		}
	}
}

func TestRoseIsUpAfterDown(t *testing.T) {
	tenOfThirty := strings.Repeat("FPP", 10)
	for _, c := range []struct {
		name, results string
		want          bool
	}{
		{"up from the start", "PPP", false},
		{"down", "PFFFFFF", false},
		{"up after down", "FFFFFFPPPPP", true},
		{"up after down, for long", "FFFFFFPPPPP" + strings.Repeat("P", 100), true},
		{"down again", "FFFFFFPPPPPFFFFFF", false},
		{"lossy after it rose", "FFFFFFPPPPP" + tenOfThirty, false},
		{"up after lossy", "FFFFFFPPPPP" + tenOfThirty + strings.Repeat("P", 22), false},
	} {
		h := newHistory(1, defaultRules, false)
		play(h, epoch, c.results)
		if h.vote.Rose != c.want {
			t.Errorf("%s: rose is %v, want %v", c.name, h.vote.Rose, c.want)
		}
	}
}

// The doubt of a vote is the time between the first of the consecutive failures and the fall. Failures before the last success do not
// count.
func TestDoubtIsTheTimeThatAFallTook(t *testing.T) {
	h := newHistory(1, defaultRules, false)
	now := play(h, epoch, "PFFP")
	play(h, now, "FFFFF")
	if h.vote.Doubt != 0 {
		t.Errorf("before the fall the doubt is %v", h.vote.Doubt)
	}
	now = play(h, now.Add(5*time.Second), "F")
	if want := 5*time.Second + 400*time.Millisecond; h.vote.State != steering.VoteDown || h.vote.Doubt != want {
		t.Errorf("the vote is %v with a doubt of %v, want %v", h.vote.State, h.vote.Doubt, want)
	}
	play(h, now, "FFFPPPPP")
	if h.vote.State != steering.VoteUp || h.vote.Doubt != 0 {
		t.Errorf("after the rise the vote is %v with a doubt of %v", h.vote.State, h.vote.Doubt)
	}
}

func TestSinceIsTheLastChangeOfStateToTheMillisecond(t *testing.T) {
	h := newHistory(1, defaultRules, false)
	now := play(h, epoch, "PPPFFFFFF")
	down := now.Truncate(time.Millisecond)
	now = play(h, now, "FFPPPP")
	if h.vote.State != steering.VoteDown || h.vote.Since != down {
		t.Errorf("after a fall at %v the vote is %v since %v", down, h.vote.State, h.vote.Since)
	}
	now = play(h, now, "P")
	up := now.Truncate(time.Millisecond)
	play(h, now, "PPFP")
	if h.vote.State != steering.VoteUp || h.vote.Since != up {
		t.Errorf("after a rise at %v the vote is %v since %v", up, h.vote.State, h.vote.Since)
	}
	if h.vote.Since.Location() != time.UTC {
		t.Errorf("since is in %v", h.vote.Since.Location())
	}
}

// flap is a target that alternates between up and down.
type flap struct {
	up, down       time.Duration
	phase          time.Duration
	probeWhileDown func() (time.Duration, error) // latency and error of its probes while it is down
}

func (f flap) String() string { return fmt.Sprintf("%v up, %v down", f.up, f.down) }

func (f flap) at(t time.Duration) (time.Duration, error) {
	if (t+f.phase)%(f.up+f.down) < f.up {
		return 20 * time.Millisecond, nil
	}
	return f.probeWhileDown()
}

// turns is a log handler that records when the votes of each target changed their state.
type turns struct {
	slog.Handler
	mu sync.Mutex
	at map[steering.TargetID][]time.Time
}

func (t *turns) Enabled(context.Context, slog.Level) bool { return true }

func (t *turns) Handle(_ context.Context, r slog.Record) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Attrs(func(a slog.Attr) bool {
		if id, ok := a.Value.Any().(steering.TargetID); ok {
			t.at[id] = append(t.at[id], time.Now())
		}
		return true
	})
	return nil
}

// maxChanges returns the maximum number of changes in any period of this length.
func maxChanges(at []time.Time, within time.Duration) (n int) {
	for i, from := range at {
		k := 0
		for _, t := range at[i:] {
			if t.Sub(from) < within {
				k++
			}
		}
		n = max(n, k)
	}
	return n
}

// measureChanges probes flapping targets for a while. It returns the most frequently changing target, and its highest number of changes in
// any minute.
func measureChanges(t *testing.T, remember, during time.Duration, flaps []flap) (worst int, whose flap) {
	synctest.Test(t, func(t *testing.T) {
		log := &turns{at: map[steering.TargetID][]time.Time{}}
		p := New(Options{Hold: remember, Logger: slog.New(log)})
		began := time.Now()
		p.checkFunc = func(ctx context.Context, addr netip.Addr) error {
			a := addr.As4()
			return world(flaps[binary.BigEndian.Uint32(a[:])].at).ask(began)(ctx, addr)
		}
		var a Assignment
		spacing := steering.TargetID(math.MaxUint64 / uint64(len(flaps)))
		for i := range flaps {
			addr := netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, uint32(i))))
			a.Targets = append(a.Targets, steering.Target{ID: steering.TargetID(i) * spacing, Addr: addr})
		}
		p.Assign(a)
		withRunning(t, p, func() { time.Sleep(during) })
		for id, at := range log.at {
			if n := maxChanges(at, time.Minute); n > worst {
				worst, whose = n, flaps[id/spacing]
			}
		}
	})
	return worst, whose
}

// Votes change no more often than the package documentation says. The test uses the worst patterns.
func TestFlappingIsDamped(t *testing.T) {
	testenv.Long(t)
	const s = time.Second
	times := []time.Duration{s / 2, s, 2 * s, 3 * s, 5 * s, 6 * s, 10 * s, 20 * s, 120 * s}
	var flaps []flap
	for _, up := range times {
		for _, down := range times {
			for phase := range time.Duration(2) {
				flaps = append(flaps, flap{up, down, (up + down) * phase / 2, refused}, flap{up, down, (up + down) * phase / 2, silent})
			}
		}
	}
	for _, c := range []struct {
		remember       time.Duration
		bound, highest int
	}{
		{10 * time.Minute, 12, 6},
		{0, 20, 20}, // two changes in every rise+1 intervals
	} {
		worst, whose := measureChanges(t, c.remember, 3*time.Minute, flaps)
		if worst != c.highest {
			t.Errorf("remember %v: %d changes in a minute, of a target %v; want %d", c.remember, worst, whose, c.highest)
		}
		for _, e := range []adversary{{}, {lossy: true}} {
			if n := e.changes(t, c.remember); n > c.bound {
				t.Errorf("remember %v: an enemy (%+v) made %d changes in a minute, the bound is %d", c.remember, e, n, c.bound)
			}
		}
	}
}

// adversary is a target that reacts to its vote: it fails as soon as it is voted up, and answers as soon as it is voted down. If lossy
// is set, it still answers some probes while it is voted up, so that it becomes lossy before it falls.
type adversary struct{ lossy bool }

// changes returns the maximum number of changes of its vote in any minute, over ten minutes.
func (e adversary) changes(t *testing.T, remember time.Duration) (worst int) {
	log := &turns{at: map[steering.TargetID][]time.Time{}}
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{Hold: remember, Logger: slog.New(log)})
		var mu sync.Mutex
		row := 0 // number of consecutive refusals
		p.checkFunc = func(context.Context, netip.Addr) error {
			votes := p.Votes()
			mu.Lock()
			defer mu.Unlock()
			row++
			switch {
			case len(votes) == 0, votes[0].State == steering.VoteDown,
				e.lossy && votes[0].State == steering.VoteUp && row == p.checks[""].Fall:
				row = 0
				return nil
			}
			return syscall.ECONNREFUSED
		}
		p.Assign(Assignment{Targets: targets(0)})
		withRunning(t, p, func() { time.Sleep(10 * time.Minute) })
	})
	return maxChanges(log.at[0], time.Minute)
}
