package steering

import (
	"strings"
	"testing"
	"time"
)

// The test has the rows of the table above limitChanges(). Each has the measured states, second by second, and the verdicts that
// follow. U means up, R at risk, and D down.
func TestDamp(t *testing.T) {
	n := network(t, "a: north", "b: east")
	for _, row := range []struct{ name, measured, want string }{
		{"as measured", "UUURRUUDDUU", "UUURRUUDDUU"},
		{"the seventh change may only be for the worse", "UDUDUDUDUUUU", "UDUDUDUDDDDD"},
		{"from at risk it may get worse", "URURURURUD", "URURURURRD"},
		{"but not better", "URURURURDRU", "URURURURDDD"},
		{"kept until only five changes are younger than a minute", "UDUDUDUD" + strings.Repeat("U", 60), "UDUDUDUD" + strings.Repeat("D", 54) + "UUUUUU"},
		{"a stale verdict is no change", "UDUDUDUD" + strings.Repeat("-", 55) + "U", "UDUDUDUD" + strings.Repeat("D", 55) + "U"},
	} {
		got := ""
		var v *Verdicts
		for i, measured := range row.measured {
			votes := map[rune]string{'U': "n1@b=up", 'R': "n1@b=lossy", 'D': "n1@b=down", '-': "n1@b=up~"}[measured]
			v = Judge(n, Facts{Sheets: sheets(t, n, "a/north", votes), Before: v, Stale: time.Second, Now: testNow.Add(time.Duration(i) * time.Second)})
			got += map[State]string{Up: "U", AtRisk: "R", Down: "D"}[v.Uplinks[0].State]
			waits := measured != '-' && strings.HasPrefix(v.Uplinks[0].Reason, "kept: changed ")
			if waits != (measured != '-' && got[i] != row.measured[i]) || waits && !v.Uplinks[0].Turning {
				t.Errorf("%s: second %d: %s, turning %v", row.name, i, v.Uplinks[0].Reason, v.Uplinks[0].Turning)
			}
		}
		if got != row.want {
			t.Errorf("%s:\n%s gives\n%s, want\n%s", row.name, row.measured, got, row.want)
		}
	}
}

// Whatever is measured, a verdict changes at most maxChanges times within changeWindow. This also applies to upstreams.
func TestMaxChanges(t *testing.T) {
	n := network(t, "a: north", "b: north", "c: east", "d: west")
	rng := newRand(7)
	for _, levels := range []string{"UD", "URD", "UURRD", "DRU"} {
		var v *Verdicts
		var uplink, upstream []time.Time
		now := testNow
		for i := range 3000 {
			now = now.Add(time.Duration(rng.IntN(4000)) * time.Millisecond)
			measured := levels[i%len(levels)]
			if i >= 1500 {
				measured = levels[rng.IntN(len(levels))]
			}
			sheet := &Sheet{Observer: "n1", Colo: "c"}
			for _, target := range n.targets[:2] {
				sheet.Votes = append(sheet.Votes, Vote{Target: target.ID, State: map[byte]VoteState{'R': VoteLossy, 'D': VoteDown}[measured]})
			}
			after := Judge(n, Facts{Sheets: []Heard{{Sheet: sheet}}, Before: v, Stale: time.Second, Now: now})
			if v != nil && after.Uplinks[0].Measured != v.Uplinks[0].Measured {
				uplink = append(uplink, now)
			}
			if v != nil && after.Upstreams[0].State != v.Upstreams[0].State {
				upstream = append(upstream, now)
			}
			v = after
		}
		for what, times := range map[string][]time.Time{"uplink": uplink, "upstream": upstream} {
			if len(times) < 50 {
				t.Errorf("%s: the %s changed only %d times", levels, what, len(times))
			}
			for i := maxChanges; i < len(times); i++ {
				if d := times[i].Sub(times[i-maxChanges]); d < changeWindow {
					t.Fatalf("%s: the %s changed %d times within %s", levels, what, maxChanges+1, d)
				}
			}
		}
	}
}

// After a clock was set back, changes with a time in the future no longer count.
func TestDampClockSetBack(t *testing.T) {
	f := changeTimes{testNow.Add(time.Second), testNow.Add(2 * time.Second), testNow.Add(-time.Second), testNow.Add(-time.Minute)}
	if got := f.withinWindow(testNow); len(got) != 1 || !got[0].Equal(testNow.Add(-time.Second)) {
		t.Errorf("recent: %v", got)
	}
}

// The test has the rows of the table above quorum(). They show which votes confirm that a target is down, and which votes keep it down.
func TestConfirmedDownUntilMajorityRecovers(t *testing.T) {
	n := network(t, "a: north", "b: east", "c: east west", "d: west", "e: north")
	down := judge(n, sheets(t, n, "a/north", "n1@b=down", "n2@c=down", "n3@d=down"))
	if down.Uplinks[0].Measured != Down {
		t.Fatalf("not down: %s", down.Uplinks[0].Reason)
	}
	late := sheets(t, n, "a/north", "n1@b=down", "n2@c=down", "n3@d=down", "n4@e=up")
	v := down
	for at := time.Minute; at <= 12*time.Minute; at += time.Minute {
		v = Judge(n, Facts{Sheets: late, Before: v, Stale: time.Second, Now: testNow.Add(at)})
		if want := at <= confirmedFor; want != (v.Uplinks[0].Measured == Down) {
			t.Errorf("%v after it was carried in full: %s", at, v.Uplinks[0].Reason)
		}
	}
	for _, row := range []struct {
		name             string
		votes            []string
		fresh, confirmed State
	}{
		{"all say down", []string{"n1@b=down", "n2@c=down", "n3@d=down"}, Down, Down},
		{"a colo that was cut off is heard again", []string{"n1@b=down", "n2@c=down", "n3@d=down", "n4@e=up"}, Up, Down},
		{"one group says up", []string{"n1@b=up", "n2@c=down", "n3@d=down"}, Up, Down},
		{"half of them say up", []string{"n1@b=up", "n2@c=down", "n3@d=down", "n4@e=up"}, Up, Up},
		{"all say up", []string{"n1@b=up", "n2@c=up", "n3@d=up", "n4@e=up"}, Up, Up},
	} {
		heard := sheets(t, n, "a/north", row.votes...)
		if got := judge(n, heard).Uplinks[0]; got.Measured != row.fresh {
			t.Errorf("%s, not confirmed before: %s (%s)", row.name, got.Measured, got.Reason)
		}
		got := Judge(n, Facts{Sheets: heard, Before: down, Stale: time.Second, Now: testNow}).Uplinks[0]
		if got.Measured != row.confirmed {
			t.Errorf("%s, confirmed before: %s (%s)", row.name, got.Measured, got.Reason)
		}
	}
}

// A closed port stays down while the nodes that found it restart, even if all nodes are in one colo.
func TestClosedPortOutlastsItsObservers(t *testing.T) {
	n := siteNetwork(t)
	const addresses = "192.0.2.1 198.51.100.1"
	for _, colo := range []string{"", "@a"} {
		own := "1" + colo + ": own up, up"
		before, _ := judgeAddresses(n, nil, addresses, own,
			"2"+colo+": connection refused before, own up", "3"+colo+": connection refused before, up")
		if _, of := judgeAddresses(n, before, addresses, own, "lost"+colo+": connection refused before, own up"); of[0].State != Down {
			t.Errorf("colo %q: %s: %s", colo, of[0].State, of[0].Reason)
		}
	}
}
