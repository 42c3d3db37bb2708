package zones

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Every version of a zone comes back as it was, at each moment at which it was in service.
func TestAt(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	minute := func(n int) time.Time { return epoch.Add(time.Duration(n) * time.Minute) }
	for range 50 {
		var versions []*Zone
		var served *Zone
		for n := range 6 {
			served = version(t, random, n+1).After(served, minute(n))
			versions = append(versions, served)
		}
		for n, want := range versions {
			for _, at := range []time.Time{minute(n), minute(n + 1).Add(-1)} {
				got, err := served.At(at)
				if err != nil {
					t.Fatal(err)
				}
				if got.Serial() != want.Serial() || got.Digest() != want.Digest() || !maps.Equal(recordSet(got), recordSet(want)) ||
					!slices.Equal(got.History(), want.History()) {
					t.Fatalf("at %s: serial %d with %d changes, want %d with %d", at, got.Serial(), len(got.History()), want.Serial(), len(want.History()))
				}
			}
		}
		oldest, err := served.At(minute(-1))
		if err != nil || oldest.Serial() != 1 {
			t.Errorf("before all changes: %v, %v", oldest, err)
		}
	}
}

// Without a history, a zone has only one version. A change without a time counts as an old one.
func TestAtWithoutHistory(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	first := version(t, random, 1)
	second := version(t, random, 2).After(first, time.Time{})
	for _, z := range []*Zone{first, second, Unready("\x01z\x00", "a fault")} {
		if got, err := z.At(epoch); got != z || err != nil {
			t.Errorf("%v, %v", got, err)
		}
	}
}
