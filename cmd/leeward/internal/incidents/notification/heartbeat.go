package notification

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"
)

// Heartbeat tells an outside service that this node runs.
type Heartbeat struct {
	URL       string // may contain a secret, so it is never shown
	Transport http.RoundTripper
}

// Beat requests the URL once.
func (h Heartbeat) Beat(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, h.URL, nil)
	if err != nil {
		return errors.New("invalid url")
	}
	return do(h.Transport, request, false)
}

// Run requests the URL now and every minute, until the context ends. It logs the first of a series of failures.
func (h Heartbeat) Run(ctx context.Context, log *slog.Logger) error {
	ticker := time.NewTicker(time.Minute)
	defer ticker.Stop()

	failing := false
	for {
		err := h.Beat(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			log.Warn("cannot request incidents.heartbeat", "error", err)
		}
		failing = err != nil

		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
