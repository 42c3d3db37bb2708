package benchmark

import (
	"maps"
	"slices"
	"testing"
	"time"

	"leeward/cmd/leeward-bench/internal/load"
)

// contenderWithCost returns a contender that needed the given processor time per query in each round.
func contenderWithCost(label string, microseconds ...int) *contender {
	c := &contender{label: label}
	for _, us := range microseconds {
		c.samples = append(c.samples, sample{load.Tally{Correct: 10}, 10 * time.Duration(us) * time.Microsecond})
	}
	return c
}

// wantFigures compares the figures of a result, as text.
func wantFigures(t *testing.T, r Result, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	for name, value := range r.Figures {
		got[name] = value.Text(2)
	}
	if !maps.Equal(got, want) {
		t.Errorf("got the figures %q, want %q", got, want)
	}
}

// Ratios are computed per round. A server that has lost queries has none.
func TestCompared(t *testing.T) {
	lost := contenderWithCost("knot", 1, 1)
	lost.problem = "5 of 10 queries lost"
	all := []*contender{
		contenderWithCost("leeward", 12, 24), contenderWithCost("nsd", 10, 20),
		contenderWithCost("gdnsd", 11, 30), lost,
	}

	var r Result
	for _, c := range all {
		r.addRatio("time", all[0], c, cpu)
	}
	wantFigures(t, r, map[string]string{
		"time ÷ nsd":   "1.20 (1.20..1.20)",
		"time ÷ gdnsd": "0.95 (0.80..1.09)",
		"time ÷ knot":  "",
	})
}

// Every policy is compared with the first policy and with its own gdnsd, round by round.
func TestPolicyTable(t *testing.T) {
	lost := contenderWithCost("all", 10, 10)
	lost.problem = "5 of 10 queries lost"
	r := comparePolicies([]*contender{
		contenderWithCost("nearest", 10, 20), contenderWithCost("failover", 11, 23),
		contenderWithCost("weighted", 12, 24), contenderWithCost(gdnsd, 6, 12),
		lost, contenderWithCost(gdnsd, 1, 1),
	})

	for i, want := range [][]string{
		{"nearest", "15.00 (10.00..20.00)", "", ""},
		{"failover", "17.00 (11.00..23.00)", "1.12 (1.10..1.15)", ""},
		{"weighted", "18.00 (12.00..24.00)", "1.20 (1.20..1.20)", "2.00 (2.00..2.00)"},
		{"all", "", "", ""},
	} {
		if got := r.Table.Lines[i][:4]; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if len(r.Bad) != 1 {
		t.Errorf("got problems %q, want one", r.Bad)
	}
}
