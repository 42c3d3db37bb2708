package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"sync"
	"time"
)

// Streams returns the listener for the streams that other nodes open with Dial. The RemoteAddr of a stream is the name
// that the other node claims. Streams that are not accepted within two seconds are closed.
//
// The listener stays open while gossip is suspended. When Run ends, Accept returns net.ErrClosed.
func (n *Node) Streams() net.Listener { return n.streams }

// DNSStreams is like Streams, for the streams that other nodes open with DialDNS. Their RemoteAddr is a TCP address.
func (n *Node) DNSStreams() net.Listener { return n.dnsStreams }

// acceptor delivers the streams that other nodes open.
type acceptor struct {
	self   memberAddr
	opened chan *memberStream
	closed chan struct{}
	once   sync.Once
}

func newAcceptor(name string) *acceptor {
	return &acceptor{self: memberAddr(name), opened: make(chan *memberStream), closed: make(chan struct{})}
}

// Accept waits for a stream, and tells the other node that the stream is accepted.
func (a *acceptor) Accept() (net.Conn, error) {
	for {
		select {
		case s := <-a.opened:
			s.SetDeadline(time.Now().Add(streamTimeout))
			if err := s.sendName(); err != nil {
				s.Close()
				continue
			}
			s.SetDeadline(time.Time{})

			if s.isForDNS() {
				return dnsStream{s.Conn}, nil
			}
			return s, nil
		case <-a.closed:
			return nil, net.ErrClosed
		}
	}
}

// offer passes a stream to Accept, or closes it.
func (a *acceptor) offer(ctx context.Context, s *memberStream) {
	ctx, stop := context.WithTimeout(ctx, streamTimeout)
	defer stop()

	select {
	case a.opened <- s:
		return
	case <-a.closed:
	case <-ctx.Done():
	}
	s.Close()
}

// Close makes Accept return net.ErrClosed, and refuses all further streams.
func (a *acceptor) Close() error {
	a.once.Do(func() { close(a.closed) })
	return nil
}

func (a *acceptor) Addr() net.Addr { return a.self }

// demux separates the incoming streams of a transport. Memberlist gets the streams of gossip, and the acceptors get the
// streams that nodes open with Dial or DialDNS.
type demux struct {
	transport
	node   *Node
	gossip chan net.Conn // streams for memberlist
	logger *log.Logger   // memberlist's logger, which also logs and counts unreadable streams
	ctx    context.Context
	stop   context.CancelFunc
	all    sync.WaitGroup
}

func (n *Node) demultiplex(t transport) *demux {
	d := &demux{transport: t, node: n, gossip: make(chan net.Conn), logger: n.memberlistLogger()}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.all.Go(d.run)
	return d
}

func (d *demux) StreamCh() <-chan net.Conn { return d.gossip }

// Shutdown closes the transport and waits for the goroutines.
func (d *demux) Shutdown() error {
	d.stop()
	err := d.transport.Shutdown()
	d.all.Wait()
	return err
}

func (d *demux) run() {
	for {
		select {
		case conn := <-d.transport.StreamCh():
			d.all.Go(func() { d.receive(conn) })
		case <-d.ctx.Done():
			return
		}
	}
}

// tlsHandshake is the first octet of the streams that nodes open with Dial. No stream of memberlist begins with it.
const tlsHandshake = 22

// receive reads the first octet of a stream, and passes the stream to its receiver.
//
//	first octet     then
//	none in time    closed
//	tlsHandshake    the acceptor gets the stream if the peer proves in time that it has a gossip key
//	another         memberlist gets the stream
func (d *demux) receive(conn net.Conn) {
	conn.SetDeadline(time.Now().Add(streamTimeout))
	first := make([]byte, 4096)
	size, err := conn.Read(first)
	begun := &begunConn{conn, first[:size]}

	switch {
	case size == 0:
		d.refuse(conn, err)
	case first[0] == tlsHandshake:
		d.greet(conn, begun)
	default:
		select {
		case d.gossip <- begun:
		case <-d.ctx.Done():
			conn.Close()
		}
	}
}

// greet starts TLS on a connection. If the peer proves that it has a gossip key, greet offers the stream to an
// acceptor.
func (d *demux) greet(conn net.Conn, begun *begunConn) {
	conn.SetDeadline(time.Now().Add(streamTimeout))
	s := &memberStream{Conn: tls.Server(begun, d.node.tlsConfig(forDNS)), self: d.node.streams.self}
	if err := s.readName(); err != nil {
		io.Copy(io.Discard, conn) // closing at once could reset the connection before the peer has read the reason
		d.refuse(conn, err)
		return
	}

	d.trust(conn)
	if s.isForDNS() {
		d.node.dnsStreams.offer(d.ctx, s)
	} else {
		d.node.streams.offer(d.ctx, s)
	}
}

// refuse closes a stream, and logs and counts the error. It logs nothing if either end had closed the stream already.
func (d *demux) refuse(conn net.Conn, err error) {
	conn.Close()

	switch {
	case isOtherKey(err):
		err = errOtherKey
	case isClosed(err) || errors.Is(err, net.ErrClosed):
		return
	}
	d.logger.Printf("[ERR] failed to receive: %v from=%s", err, conn.RemoteAddr())
}

// begunConn is a connection whose first octets have been read already. The first read takes all that has arrived, not
// just one octet: memberlist may answer and close the connection after its own first read. If octets were still unread
// then, the system would reset the connection, and the peer could lose the answer.
type begunConn struct {
	net.Conn
	first []byte // the octets that were read
}

func (c *begunConn) Read(b []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.first)
	c.first = c.first[n:]
	return n, nil
}
