package notification

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/steering/incident"
)

// The drain of a drill is sent only if something fails meanwhile. Other drains are always sent.
func TestDrillsAreSkipped(t *testing.T) {
	for _, c := range []struct {
		name, reason string
		failure      string // the level after a failure during the drain; "": nothing fails
		want         []string
	}{
		{"drill", api.DrillReason, "", nil},
		{"drill of release 0.6", "a test by leeward drill", "", nil},
		{"other drain", "weekly drill", "", []string{"open maintenance", "ended "}},
		{"failure in a drill", api.DrillReason, api.EffectMoved, []string{"open moved", "ended "}},
		{"outage in a drill", api.DrillReason, api.EffectDown, []string{"open down", "ended "}},
	} {
		for _, delay := range []time.Duration{0, 20 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				if got := messagesOfDrain(t, c.reason, c.failure, delay); !slices.Equal(got, c.want) {
					t.Errorf("%s, delay %s: got %q, want %q", c.name, delay, got, c.want)
				}
			})
		}
	}
}

// messagesOfDrain returns the state and the level of each message about a drain.
func messagesOfDrain(t *testing.T, reason, failure string, delay time.Duration) (got []string) {
	w := &world{}
	o := w.options("ns1")
	o.Pace = DefaultPace()
	o.Parts = func(i api.Incident) []Part { return []Part{{Since: i.Start, Fails: true}} }
	o.MostFailures = func(i api.Incident) int { return i.Failures }
	send := func(_ context.Context, m Message) error {
		got = append(got, m.state()+" "+m.effect().Level)
		return nil
	}
	sender := NewSender(Target{ID: "t", Send: send, Delay: delay}, o)
	lasts := func(i api.Incident) {
		w.set(i)
		for range 60 {
			sender.sendDue(t.Context())
			time.Sleep(time.Second)
		}
	}

	i := api.Incident{
		ID:     "d",
		Start:  time.Now(),
		Cause:  api.Cause{Kind: "operator", Name: "address:192.0.2.10"},
		Effect: &api.Effect{Level: api.EffectMaintenance},
		Events: []api.IncidentEvent{{Kind: string(incident.Override), To: incident.Drained, Reason: reason}},
	}
	lasts(i)
	if failure != "" {
		i.Effect = &api.Effect{Level: failure}
		i.Events = append(i.Events, api.IncidentEvent{Kind: string(incident.Verdict), To: "down", At: time.Now()})
		lasts(i)
	}
	i.Effect = nil
	lasts(endIncident(i))
	return got
}
