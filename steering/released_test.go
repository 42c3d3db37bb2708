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

	"leeward/dnsserver/interop/testenv"
)

// The rules for uplinks are those of release 0.5, except for one. This test compares the digests of their verdicts.
func TestJudgeAmongReleased(t *testing.T) {
	testenv.Long(t)
	judgeAmongReleased(t, "0.5.0", rulesWithout("missing-vote"))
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

// judgeAmongReleased lets this package and that of a release judge random histories.
func judgeAmongReleased(t *testing.T, version string, r *rules) {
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
			f.Upgraded = true
			for i, h := range f.Sheets { // the release has other rules while an older node is heard
				f.Sheets[i] = h.withLosses()
				f.Sheets[i].Losses.IgnoresBorders = false
			}
			if !slices.ContainsFunc(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale }) {
				continue // the release then has the rules of 0.1
			}
			if seed%2 == 1 {
				refuseAll(f.Sheets)
			}
			v = judgeBy(r, w.n, f)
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
