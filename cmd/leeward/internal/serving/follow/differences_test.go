package follow

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A difference between nodes is reported once it has lasted for reportAfter without a change.
func TestDifferencesThatLast(t *testing.T) {
	begin := time.Unix(1_800_000_000, 0)
	a, moved := difference{"ns1, ns2", nameOf("a.test"), 2, 1}, difference{"ns2", nameOf("a.test"), 2, 1}
	const one = "zones differ from those on ns2: a.test (serial 2 here, 1 there)"
	var many []difference
	for i := range 5 {
		many = append(many, difference{"ns3", nameOf(fmt.Sprintf("z%d.test", i)), 7, 8})
	}
	var seen Differences
	for _, row := range []struct {
		after time.Duration
		found []difference
		want  string
	}{
		{0, []difference{a}, ""},
		{7 * time.Second, []difference{a}, ""},
		{9 * time.Second, []difference{moved}, ""}, // ns1 has taken the edit
		{16 * time.Second, []difference{moved}, ""},
		{17 * time.Second, []difference{moved}, one},
		{18 * time.Second, append(many, moved), one},
		{26 * time.Second, append(many, moved), one + "; zones differ from those on ns3: " +
			"z0.test (serial 7 here, 8 there), z1.test (serial 7 here, 8 there), z2.test (serial 7 here, 8 there), 2 more"},
		{27 * time.Second, nil, ""},
	} {
		now := begin.Add(row.after)
		seen = seen.compareAgain(row.found, now)
		if got := strings.Join(seen.describeLasting(now), "; "); got != row.want {
			t.Errorf("after %s: %s, want %s", row.after, got, row.want)
		}
	}
}
