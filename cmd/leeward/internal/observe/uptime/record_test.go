package uptime

import (
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
)

// The sums of a record are those of a list with a state for each second, also after restarts and folds.
func TestSums(t *testing.T) {
	random, r := rand.New(rand.NewPCG(1, 2)), newRecord()
	const start, name = 1_800_000_000, key(9)
	var seconds []state // of the name
	now := noData

	r.advance(start, false)
	r.set(name, change{Group: 1})
	for len(seconds) < 3*day {
		switch n := random.IntN(400); {
		case n == 0:
			seconds = append(seconds, make([]state, random.IntN(3000))...)
			r.advance(start+int64(len(seconds)), false)
		case n < 40:
			now = state(random.IntN(int(states)))
			r.set(1, change{State: now})
		}
		seconds = append(seconds, now)
		r.advance(start+int64(len(seconds)), true)
	}

	if n := len(r.Series[1]); n > maxChanges {
		t.Errorf("the series has %d changes", n)
	}
	for _, span := range []Span{Day, Month} {
		times := span.bounds(start + int64(len(seconds)))
		clocks := r.clocksAt(times)
		for i := range len(times) - 1 {
			var got, want [states]int
			for at := max(times[i], start); at < min(times[i+1], start+int64(len(seconds))); at++ {
				want[seconds[at-start]]++
			}
			r.add(&got, name, clocks[i], clocks[i+1])
			if got[noData], want[noData] = 0, 0; got != want {
				t.Errorf("%d days, bucket %d: got %v, want %v", span, i, got, want)
			}
		}
	}
}

func TestRetention(t *testing.T) {
	r := newRecord()
	r.advance(0, false)
	for k := range key(3) {
		r.set(k, change{State: well})
	}
	r.advance(5, true)
	r.set(1, change{State: down})
	r.set(2, change{})
	r.Failures[1], r.Failures[2] = failure{Start: 5}, failure{Start: 1, End: 5}
	r.Times[slot{1, 0, day}] = mean{1, 1}

	r.Runs[0].To = retention + 10
	r.shrink(1<<20, nil, retention+10)
	if len(r.Series) != 2 || len(r.Series[1]) != 1 || len(r.Failures) != 1 || len(r.Times) != 0 || r.Cut != 0 {
		t.Errorf("%+v", r)
	}
}

// saved returns a world whose file has two frames, and the length of the first.
func saved(t *testing.T) (w *world, content []byte, first int) {
	w = newWorld(t, records)
	w.pass(60)
	w.save()
	content, err := os.ReadFile(w.path())
	must(t, err)

	w.fail("203.0.113.1")
	w.pass(60)
	w.save()
	whole, err := os.ReadFile(w.path())
	must(t, err)
	return w, whole, len(content)
}

// After a kill, the time since the last save has no data.
func TestRestart(t *testing.T) {
	w, _, _ := saved(t)
	w.pass(3)
	w.restart()
	if w.history("www", Day).History.ProbeMS == nil {
		t.Error("the probe times are lost")
	}

	w.time = w.time.Add(3 * time.Second)
	w.pass(7)
	w.save()
	w.restart()
	w.expect("www", "60 67 0 0")
	f := w.SteeredName(nameOf("www")[0], seesAll).Targets[0].LastFailure
	if f == nil || f.End != nil || f.Start.Minute() != 1 || w.log.Len() > 0 {
		t.Errorf("last failure: %v, log: %s", f, &w.log)
	}
}

func TestDamagedFile(t *testing.T) {
	w, content, first := saved(t)
	for at := 1; at < len(content); at += 29 {
		flipped := []byte(string(content))
		flipped[at] ^= 0x10
		for _, damaged := range [][]byte{content[:at], flipped} {
			must(t, os.WriteFile(w.path(), damaged, 0o600))
			w.log.Reset()
			w.restart()
			if at < first {
				w.expect("www", "0 0 0 0")
			} else {
				w.expect("www", "60 0 0 0")
			}
			if w.log.Len() == 0 && at != first {
				t.Fatalf("no warning of damage at %d", at)
			}
		}
	}

	w.pass(5)
	w.save()
	w.restart()
	w.expect("www", "60 5 0 0")
	_, err := os.Stat(w.path() + ".unreadable")
	must(t, err)
}

func TestCannotSave(t *testing.T) {
	w, _, _ := saved(t)
	must(t, os.RemoveAll(w.dir))
	w.fail()
	w.pass(5)
	w.save()
	w.save()
	if !strings.Contains(w.problems(), "cannot save") || strings.Count(w.log.String(), "cannot save") != 1 {
		t.Errorf("problems: %s, log: %s", w.problems(), &w.log)
	}

	must(t, os.Mkdir(w.dir, 0o700))
	if w.save(); w.problems() != "[]" {
		t.Error(w.problems())
	}
	w.restart()
	w.expect("www", "65 60 0 0")
}

// The old process leaves the file alone, until the upgrade has failed.
func TestUpgrade(t *testing.T) {
	w, _, _ := saved(t)
	old := w.Recorder
	w.pass(5)
	old.Suspend()
	w.pass(5)
	w.save()
	w.restart()
	w.expect("www", "60 65 0 0")

	w.save()
	old.Resume()
	old.save()
	w.restart()
	w.expect("www", "60 70 0 0")
}

func TestFileIsBounded(t *testing.T) {
	w, content, _ := saved(t)
	w.file.room = 1
	w.save()
	w.save()
	if info, err := os.Stat(w.path()); err != nil || info.Size() >= int64(len(content)) {
		t.Error("the file was not replaced", err)
	}
}
