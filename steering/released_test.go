package steering

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"leeward/dnsserver/interop/testenv"
	"leeward/internal/release"
	"leeward/internal/util"
)

// During an upgrade, nodes of an earlier release and of this one are in the same cluster, and must agree. This test
// compares the digests of their verdicts.
func TestJudgeAmongReleased(t *testing.T) {
	testenv.Long(t)
	t.Run("0.1.0", func(t *testing.T) {
		judgeAmongReleased(t, "0.1.0", func(f *Facts) {
			for i := range f.Sheets {
				if allReportLosses(f) { // only the first recent observer
					f.Sheets[i].Losses = nil
				}
			}
		})
	})

	t.Run("0.2.0", func(t *testing.T) {
		judgeAmongReleased(t, "0.2.0", func(f *Facts) {
			if old := slices.IndexFunc(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale }); old >= 0 && f.Sheets[old].Losses != nil {
				f.Sheets[old].Losses.IgnoresBorders = true
			}
		})
	})

	// Facts do not show that an observer runs one of these releases, so all facts must lead to their verdicts.
	t.Run("0.3.0", func(t *testing.T) { judgeAmongReleased(t, "0.3.0", func(*Facts) {}) })
	t.Run("0.4.0", func(t *testing.T) { judgeAmongReleased(t, "0.4.0", func(*Facts) {}) })

	// This release has other rules while an older node is a member.
	t.Run("0.5.0", func(t *testing.T) {
		judgeAmongReleased(t, "0.5.0", func(f *Facts) { f.Upgraded = true })
		judgeAmongReleased(t, "0.5.0", func(f *Facts) { f.Upgraded = false })
	})
}

// releasedFacts hides the functions in Facts, which JSON cannot encode.
type releasedFacts struct {
	Facts
	Locate, Pending *struct{} `json:",omitempty"`
}

// refuseAll turns all failures into refusals, for which only earlier releases blame an upstream.
func refuseAll(sheets []Heard) {
	for _, h := range sheets {
		for i := range h.Sheet.Votes {
			if vote := &h.Sheet.Votes[i]; vote.State != VoteUp {
				vote.Detail = "connection refused"
			}
		}
	}
}

// avoidCorrections changes the facts where release 0.4 has corrected a wrong verdict on an uplink, and nowhere else.
//
//	an observer                                                    the releases                 so here
//	has lost its witnesses and all colos in one family             count its votes              it has no witnesses
//	loses tries to all colos and witnesses                         count its votes              its witnesses are long down
//	reaches nothing, but its witnesses died long before            call it blind                they have just fallen
//	misses a witness that a working node misses, too               count that witness           it has no such vote
//	has lost both other colos, which reach each other              count its votes              it has none
//	is blind or cut off, and votes lossy                           count that vote              it votes down
//
// Releases may also differ in what they find lossy, because all obey the majority of these findings. So the judge gets
// no reason to find anything: tries never fail again.
func avoidCorrections(n *Network, f *Facts) {
	s := &reference{n: n, f: *f, legacy: !allReportLosses(f)}
	s.forgetDeadWitnesses()
	f.Sheets = s.f.Sheets
	for _, h := range f.Sheets {
		if s.hasLostBoth(h.Sheet) {
			h.Sheet.Votes = nil
		}
	}

	change := func(h Heard, edit func(*Vote)) {
		for i := range h.Sheet.Votes {
			edit(&h.Sheet.Votes[i])
		}
	}

	for _, h := range f.Sheets {
		for i := 0; h.Losses != nil && i < len(h.Losses.Targets); i++ {
			h.Losses.Targets[i].Again = 0
		}
		if !s.isBlind(h.Sheet) && slices.ContainsFunc(n.targets, func(t Target) bool { return s.isBlindTo(h.Sheet, t) }) {
			h.Sheet.Votes = slices.DeleteFunc(h.Sheet.Votes, func(v Vote) bool { return n.isWitness(v.Target) })
		}
	}

	s.forgetDeadWitnesses() // no node may reach them any longer
	f.Sheets = s.f.Sheets
	for _, h := range f.Sheets {
		if s.hasLossyLine(h.Sheet) {
			change(h, func(v *Vote) {
				if n.isWitness(v.Target) && !s.isCleanVote(*v) {
					v.State, v.Since = VoteDown, time.Time{}
				}
			})
		}
		if _, _, targets, witnesses := s.reachedByObserver(h.Sheet); targets+witnesses == 0 && !s.isBlind(h.Sheet) {
			change(h, func(v *Vote) {
				if n.isWitness(v.Target) {
					v.Since = f.Now.Add(time.Minute) // clocks differ
				}
			})
		}
		if s.isCutOff(h.Sheet) {
			change(h, func(v *Vote) {
				if v.State == VoteLossy && !n.isWitness(v.Target) {
					v.State, v.Turning, v.Since = VoteDown, false, time.Time{}
				}
			})
		}
	}
}

// judgeAmongReleased lets this package and that of a release judge random histories. addOld() makes one observer a node
// of that release.
func judgeAmongReleased(t *testing.T, version string, addOld func(*Facts)) {
	commits, err := os.ReadFile("../cmd/leeward/testdata/released/commits")
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(string(commits))
	released := words[slices.Index(words, version)+1]
	if exec.Command("git", "cat-file", "-e", released).Run() != nil {
		t.Skip("the released commit is not here")
	}

	var histories bytes.Buffer
	var want []string
	for seed := range uint64(150) {
		w := newWorld(seed)
		var steps []releasedFacts
		var v *Verdicts
		for range 12 {
			f := w.nextFacts(v)
			addOld(&f)
			if seed%2 == 1 {
				refuseAll(f.Sheets)
			}
			if release.Lacks(version, release.Servers) {
				avoidCorrections(w.n, &f)
			}
			v = Judge(w.n, f)
			want = append(want, fmt.Sprint(w.n.Digest(), " ", v.Digest()))
			f.Before = nil
			steps = append(steps, releasedFacts{Facts: f})
		}
		history := map[string]any{"Colos": w.n.colos, "Check": w.n.check, "Witnesses": w.n.witnesses, "Steps": steps}
		if err := json.NewEncoder(&histories).Encode(history); err != nil {
			t.Fatal(err)
		}
	}
	judge := exec.Command("sh", "-ec", `judge=$(../.ci/cached judge "$1"); exec "$judge"`, "sh", released)
	judge.Stdin = &histories
	judge.Stderr = t.Output()
	said, err := judge.Output()
	if err != nil {
		t.Fatalf("the released package: %v", err)
	}
	got := strings.Split(strings.TrimSpace(string(said)), "\n")
	if len(got) != len(want) {
		t.Fatalf("%d judgements, want %d", len(got), len(want))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("seed %d, step %d: networks and verdicts have the digests %s, released %s", i/12, i%12, want[i], got[i])
		}
	}
}

// allReportLosses reports whether some observers are heard, and none of them runs release 0.1.
func allReportLosses(f *Facts) bool {
	fresh := util.Filter(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale })
	return len(fresh) > 0 && !slices.ContainsFunc(fresh, func(h Heard) bool { return h.Losses == nil })
}
