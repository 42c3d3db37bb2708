package dnsserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
)

// maxIdleWorkers limits how many goroutines of a listener wait for another connection. Reusing a goroutine is cheaper
// than starting one, because its stack has already grown.
const maxIdleWorkers = 64

// serveTCP accepts connections until ctx ends. Open connections end when connCtx ends.
func (t *Transports) serveTCP(ctx, connCtx context.Context, l *Listener) error {
	var running sync.WaitGroup
	defer running.Wait()

	listener, latency := l.tcp, t.Server.latencies.add(l.transport)
	next, waiting := make(chan *net.TCPConn), make(chan struct{}, maxIdleWorkers)
	defer close(next)

	for {
		conn, err := listener.AcceptTCP()
		switch {
		case ctx.Err() != nil && err != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("TCP %s: %w", listener.Addr(), err)
		case err != nil:
			t.acceptFailed(listener, err)
			backOff(ctx)
			continue
		}

		select {
		case next <- conn:
			continue
		default:
		}

		running.Go(func() {
			recorder := t.Lanes.newRecorder()
			for conn := conn; conn != nil; {
				c := &tcpConn{Transports: t, conn: conn, transport: l.transport, latency: latency, recorder: recorder}
				t.serveConn(connCtx, c, nil)
				conn = nextConn(next, waiting)
			}
		})
	}
}

// nextConn waits for another connection. It returns nil if enough other workers are waiting, or if the listener is
// closed.
func nextConn(next <-chan *net.TCPConn, waiting chan struct{}) *net.TCPConn {
	select {
	case waiting <- struct{}{}:
		defer func() { <-waiting }()
		return <-next
	default:
		return nil
	}
}

// acceptFailed handles an error of accept. If the system lacks descriptors or memory, it closes an idle connection.
// Other errors concern only one connection.
func (t *Transports) acceptFailed(listener *net.TCPListener, err error) {
	for _, shortage := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		if errors.Is(err, shortage) && t.conns.makeRoom() {
			t.Server.counts.closed[closedLimit].Add(1)
		}
	}

	if t.acceptLog.allow() {
		t.Logger.Warn("cannot accept a TCP connection", "listen", listener.Addr(), "error", err)
	}
}

// serveStreams accepts streams from other nodes until ctx ends. Open streams end when connCtx ends.
func (t *Transports) serveStreams(ctx, connCtx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	defer context.AfterFunc(ctx, func() { _ = t.Streams.Close() })()

	latency := t.Server.latencies.add(TLS)

	for {
		conn, err := t.Streams.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("streams of other nodes: %w", err)
		}

		running.Go(func() {
			client := addrOf(conn.RemoteAddr()).Addr()
			c := &tcpConn{Transports: t, conn: conn, transport: TLS, client: client, latency: latency}
			c.recorder = t.Lanes.newRecorder()
			t.serveConn(connCtx, c, nil)
		})
	}
}

// Connection is an open TCP connection that moves to another process, between two answers.
type Connection struct {
	Descriptor int
	Client     netip.Addr // the sender, or the client that a proxy has named
	Unread     []byte     // received, but not answered yet
}

// serveInherited continues the connections of another process until ctx ends. Open connections end when connCtx ends.
func (t *Transports) serveInherited(ctx, connCtx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()

	latency := t.Server.latencies.add(TCP)

	for {
		select {
		case <-ctx.Done():
			return nil
		case from := <-t.Inherited:
			if conn := t.inherit(from.Descriptor); conn != nil {
				running.Go(func() {
					c := &tcpConn{Transports: t, conn: conn, transport: TCP, client: from.Client, latency: latency}
					c.recorder = t.Lanes.newRecorder()
					t.serveConn(connCtx, c, from.Unread)
				})
			}
		}
	}
}

// inherit turns the descriptor fd into a connection, and closes fd. It returns nil if the client has gone, or if this
// process does not listen on the connection's local address.
func (t *Transports) inherit(fd int) *net.TCPConn {
	file := os.NewFile(uintptr(fd), "tcp")
	defer file.Close() // FileConn has duplicated it

	conn, err := net.FileConn(file)
	if err != nil {
		return nil
	}

	tcp, ok := conn.(*net.TCPConn)
	if !ok || tcp.RemoteAddr() == nil || !t.listensOn(tcp.LocalAddr().(*net.TCPAddr).AddrPort()) {
		_ = conn.Close()
		return nil
	}
	return tcp
}

func (t *Transports) listensOn(at netip.AddrPort) bool {
	addr := at.Addr().Unmap().WithZone("")
	return slices.ContainsFunc(t.Listeners, func(l *Listener) bool {
		own := l.addr.Addr().WithZone("")
		return l.transport == TCP && l.addr.Port() == at.Port() &&
			(own == addr || own.IsUnspecified() && own.Is4() == addr.Is4())
	})
}

// serveConn serves a connection until it is closed. For an inherited connection, c.client is already set, and unread
// has the data that the other process has received.
func (t *Transports) serveConn(ctx context.Context, c *tcpConn, unread []byte) {
	sender := addrOf(c.conn.RemoteAddr()).Addr()
	entry, replaced := t.conns.add(c.conn, t.countedAddr(cmp.Or(c.client, sender)), t.Connections)
	if entry == nil {
		_ = c.conn.Close()
		return
	}

	if replaced {
		t.Server.counts.closed[closedLimit].Add(1)
	}

	defer t.conns.remove(entry)
	c.entry = entry
	c.serve(ctx, sender, unread)
}

// countedAddr returns the address to use when a connection of client is counted towards the limits per network. For
// exempt clients it returns the zero address. It does the same for proxies, because they connect for many clients.
func (t *Transports) countedAddr(client netip.Addr) netip.Addr {
	limit := t.Server.current().Limit
	contains := func(p netip.Prefix) bool { return p.Contains(client) }
	if t.isProxy(client) || limit != nil && slices.ContainsFunc(limit.Exempt, contains) {
		return netip.Addr{}
	}
	return client
}

// Crowd returns a client network that uses more than half of the TCP connection limit. conns is how many connections
// that network has, or 0 if there is no such network.
func (t *Transports) Crowd() (network netip.Prefix, conns int) {
	t.conns.mu.Lock()
	defer t.conns.mu.Unlock()
	return t.conns.networks.larger(t.Connections / 2)
}
