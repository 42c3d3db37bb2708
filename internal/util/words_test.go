package util

import (
	"testing"
	"time"
)

func TestClock(t *testing.T) {
	now := time.Date(2026, 3, 14, 10, 0, 0, 0, time.UTC)
	for after, want := range map[time.Duration]string{
		-24 * time.Hour: "2026-03-13 10:00:00",
		-23 * time.Hour: "2026-03-13 11:00:00", // would read as in an hour
		-11 * time.Hour: "23:00:00",
		time.Hour:       "11:00:00",
		23 * time.Hour:  "2026-03-15 09:00:00", // would read as an hour ago
	} {
		if got := Clock(now.Add(after), now); got != want {
			t.Errorf("after %v: got %s, want %s", after, got, want)
		}
	}
}
