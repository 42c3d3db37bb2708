package shift

import (
	"fmt"
	"strings"
	"testing"
)

// move returns a move of a tenth of the clients. A colo in upper case has failed.
func move(from, to string) Move {
	m := Move{From: from, To: to, Share: 0.1, Reached: []string{to}}
	if from == strings.ToUpper(from) {
		m.Failed = []string{from}
	}
	return m
}

func TestCausedBy(t *testing.T) {
	s := Shift{
		Moves: []Move{move("IAD", "sjc"), move("NRT", "sin"), move("sjc", "ams")},
		Gains: []Gain{{Target: "sjc"}, {Target: "sin"}, {Target: "ams"}},
		Lost:  []string{"IAD", "NRT"},
	}
	for failed, want := range map[string]string{
		"IAD": "[10 % IAD → sjc 10 % sjc → ams] sjc ams",
		"NRT": "[10 % NRT → sin 10 % sjc → ams] sin ams",
		"LHR": "",
	} {
		got := ""
		if own, ok := s.CausedBy(map[string]bool{failed: true}); ok {
			got = fmt.Sprint(own.Moves)
			for _, g := range own.Gains {
				got += " " + g.Target
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", failed, got, want)
		}
	}
}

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
