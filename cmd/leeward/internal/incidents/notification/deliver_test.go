package notification

import (
	"bufio"
	"context"
	"net"
	"net/http"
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

// A dead first resolver makes each connection take longer than an attempt may.
func TestLateConnectionServesTheNextAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			time.Sleep(webhookTimeout + time.Second)
			near, far := net.Pipe()
			go func() {
				defer far.Close()
				if _, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
					_, _ = far.Write([]byte("HTTP/1.1 204 No Content\r\n\r\n"))
				}
			}()
			return near, nil
		}}
		send := func(ctx context.Context, _ Message) error {
			request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://hook.example/", nil)
			return do(transport, request, false)
		}

		s, a := NewSender(Target{Send: send}, Options{Pace: DefaultPace()}), &attempt{}
		for ; s.deliver(t.Context(), Message{}, a) != nil; a.failures++ {
			if time.Sleep(2 * time.Second); a.failures == 3 {
				t.Fatal("four attempts have failed")
			}
		}
		time.Sleep(time.Minute) // until the last dial has ended
		transport.CloseIdleConnections()
	})
}
