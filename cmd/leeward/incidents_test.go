package main

import (
	"strings"
	"testing"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/shift"
)

// TestIncidentIsReadable prints an incident with a short failure before the outage. The timeline must show both, and the line "failed"
// must explain the short failure.
func TestIncidentIsReadable(t *testing.T) {
	noon := time.Date(2026, 11, 28, 12, 0, 0, 0, time.UTC)
	first, end, average := noon.Add(-2*time.Second), noon.Add(time.Minute), 0.32
	event := func(after time.Duration, to, reason string) api.IncidentEvent {
		return api.IncidentEvent{At: noon.Add(after), On: "uplink:ams/northway", To: to, Reason: reason, Node: "ns1-ams"}
	}
	var out strings.Builder
	printIncident(&out, api.Incident{ID: "2026-11-28-ippjc", State: "ended", Title: "uplink ams/northway was down", Cause: api.Cause{Words: "uplink ams/northway was down: timeout"},
		Start: noon, FirstFailure: &first, End: &end, Failures: 2, Detected: "2.0s", Agreed: "2.4s", Moved: "32.4s", Colos: []string{"ams"}, Upstreams: []string{"northway"},
		Names: []string{"www.example.com. A", "api.example.com. A"}, NamesTotal: 3, ClientShare: &average, Worst: &api.WorstName{Name: "www.example.com. A", ClientShare: 0.48},
		Shifts: []shift.Shift{{Name: "www.example.com", Names: 1,
			Moves: []shift.Move{{From: "ams", To: "lhr", Share: 0.48, Cities: "Berlin, Paris"}},
			Gains: []shift.Gain{{Target: "lhr", Before: 0.05, After: 0.53}}}},
		Events: []api.IncidentEvent{event(-92*time.Second, "down", "timeout"), event(-86*time.Second, "up", ""), event(0, "down", "timeout"), event(time.Minute, "up", "")}})
	want := `
uplink ams/northway was down

incident       2026-11-28-ippjc, ended
cause          uplink ams/northway was down: timeout
began          2026-11-28 12:00:00 UTC
ended          2026-11-28 12:01:00 UTC, after 1m0s
failed         2 times since 11:58:28 UTC
first failure  11:59:58.000 UTC, by a probe
  detected     after 2.0s
  agreed       after 2.4s, by all nodes
  old answers  valid until 12:00:30 UTC; clients can keep them longer
most affected  www.example.com (A): 48.0 % of IPv4 addresses moved
moved          32.0 % of IPv4 addresses, on average over 3 record sets: www.example.com (A), api.example.com (A) and 1 more
colos          ams
upstreams      northway

WHERE CLIENTS WENT
www.example.com, in shares of IPv4 addresses:
  48 % ams → lhr (clients near Berlin, Paris)
  lhr went from 5.0 % to 53 %

TIME          AFTER   ON                   BECAME  REASON   REPORTED BY
11:58:28.000  -1m30s  uplink ams/northway  down    timeout  ns1-ams
11:58:34.000  -1m24s  uplink ams/northway  up               ns1-ams
12:00:00.000  +2.0s   uplink ams/northway  down    timeout  ns1-ams
12:01:00.000  +1m2s   uplink ams/northway  up               ns1-ams
`
	if got := out.String(); got != strings.TrimPrefix(want, "\n") {
		t.Errorf("%s", got)
	}
}

// A share always says what it is a share of. Queries come first.
func TestMovedShareNamesItsWhole(t *testing.T) {
	for want, i := range map[string]api.Incident{
		"-":                                  {},
		"32.0 % of IPv4 addresses":           {ClientShare: new(.32)},
		"10.0 % of queries":                  {ClientShare: new(.32), DemandShare: new(.1)},
		"48.0 % of IPv6 clients (estimated)": {Worst: &api.WorstName{Name: "a. AAAA", ClientShare: .48}},
		"48.0 % of IPv4 addresses":           {ClientShare: new(.32), Worst: &api.WorstName{ClientShare: .48}},
		"90.0 % of queries":                  {ClientShare: new(.32), Worst: &api.WorstName{ClientShare: .48, DemandShare: new(.9)}},
	} {
		if got := movedShare(i); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestIncidentBeginsWithItsEffect(t *testing.T) {
	i := api.Incident{Title: "192.0.2.1 is down", Effect: &api.Effect{Text: "www is up"}, ClientShare: new(1.),
		Worst: &api.WorstName{ClientShare: 1}}
	var list, one strings.Builder
	printIncidents(&list, api.Incidents{Incidents: []api.Incident{i}})
	printIncident(&one, i)

	if !strings.Contains(list.String(), "www is up; 192.0.2.1 is down") ||
		!strings.HasPrefix(one.String(), "www is up\n192.0.2.1 is down\n") ||
		strings.Contains(list.String()+one.String(), "%") {
		t.Errorf("%s\n%s", &list, &one)
	}
}

func TestTimelineHasTheWordsOfStatus(t *testing.T) {
	var out strings.Builder
	printIncident(&out, api.Incident{Events: []api.IncidentEvent{{On: "upstream:northway", To: "failing"}}})
	if !strings.Contains(out.String(), "down or at risk") {
		t.Error(out.String())
	}
}
