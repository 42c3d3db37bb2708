package notification

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/messenger"
)

// SendTo returns the function that sends messages by mail, to a chat or to a pager.
func SendTo(service *messenger.Service, transport http.RoundTripper) func(context.Context, Message) error {
	send := func(ctx context.Context, text messenger.Message) error {
		err := service.Send(ctx, text, func(r *http.Request) error { return do(transport, r) })
		if errors.Is(err, messenger.ErrRejected) {
			return &PermanentError{err}
		}
		return err
	}

	return func(ctx context.Context, m Message) error {
		text := messenger.Message{
			Key:     m.Key,
			Title:   m.headline(),
			Body:    strings.TrimSpace(strings.Join(append(m.details(), m.Link), "\n")),
			Urgent:  m.effect().Level == api.EffectDown,
			Alert:   "leeward-" + m.Incident.ID,
			Resolve: m.state() == "ended",
			Source:  m.Node,
		}
		if err := send(ctx, text); err != nil || m.Event != testEvent || service.Name() != "pagerduty" {
			return err
		}

		text.Resolve = true // a test leaves no alert open
		return send(ctx, text)
	}
}
