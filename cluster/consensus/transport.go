package consensus

import (
	"context"
	"crypto/sha256"
	"errors"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// sendAgain is the time until entries are sent again to a node that cannot be reached.
const sendAgain = 500 * time.Millisecond

// transport sends Raft's messages, and resends entries until the other node has them. Raft's own retries pause for up
// to 10 seconds, so a node that comes back would wait that long for its entries.
type transport struct {
	*raft.NetworkTransport
	ctx    context.Context // ends with the session
	isOver func(term uint64) bool
}

func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse,
) error {
	request.Entries = fitting(request.Entries)
	for {
		err := t.NetworkTransport.AppendEntries(id, to, request, reply)
		heartbeat := request.PrevLogEntry == 0 && len(request.Entries) == 0 // Raft must know that it got no answer
		if err == nil || heartbeat || t.isOver(request.Term) {
			return err
		}

		select {
		case <-time.After(sendAgain):
		case <-t.ctx.Done():
			return err
		}
	}
}

// fitting returns as many of the first entries as fit into a message, but at least one. Raft sees which entries the
// shortened request contained, and sends the rest in its next message.
func fitting(entries []*raft.Log) []*raft.Log {
	size := 0
	for i, entry := range entries {
		if size += len(entry.Data); size > messageOctets && i > 0 {
			return entries[:i]
		}
	}
	return entries
}

// layer carries the streams of one session of Raft. It implements raft.StreamLayer.
type layer struct {
	streams  *streams
	ctx      context.Context // ends with Close
	end      context.CancelFunc
	incoming chan net.Conn
	cluster  [sha256.Size]byte // hash of the cluster's name; streams of other clusters are refused
}

func (s *streams) newLayer() *layer {
	l := &layer{streams: s, incoming: make(chan net.Conn)}
	l.ctx, l.end = context.WithCancel(context.Background())
	return l
}

// open makes the layer receive the incoming streams of a cluster.
func (l *layer) open(cluster string) {
	l.cluster = sha256.Sum256([]byte(cluster))
	l.streams.mu.Lock()
	defer l.streams.mu.Unlock()
	l.streams.raft = l
}

// deliver passes a stream to Raft. It reports whether Raft took it.
func (l *layer) deliver(conn net.Conn) bool {
	select {
	case l.incoming <- conn:
		return true
	case <-l.ctx.Done():
		return false
	}
}

func (l *layer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.incoming:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *layer) Dial(name raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	conn, err := l.dial(name)
	if err != nil {
		return nil, err
	}
	return &pooled{stream: conn, layer: l, name: name, used: time.Now()}, nil
}

func (l *layer) dial(name raft.ServerAddress) (*stream, error) {
	return l.streams.dial(l.ctx, string(name), l, append([]byte{forRaft}, l.cluster[:]...)...)
}

// pooled is a stream that Raft keeps for later requests. If the other node restarts meanwhile, Raft does not notice,
// and its next request fails. That request could be a request for a vote. So pooled replaces a stream that the other
// node has closed.
type pooled struct {
	*stream
	layer *layer
	name  raft.ServerAddress
	used  time.Time
	until time.Time // deadline of the present request
}

// SetDeadline is called by Raft before each request.
func (p *pooled) SetDeadline(deadline time.Time) error {
	if time.Since(p.used) > time.Second && p.ended() {
		if conn, err := p.layer.dial(p.name); err == nil {
			p.stream.Close()
			p.stream = conn
		}
	}

	p.used, p.until = time.Now(), deadline
	return p.stream.SetDeadline(deadline)
}

// Write extends the deadline in proportion to the size of b. Raft allows the same time for messages of any size, so it
// would repeat a large entry forever.
func (p *pooled) Write(b []byte) (int, error) {
	p.until = p.until.Add(time.Duration(len(b)) * (ioTimeout / messageOctets))
	if err := p.stream.SetDeadline(p.until); err != nil {
		return 0, err
	}
	return p.stream.Write(b)
}

// ended reports whether the other node has closed the stream.
func (p *pooled) ended() bool {
	p.stream.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := p.stream.Read(make([]byte, 1))
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// Close closes all streams of the session.
func (l *layer) Close() error {
	l.end()
	l.streams.closeAll(l)
	return nil
}

func (l *layer) Addr() net.Addr { return nodeAddr(l.streams.log.Self) }

// nodeAddr is the name of a node.
type nodeAddr string

func (a nodeAddr) Network() string { return "leeward" }

func (a nodeAddr) String() string { return string(a) }
