package notification

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"leeward/internal/util"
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

// Run requests the URL now and every minute, until the context ends. It logs the first of a series of failures, and
// keeps the result of the last request in problem.
func (h Heartbeat) Run(ctx context.Context, log *slog.Logger, problem *atomic.Pointer[error]) error {
	defer problem.Store(nil)

	for range util.NowAndEvery(ctx, time.Minute) {
		if err := h.Beat(ctx); err == nil {
			problem.Store(nil)
		} else if problem.Swap(&err) == nil && ctx.Err() == nil {
			log.Warn("cannot request incidents.heartbeat", "error", err)
		}
	}
	return nil
}
