package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// dialTimeout limits Dial if its context does not.
const dialTimeout = 10 * time.Second

// ErrNoStreams means that a member is alive but does not accept streams: it does not use them, or it is starting.
var ErrNoStreams = errors.New("it accepts no streams")

// Dial opens an encrypted stream to another member, at the first of its addresses that answers. It returns when the
// member has accepted the stream (see Streams). The stream's RemoteAddr is the name of the member.
//
// If its network path fails, the stream fails on both nodes after about 20 seconds. On systems other than Linux, this
// takes longer if sent data is not acknowledged. Callers that must know earlier should set deadlines. Suspend and the
// end of Run close all streams.
func (n *Node) Dial(ctx context.Context, member string) (net.Conn, error) {
	return n.open(ctx, member, nil)
}

// DialDNS is like Dial, for DNS messages. The member gets the stream from DNSStreams. The member must not run release
// 0.1 or 0.2.
func (n *Node) DialDNS(ctx context.Context, member string) (net.Conn, error) {
	return n.open(ctx, member, []string{forDNS})
}

func (n *Node) open(ctx context.Context, member string, protocols []string) (net.Conn, error) {
	ctx, stop := context.WithTimeout(ctx, dialTimeout)
	defer stop()

	s, err := n.dial(ctx, member, protocols)
	if err != nil {
		return nil, fmt.Errorf("cannot open a stream to node %s: %w", member, err)
	}
	return s, nil
}

func (n *Node) dial(ctx context.Context, member string, protocols []string) (*memberStream, error) {
	t := n.link.Load()
	if t == nil {
		return nil, errors.New("gossip is not running on this node")
	}
	addr, err := n.facts.streamAddr(member)
	if err != nil {
		return nil, err
	}

	conn, err := t.dialPeer(ctx, memberlist.Address{Name: member, Addr: addr.String()})
	if err != nil {
		return nil, err
	}

	s, err := n.greet(ctx, tls.Client(conn, n.tlsConfig(protocols...)), member)
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", conn.RemoteAddr(), err)
	}

	t.trust(conn)
	return s, nil
}

// streamAddr returns the address for a stream to a member.
//
//	the name           then
//	this node's own    an error
//	unknown            an error: perhaps this node or the member has not joined yet
//	of release 0.1     an error: the member cannot accept the stream, and would raise an alarm about it
//	any other          its address, even if the member seems to be dead
func (f *facts) streamAddr(member string) (netip.AddrPort, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	p, ok := f.peers[member]
	switch {
	case member == f.name:
		return netip.AddrPort{}, errors.New("that is this node")
	case !ok:
		return netip.AddrPort{}, errors.New("no such member is known; it may not have joined yet")
	case strings.HasPrefix(p.meta.Version, "0.1."):
		return netip.AddrPort{}, fmt.Errorf("it runs release %s, so %w: upgrade it", p.meta.Version, ErrNoStreams)
	}
	return p.addrs[0], nil
}

// greet begins a stream to a member, and waits until the member has accepted it.
func (n *Node) greet(ctx context.Context, conn *tls.Conn, member string) (*memberStream, error) {
	finish := context.AfterFunc(ctx, func() { conn.NetConn().Close() })
	s := &memberStream{Conn: conn, self: n.streams.self}
	err := s.sendName()
	if err == nil {
		err = s.readName()
	}

	switch {
	case !finish():
		return nil, fmt.Errorf("no answer: %w", ctx.Err())
	case err != nil:
		return nil, s.explain(err)
	case s.peer != memberAddr(member):
		return nil, fmt.Errorf("node %s answers there", s.peer)
	}
	return s, nil
}

// explain returns an error that tells operators why a member did not accept a stream.
//
//	the member                                  cause
//	has no key of this node, or the reverse     the gossip keys differ
//	does not answer with TLS                    it runs another program, or a release without streams
//	closes the connection at once               its cluster.allow lacks this node, or as above
//	closes the stream after the handshake       it does not call Accept
//	does anything else                          as in the error
func (s *memberStream) explain(err error) error {
	var header tls.RecordHeaderError
	switch {
	case isOtherKey(err):
		return errOtherKey
	case errors.As(err, &header):
		return errors.New("it does not answer with TLS: it runs another program, or a release without streams")
	case isClosed(err) && !s.ConnectionState().HandshakeComplete:
		return errors.New("it closed the connection: its cluster.allow lacks this node, " +
			"or it runs a release without streams")
	case isClosed(err):
		return fmt.Errorf("%w at present", ErrNoStreams)
	}
	return err
}

// isClosed reports whether an error means that the peer has closed the connection.
func isClosed(err error) bool {
	for _, closed := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, closed) {
			return true
		}
	}
	return false
}
