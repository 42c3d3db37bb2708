package util

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoops(t *testing.T) {
	for want, loop := range map[string]func(context.Context, time.Duration) iter.Seq[time.Time]{
		"[2s 4s]":    Every,
		"[0s 2s 4s]": NowAndEvery,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()

			var got []time.Duration
			start := time.Now()
			for now := range loop(ctx, 2*time.Second) {
				got = append(got, now.Sub(start))
			}
			if fmt.Sprint(got) != want || time.Since(start) != 5*time.Second {
				t.Errorf("got %v until %s, want %s until 5s", got, time.Since(start), want)
			}
		})
	}
}

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()

		start := time.Now()
		if err := Sleep(ctx, 2*time.Second); err != nil || time.Since(start) != 2*time.Second {
			t.Errorf("%v after %s", err, time.Since(start))
		}
		if err := Sleep(ctx, time.Hour); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != 3*time.Second {
			t.Errorf("%v after %s", err, time.Since(start))
		}
	})
}

func TestInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := InParallel([]error{errors.New("a"), nil, errors.New("b")}, func(err error) error {
			time.Sleep(time.Second)
			return err
		})
		if fmt.Sprint(err) != "a\nb" || time.Since(start) != time.Second {
			t.Errorf("%v after %s", err, time.Since(start))
		}
	})
}

func TestBackoff(t *testing.T) {
	for n, seconds := range map[int]time.Duration{-1: 1, 0: 1, 1: 2, 4: 16, 5: 30, 34: 30, 1000: 30} {
		if got := Backoff(time.Second, 30*time.Second, n); got != seconds*time.Second {
			t.Errorf("doubled %d times: %s, want %d s", n, got, seconds)
		}
	}
}

// A suppressed message does not delay the next one.
func TestThrottle(t *testing.T) {
	var throttle Throttle
	for second := range int64(150) {
		if got := throttle.Allow(time.Unix(second, 0), time.Minute); got != (second%60 == 0) {
			t.Errorf("after %d s: %v", second, got)
		}
	}
}

func TestPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, row := range []struct {
			metAfter, took time.Duration
			want           bool
		}{
			{0, 0, true},
			{3 * time.Second, 4 * time.Second, true},
			{time.Hour, 5 * time.Second, false},
		} {
			began := time.Now()
			met := func() bool { return time.Since(began) >= row.metAfter }
			got := Poll(t.Context(), 5*time.Second, 2*time.Second, met)
			if took := time.Since(began); got != row.want || took != row.took {
				t.Errorf("met after %s: %t after %s", row.metAfter, got, took)
			}
		}
	})
}

func TestBreaker(t *testing.T) {
	var b Breaker[string]
	down := errors.New("down")
	for i, row := range []struct {
		server       string
		answer, want error
	}{
		{"a", down, down},
		{"a", nil, nil}, // a success starts the count again
		{"a", down, down},
		{"a", nil, nil},
		{"a", down, down},
		{"a", down, down},
		{"a", nil, down}, // it is not asked
		{"b", nil, nil},
	} {
		if err := b.Try(row.server, 2, func() error { return row.answer }); err != row.want {
			t.Errorf("row %d: %v", i, err)
		}
	}
}
