package daemon

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver/interop/testenv"
	"leeward/internal/util"
)

// delayNotifications gives the check and the webhook the times that leeward init writes.
func (w *world) delayNotifications() {
	configuration := strings.Replace(w.configuration(), "webhooks: [{", "webhooks: [{delay: 20s, ", 1)
	zone := strings.Replace(w.zone("/"), "check=http", "interval=5s; timeout=8s; check=http", 1)
	for _, host := range letters(w.setup.nodes) {
		w.write(host, "leeward.yaml", configuration)
		w.write(host, "zones/example.com.zone", zone)
	}
}

func TestWorldWithDelay(t *testing.T) {
	const begin = 5 * time.Second
	for n, row := range []struct{ name, setup, events, want string }{
		{"deploy", twoNodes, "5s 15s error a", ""},
		{"crash loop", twoNodes, "5s 15s error a\n55s 15s error a\n105s 15s error a\n155s 15s error a", "moved"},
		{"deploy on both", twoNodes, "5s 12s error a\n5s 12s error b", ""},
		{"blip of the line", twoNodes, "5s 15s link b", ""},
		{"blip of a colo", fourColos, "5s 15s refuse a", ""},
		{"reboot", twoNodes, "5s 25s host a\n30s 10s error a", "moved ended"},
		{"both families", twoNodes + " ipv6=ab with=joined", "5s 40s refuse a", "moved ended"},
		{"database", twoNodes, "5s 65s error a\n5s 65s error b", "down ended"},
		{"upstream", fourColos, "5s 40s upstream north", "moved ended"},
		{"both hosts", threeNodes, "5s 200s host a\n5s 200s host b", "down"},
	} {
		t.Run(row.name, func(t *testing.T) {
			if n > 1 {
				testenv.Long(t)
			}

			inWorld(t, mustParse(t, row.setup+"\n"+row.events), 1, func(w *world) {
				w.delayNotifications()
				w.planAll()
				w.runUntil(170 * time.Second)

				w.referee.notesLock.Lock()
				defer w.referee.notesLock.Unlock()

				var levels []string
				for _, m := range w.referee.notes {
					levels = append(levels, cmp.Or(m.Incident.Effect, &api.Effect{Level: m.Incident.State}).Level)
					t.Log(m.Sent.Sub(w.zero), m.Node, m.Incident.Effect, m.Incident.Title)
				}
				if got := strings.Join(levels, " "); got != row.want {
					t.Errorf("%q, want %q\n%s", got, row.want, strings.Join(w.timeline, "\n"))
				}
				if levels != nil && w.referee.notes[0].Sent.Sub(w.zero) > begin+time.Minute {
					t.Error("no alarm within a minute")
				}
			})
		})
	}
}

// The first line says DOWN only if visitors get no page, and the findings agree with it.
func TestWorldSaysWhatVisitorsGet(t *testing.T) {
	for n, row := range []struct{ events, want string }{
		{"5s 60s reject a\n10s 60s reject b", "answers its own node, but no other"},
		{"5s 60s late a\n5s 60s late b", "is up, but slow"},
		{"5s 60s limit a\n5s 60s limit b", "is probably up"},
		{"5s 60s host a\n20s 60s error b", "may be down"},
		{"5s 43s error a\n5s 60s error b", "is up again"},
		{"5s 60s hang a\n5s 60s hang b", "DOWN"},
	} {
		t.Run(row.want, func(t *testing.T) {
			if n > 1 {
				testenv.Long(t)
			}

			inWorld(t, mustParse(t, twoNodes+"\n"+row.events), 1, func(w *world) {
				w.planAll()

				var lines []string
				for at := 45 * time.Second; at < time.Minute; at += lookStep {
					w.runUntil(at)
					status := w.nodes["b"].status()
					lines = util.AppendNew(lines, status.Effect.Text)

					noneUp := strings.Contains(fmt.Sprint(status.Problems), "no address is up")
					if noneUp != (status.Effect.Level == api.EffectDown) {
						t.Errorf("%q contradicts %q", status.Effect.Text, status.Problems)
					}
				}
				if !strings.Contains(fmt.Sprint(lines), row.want) {
					t.Errorf("the first lines are %q", lines)
				}
			})
		})
	}
}
