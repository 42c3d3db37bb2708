package shift

import (
	"fmt"
	"testing"
)

func move(from, to string) Move { return Move{From: from, To: to, Share: 0.1} }

// The shares of the moves add up to the same sum, however few are shown.
func TestAtMost(t *testing.T) {
	s := Shift{Moves: []Move{move("nrt", "sin"), move("iad", "sjc"), move("iad", "ams"), move("iad", "lhr")}}
	for n, want := range map[int]string{
		4: "[10 % nrt → sin 10 % iad → sjc 10 % iad → ams 10 % iad → lhr]",
		2: "[10 % nrt → sin 30 % iad → others]",
		1: "[40 % others → others]",
	} {
		if got := fmt.Sprint(s.AtMost(n).Moves); got != want {
			t.Errorf("at most %d: got %s, want %s", n, got, want)
		}
	}
}

func TestGainIsVisible(t *testing.T) {
	for gain, want := range map[Gain]bool{
		{Before: 0.25, After: 0.253}:   false,
		{Before: 0.25, After: 0.26}:    true,
		{Before: 0.035, After: 0.0352}: false,
		{Before: 0, After: 0.0002}:     true,
		{Before: 0.3, After: 0.2}:      false,
	} {
		if gain.IsVisible() != want {
			t.Errorf("%s: visible: %t", gain, !want)
		}
	}
}
