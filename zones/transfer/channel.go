package transfer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Channel makes encrypted connections to primaries (RFC 9103). It keeps each open for a moment, because a handshake
// costs more than the transfer of a small zone.
type Channel struct {
	open func(context.Context, Primary) (net.Conn, error)

	mu   sync.Mutex
	idle []*idleConn
}

type idleConn struct {
	net.Conn
	to netip.AddrPort
}

// keepIdle is how long a connection waits for another request. It is shorter than the idle timeouts of servers.
const keepIdle = time.Second

// NewChannel returns a channel that calls open when it needs a new encrypted connection.
func NewChannel(open func(context.Context, Primary) (net.Conn, error)) *Channel {
	return &Channel{open: open}
}

// OverTLS returns a channel that uses TLS 1.3. It calls configure for each connection, so changed files take effect at
// once. If the configuration has no server name, the certificate must contain the primary's address.
func OverTLS(configure func() (*tls.Config, error)) *Channel {
	return NewChannel(func(ctx context.Context, p Primary) (net.Conn, error) {
		config, err := configure()
		if err != nil {
			return nil, err
		}

		config.MinVersion, config.NextProtos = tls.VersionTLS13, []string{"dot"}
		if config.ServerName == "" {
			config.ServerName = p.Addr.Addr().String()
		}

		conn, err := dialer("tcp", p.From).DialContext(ctx, "tcp", p.Addr.String())
		if err != nil {
			return nil, withoutAddress(err)
		}

		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, explainHandshake(err)
		}
		return secure, nil
	})
}

// explainHandshake returns an error that says what to check.
func explainHandshake(err error) error {
	if failed, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return fmt.Errorf("its certificate is refused: %w%s", failed.Err, advice(failed))
	}

	_, plain := errors.AsType[tls.RecordHeaderError](err)
	if plain || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, context.DeadlineExceeded) {
		return errors.New("it does not answer the handshake: is this its port for TLS (usually 853)?")
	}
	return withoutAddress(err)
}

// advice suggests a setting with which the rejected certificate would be accepted. It returns "" if it has no
// suggestion.
func advice(failed *tls.CertificateVerificationError) string {
	_, wrongName := errors.AsType[x509.HostnameError](failed.Err)
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](failed.Err)
	switch {
	case wrongName && len(failed.UnverifiedCertificates[0].DNSNames) == 0:
		return "; it has no host name, so set only tls.pin (leeward status on the primary shows it)"
	case wrongName:
		return "; set tls.name to a name that it has"
	case unknownCA:
		return "; set tls.ca, or only tls.pin"
	}
	return ""
}

// take returns an open connection to a primary, or nil.
func (c *Channel) take(to netip.AddrPort) net.Conn {
	if idle := c.remove(func(i *idleConn) bool { return i.to == to }); idle != nil {
		return idle.Conn
	}
	return nil
}

// keep stores a connection for another request, and closes it if no request comes within keepIdle.
func (c *Channel) keep(conn net.Conn, to netip.AddrPort) {
	idle := &idleConn{conn, to}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idle = append(c.idle, idle)

	time.AfterFunc(keepIdle, func() {
		if c.remove(func(i *idleConn) bool { return i == idle }) != nil {
			_ = conn.Close()
		}
	})
}

func (c *Channel) remove(matches func(*idleConn) bool) *idleConn {
	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.IndexFunc(c.idle, matches)
	if at < 0 {
		return nil
	}
	idle := c.idle[at]
	c.idle = slices.Delete(c.idle, at, at+1)
	return idle
}
