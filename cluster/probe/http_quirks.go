package probe

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// quirkIntervals is how long a check remembers quirks at most, in intervals.
const quirkIntervals = 60

// quirks says how the requests to an address must differ from the usual ones.
type quirks struct {
	http2    bool // the server refuses HTTP/1.1, so the handshake offers HTTP/2, too
	decline  bool // the server sends data during a renegotiation, which crypto/tls refuses
	unpadded bool // a padded request was refused
	down     bool // the request without padding failed, too
}

// after returns the quirks of an address after a request has ended with err. It also reports whether the probe must
// repeat the request. retried means that this probe has already dropped the padding. The first matching row applies:
//
//	request    result                       then
//	TLS        HTTP/1.1 refused             repeat, and offer HTTP/2 if the check can use it
//	TLS        unexpected message           repeat, and decline to renegotiate
//	padded     refused                      repeat without padding: large packets do arrive
//	retried    failed, but not timed out    the server is down; keep to one request a probe
//	any        passed                       if the server was down, pad again
func (q quirks) after(err error, retried, canHTTP2 bool) (_ quirks, repeat bool) {
	_, early := errors.AsType[handshakeFailure](err) // the handshake failed, so the request is not the cause
	switch {
	case !q.http2 && canHTTP2 && refusesHTTP1(err):
		q.http2, repeat = true, true
	case !q.decline && !early && isAlert(err, "local error: tls: unexpected message"):
		q.decline, repeat = true, true
	case !q.unpadded && !early && mayRefusePadding(err):
		q.unpadded, repeat = true, true
	case retried && err != nil && detail(err, netip.Addr{}) != timeout:
		q.down = true // not after a timeout: two requests may have taken too long
	case q.down && err == nil:
		q.unpadded, q.down = false, false
	}
	return q, repeat
}

// refusesHTTP1 reports whether err suggests that the server speaks only HTTP/2.
func refusesHTTP1(err error) bool {
	_, unanswered := errors.AsType[noHTTP1](err)
	return unanswered || err == statusError(426) || err == statusError(505) ||
		isAlert(err, "remote error: tls: no application protocol")
}

// mayRefusePadding reports whether err suggests that a server or firewall refuses a long or unknown header field. A
// timeout does not: it is the sign that large packets are lost.
func mayRefusePadding(err error) bool {
	switch err {
	case statusError(400), statusError(403), statusError(406), statusError(413), statusError(414), statusError(431),
		errStreamReset:
		return true
	}
	return isClosed(err)
}

// isClosed reports whether the server has closed or reset the connection.
func isClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// handshakeFailure is an error of the first TLS handshake.
type handshakeFailure struct{ error }

func (e handshakeFailure) Unwrap() error { return e.error }

// noHTTP1 is the error for a server that may not speak HTTP/1.1. The server chose no protocol in the TLS handshake, and
// then closed the connection or did not answer in HTTP/1.1. A server that chose HTTP/1.1 and then fails in this way is
// down.
type noHTTP1 struct{ error }

func (e noHTTP1) Unwrap() error { return e.error }

// isAlert reports whether err is the TLS alert with this text. Package crypto/tls has no exported type for alerts.
func isAlert(err error, text string) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Error() == text
}

// declining is a TLS connection that continues to read after it has refused the server's request to renegotiate. The
// refusal is only a warning, and need not end the connection (RFC 5246, section 7.2.2).
type declining struct{ net.Conn }

func (c declining) Read(to []byte) (int, error) {
	n, err := c.Conn.Read(to)
	if isAlert(err, "local error: tls: no renegotiation") {
		err = nil
	}
	return n, err
}

// quirkCache remembers quirks, so that a probe needs only one connection. It regularly forgets all quirks, because
// servers change and addresses go away.
type quirkCache struct {
	keep time.Duration

	mu    sync.Mutex
	of    map[netip.Addr]quirks
	until time.Time
}

func (c *quirkCache) get(addr netip.Addr) quirks {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().After(c.until) {
		c.of = nil
	}
	return c.of[addr]
}

func (c *quirkCache) set(addr netip.Addr, q quirks) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of, c.until = map[netip.Addr]quirks{}, time.Now().Add(c.keep)
	}
	c.of[addr] = q
}
