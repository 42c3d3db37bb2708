package notification

import (
	"context"
	"net"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowTargetGetsTheSecondAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		send := func(ctx context.Context, _ Message) error {
			time.Sleep(3 * time.Second)
			conn, _ := net.Pipe()
			httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{Conn: conn})
			return ctx.Err()
		}

		s, a := NewSender(Target{Send: send}, Options{Pace: DefaultPace()}), &attempt{}
		if s.deliver(t.Context(), Message{}, a) == nil {
			t.Error("the first attempt was not held back")
		}
		if err := s.deliver(t.Context(), Message{}, a); err != nil {
			t.Errorf("the second attempt: %v", err)
		}
	})
}
