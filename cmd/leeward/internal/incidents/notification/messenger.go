package notification

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/messenger"
)

// PerRecipient returns a copy of target for each recipient of a service. If there are several, their names get numbers.
func PerRecipient(target Target, service *messenger.Service, transport http.RoundTripper) (list []Target) {
	target.Pages = target.Pages || slices.Contains([]string{"ntfy", "pushover", "pagerduty"}, service.Name())
	target.Alerts = service.Name() == "pagerduty"
	recipients := service.PerRecipient()
	for n, recipient := range recipients {
		t := target
		t.Send, t.Timeout = sendTo(recipient, transport), recipient.Timeout()
		if len(recipients) > 1 {
			t.Name, t.ID = fmt.Sprintf("%s/%d", t.Name, n+1), Identify(t.ID, fmt.Sprint(n))
		}
		list = append(list, t)
	}
	return list
}

// sendTo returns the function that sends messages by mail, to a chat or to a pager.
func sendTo(service *messenger.Service, transport http.RoundTripper) func(context.Context, Message) error {
	send := func(ctx context.Context, text messenger.Message) error {
		err := service.Send(ctx, text, func(r *http.Request) error { return do(transport, r, true) })
		if errors.Is(err, messenger.ErrRejected) {
			return &PermanentError{err}
		}
		return err
	}

	return func(ctx context.Context, m Message) error {
		harmless := isMaintenance(m.Incident) && api.EffectRank(m.effect().Level) <= api.EffectRank(api.EffectMaintenance)
		text := messenger.Message{
			Key:     m.Key,
			Title:   m.headline(),
			Body:    strings.TrimSpace(strings.Join(append(m.details(), m.Link), "\n")),
			Urgent:  m.effect().Level == api.EffectDown,
			Alert:   "leeward-" + m.Incident.ID,
			Resolve: m.state() == "ended" || m.effect() == OnlyCustomers() || m.better && harmless,
			Planned: m.Event == planEvent || m.state() == "open" && harmless,
			Warning: m.Event == warningEvent,
			Source:  m.Node,
		}
		if isNotice(m.Incident) { // the weekly reminder must not be dropped as a copy
			text.Key += m.Sent.Format(time.DateOnly)
		}

		// PagerDuty pages once for each alert, so an outage in a known incident gets a second one.
		second := text.Alert + "-down"
		var ends string // an alert to resolve afterwards
		switch {
		case service.Name() != "pagerduty":
		case m.Event == testEvent:
			ends = text.Alert
		case text.Urgent && m.worse:
			text.Alert = second
		case text.Resolve, m.better && !text.Urgent:
			ends = second
		}
		if err := send(ctx, text); err != nil || ends == "" {
			return err
		}

		text.Alert, text.Resolve = ends, true
		return send(ctx, text)
	}
}
