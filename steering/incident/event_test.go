package incident

import (
	"testing"

	"leeward/steering"
)

func TestSiteOfEvent(t *testing.T) {
	server := Site{Colo: "ams", Uplink: "ams/northway", Address: "192.0.2.1", Server: true}
	for on, want := range map[string]Site{
		"upstream:northway":   {},
		"colo:ams":            {Colo: "ams"},
		"uplink:ams/northway": {Colo: "ams", Uplink: "ams/northway"},
		"source:eu":           server,

		"address:192.0.2.1 #4":                        server,
		"service:log in of 192.0.2.1 in ams/northway": server,
	} {
		r := Report{Kind: Verdict, On: on, Colo: "ams/northway", Reason: "192.0.2.1: timeout; " + steering.OneNode}
		if e := newEvent(r, up); e.Site != want || !e.Silent || !e.OneNode {
			t.Errorf("%s: %+v, want %+v, and silent for one node", on, e, want)
		}
	}
}
