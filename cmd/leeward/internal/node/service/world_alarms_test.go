package service

import (
	"strings"
	"testing"
	"time"

	"leeward/dnsserver/interop/testenv"
)

const (
	twoNodes   = "servers=ab nodes=ab policy=failover"
	threeNodes = "servers=ab nodes=abh policy=failover"
	fourColos  = "servers=abcd nodes=abcd upstreams=north,east,south,north policy=failover"
)

// alarms lists the state and the cause of each notification.
func (r *referee) alarms() string {
	var list []string
	for _, m := range r.notes {
		list = append(list, m.Incident.State+" "+m.Incident.Cause.Name)
	}
	return strings.NewReplacer("100.65.0.10", "a", "100.66.0.10", "b").Replace(strings.Join(list, ", "))
}

// The promises excuse a node that was cut off if it blames the other side.
func TestWorldAnnouncesOneSideOfCut(t *testing.T) {
	for n, row := range []struct{ setup, events, blamed string }{
		{twoNodes, "5s 15s link b", "b"},
		{twoNodes, "5s 20s outbound b", "b"},
		{twoNodes, "5s 9.5s link b", "b"},
		{twoNodes, "5s 15s inbound b", "b"},
		{twoNodes, "12.7s 62.6s link a every=16.2s", "a"},
		{twoNodes + " with=sources", "5s 11s outbound b", "b"},
		{threeNodes, "6.4s 90s outbound b every=19.7s", "b"},
		{fourColos, "5s 11s border north", "north"},
		{fourColos, "5s 25s border north", "north"},
	} {
		t.Run(row.events, func(t *testing.T) {
			if n > 1 {
				testenv.Long(t)
			}

			got := tell(t, mustParse(t, row.setup+"\n"+row.events), 1).alarms()
			if want := "open " + row.blamed + ", ended " + row.blamed; got != want {
				t.Errorf("%q, want %q", got, want)
			}
		})
	}
}

// A node whose peers have died looks like one that is cut off. The webhook runs on host s.
func TestWorldKeepsTrueAlarms(t *testing.T) {
	for n, row := range []struct {
		setup, events, want string
		by                  time.Duration // of the first notification
	}{
		{twoNodes, "5s 40s host a", "open a, ended a", 13 * time.Second},
		{twoNodes, "5s 60s host a\n5s 15s link s", "open a, ended a", 23 * time.Second},
		{threeNodes, "5s 20s host a\n5s 40s link s", "ended a", 65 * time.Second},
		{fourColos, "5s 20s upstream north", "open north, ended north", 11 * time.Second},
		{fourColos, "5s 20s host a\n5s 20s host d\n5s 40s link s", "ended north", 65 * time.Second},
	} {
		t.Run(row.events, func(t *testing.T) {
			if n > 1 {
				testenv.Long(t)
			}

			r := tell(t, mustParse(t, row.setup+"\n"+row.events), 1)
			if got := r.alarms(); got != row.want {
				t.Fatalf("%q, want %q", got, row.want)
			}
			if at := r.notes[0].Sent.Sub(r.zero); at > row.by {
				t.Errorf("first notification at %s, want it by %s", at, row.by)
			}
		})
	}
}
