package cluster

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"time"
)

// These limits bound the memory that unknown hosts can use. Memberlist stores up to twice the octets that it has read
// from a stream.
const (
	maxStreams  = 64       // incoming streams open at a time
	maxStream   = 4 << 20  // octets per stream
	maxStreamed = 16 << 20 // octets of all open incoming streams
)

// stream is a TCP connection that ends with the transport and limits how much is read.
type stream struct {
	net.Conn
	t        *sockets
	incoming bool // counts in the limits of all incoming streams
	trusted  bool // has no limits
	from     netip.Addr
	number   uint64 // increases with each stream
	read     int    // octets read so far
	head     []byte // first octets that were read
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if !s.t.charge(s, n) {
		return 0, errors.New("stream exceeds the size limit")
	}

	if more := headSize - len(s.head); more > 0 && n > 0 {
		s.head = append(s.head, b[:min(n, more)]...)
		if !validHead(s.head) {
			return 0, errors.New("stream has an unexpected header")
		}
	}
	return n, err
}

func (s *stream) Close() error {
	s.t.mu.Lock()
	s.t.removeStream(s)
	s.t.mu.Unlock()
	return s.Conn.Close()
}

// An encrypted stream begins with memberlist's message type and the length of the rest. Then comes the version of the
// encryption.
const (
	encryptedStream = 10
	headSize        = 1 + 4 + 1
)

// validHead rejects headers that no node sends, because memberlist trusts their content without checks.
//
//	type of message    length               version of encryption    then
//	not encrypted      -                    -                        valid: memberlist checks it
//	encrypted          nothing inside       any                      rejected
//	encrypted          something inside     not the one in use       rejected
//	encrypted          something inside     the one in use           valid
func validHead(head []byte) bool {
	if len(head) < headSize || head[0] != encryptedStream {
		return true
	}
	return binary.BigEndian.Uint32(head[1:]) > minEncrypted && head[5] == encryptionVersion
}

// admit accepts an incoming connection. It returns nil if the address is not allowed.
func (t *sockets) admit(conn net.Conn, from netip.Addr) *stream {
	if !t.gate.allows(from) {
		t.gate.refused.add(refusedAllow)
		return nil
	}
	return t.track(conn, true, from)
}

// track registers a connection. It returns nil if the transport is closed.
func (t *sockets) track(conn net.Conn, incoming bool, from netip.Addr) *stream {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return nil
	}

	if incoming {
		t.evictStream()
	}

	t.lastStream++
	s := &stream{Conn: conn, t: t, incoming: incoming, from: from, number: t.lastStream}
	t.streams[s] = true
	return s
}

// evictStream closes one incoming stream if their limit is reached. It closes the oldest stream of the address that has
// the most streams, so that a single address cannot block the others. The caller has the lock.
func (t *sockets) evictStream() {
	count := map[netip.Addr]int{}
	all := 0
	for s := range t.streams {
		if s.incoming {
			count[s.from]++
			all++
		}
	}
	if all < maxStreams {
		return
	}

	var victim *stream
	for s := range t.streams {
		if s.incoming && (victim == nil || count[s.from] > count[victim.from] ||
			count[s.from] == count[victim.from] && s.number < victim.number) {
			victim = s
		}
	}

	t.gate.refused.add(refusedCrowd)
	t.removeStream(victim)
	victim.Conn.Close()
}

// charge counts octets that a stream has read, and reports whether the stream stays within the limits.
func (t *sockets) charge(s *stream, n int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.trusted {
		return true
	}

	s.read += n
	if s.incoming && t.streams[s] {
		t.budget -= n
	}

	enough := s.read <= maxStream && (!s.incoming || t.budget >= 0)
	if !enough {
		t.gate.refused.add(refusedCrowd)
	}
	return enough
}

// maxSilence is the time after which a stream between nodes fails if the other host acknowledges nothing.
const maxSilence = 20 * time.Second

// trust lifts the limits of a stream whose peer has a gossip key. From now on the stream ends only if a node closes it,
// or if its network path fails.
func (t *sockets) trust(conn net.Conn) {
	s := conn.(*stream)
	if tcp, ok := s.Conn.(*net.TCPConn); ok {
		keepAlive := net.KeepAliveConfig{Enable: true, Idle: maxSilence / 2, Interval: maxSilence / 4, Count: 2}
		tcp.SetKeepAliveConfig(keepAlive) // fails only if the stream is closed
		limitUnconfirmed(tcp, maxSilence)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.streams[s] && s.incoming {
		t.budget += s.read
	}
	s.incoming, s.trusted = false, true
}

// removeStream removes a stream. The caller has the lock.
func (t *sockets) removeStream(s *stream) {
	if t.streams[s] && s.incoming {
		t.budget += s.read
	}
	delete(t.streams, s)
}
