package dnssec

import (
	"errors"
	"strings"
	"testing"
	"time"

	"leeward/cluster"
	"leeward/zones"
	"leeward/zones/signing"
)

// Nodes of release 0.2.0 get a note for each step. When there is no room for one, the step is refused, but only if
// there is such a node.
func TestOldNodeLimits(t *testing.T) {
	states := newTestStates()
	s := New(Options{Now: states.Now, States: states.States})
	rule, zone := &Rule{Secrets: []signing.Secret{{1}}, Algorithm: signing.Ed25519}, parse(t, "example")
	step := func(number int, o Order) error {
		o.Zone = zones.Name(wire(t, stable(number, 0).Zone))
		_, err := s.step(o, zone, rule)
		return err
	}

	for number := range 250 {
		// The judging loop has listed the notes before the last steps, and reads them now.
		s.Learn([]cluster.Note{{Key: "z0.example.", Version: uint64(number)}})

		pin, roll := step(number, Order{Pin: true, OldNode: "ns2"}), error(nil)
		if number >= maxNotedPins {
			roll = step(number, Order{OldNode: "ns2"})
		}
		if (pin == nil) != (number < maxNotedPins) || (roll == nil) != (number < maxNoted) {
			t.Fatalf("zone %d: %v, %v", number, pin, roll)
		}
		if roll != nil && !strings.HasPrefix(roll.Error(), "ns2 runs release 0.2.0") {
			t.Fatal(roll)
		}
	}
	if len(states.All()) != maxNoted || len(states.notes) != maxNoted {
		t.Errorf("%d states, %d notes", len(states.All()), len(states.notes))
	}

	if err := errors.Join(step(0, Order{OldNode: "ns2"}), step(300, Order{}), step(301, Order{Pin: true})); err != nil {
		t.Error(err)
	}
	if note := string(states.notes["z0.example."].Value); !strings.Contains(note, `"stage":"published"`) || len(states.notes) != maxNoted {
		t.Errorf("%d notes, the first is %s", len(states.notes), note)
	}
}

// The text decides between concurrent steps, so it must be the one that release 0.2.0 writes.
func TestOldText(t *testing.T) {
	const text = `{"zone":"a.","stage":"stable","key":{"secret":"0a0b0c0d","generation":1,"algorithm":13},` +
		`"next":{"secret":"","generation":0,"algorithm":0},"used":false,"steps":4,"ready":"2026-03-01T12:00:00Z","by":"root@ns1"}`
	s := New(Options{Now: time.Now})
	s.Learn([]cluster.Note{{Key: "a.", Value: []byte(text)}})
	r := s.States.All()[0]
	r.DSTTL, r.Seen, r.Pinned = 1, 2, time.Now()
	if got := string(r.oldText()); got != text {
		t.Error(got)
	}
}
