package incidents

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/incidents/notification"
	"leeward/cmd/leeward/internal/incidents/risks"
	"leeward/internal/trouble"
)

func TestRiskIsSentEachWeekAndClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		began, log := time.Now(), slog.New(slog.DiscardHandler)
		node, err := cluster.New(cluster.Options{Name: "ns1", Logger: log})
		if err != nil {
			t.Fatal(err)
		}

		list := risks.NewList(risks.Options{
			Node:    "ns1",
			Cluster: node,
			Config:  func() *config.Config { return &config.Config{} },
			Ready:   func() bool { return true },
			Changed: func() {},
			Logger:  log,
			Find: func(f *api.Findings) {
				if time.Since(began) < 9*day {
					f.Add(trouble.Lag, "b", "it lasts")
				}
			},
		})
		recorder := New(Options{Node: "ns1", Cluster: node, Risks: list, Logger: log})
		n := NewNotifications(recorder, "", notification.Pace{})

		var sent []string
		send := func(_ context.Context, m notification.Message) error {
			sent = append(sent, fmt.Sprint(m.Event, " after ", time.Since(began).Truncate(5*time.Minute)))
			return nil
		}
		sender := n.newSender(notification.Target{ID: "phone", Send: send}, config.Incidents{})

		ctx, cancel := context.WithTimeout(t.Context(), 10*day)
		defer cancel()
		var running sync.WaitGroup
		running.Go(func() { _ = list.Run(ctx) })
		running.Go(func() { _ = sender.Run(ctx) })
		running.Wait()

		const want = "[warning after 5m0s warning after 168h5m0s incident.ended after 216h0m0s]"
		if got := fmt.Sprint(sent); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	})
}
