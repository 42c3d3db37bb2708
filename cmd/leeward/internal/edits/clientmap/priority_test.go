package clientmap

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A node must stop in time, even if a busy host gives its map no processor.
func TestStopLeavesSlowWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for takes, want := range map[time.Duration]bool{time.Second: true, 6 * time.Second: true, time.Minute: false} {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			began := time.Now()
			got := WithLowPriority(ctx, func() { time.Sleep(takes) })
			if waited := time.Since(began); got != want || waited != min(takes, 5*time.Second+stopPatience) {
				t.Errorf("work of %s: finished %t after %s", takes, got, waited)
			}
			cancel()
		}
		time.Sleep(time.Minute)
	})
}
