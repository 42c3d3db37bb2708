package consensus

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"net/rpc"
	"slices"
	"sync"
	"time"

	"leeward/internal/util"
)

// The first octet of a stream says what the stream is for.
const (
	forRaft     = 'r' // followed by the hash of the cluster's name
	forRequests = 'q' // followed by the messages of package net/rpc
)

// ioTimeout limits how long a node may take to accept a stream, and to answer a message of Raft.
const ioTimeout = 5 * time.Second

// streams are the connections with other nodes.
type streams struct {
	log *Log

	mu      sync.Mutex
	closed  bool
	open    map[*stream]bool
	clients map[string]*client // by name of the node
	raft    *layer             // gets the streams for Raft; nil before the first session
}

func newStreams(l *Log) *streams {
	return &streams{log: l, open: map[*stream]bool{}, clients: map[string]*client{}}
}

// stream is a connection that is closed when its owner ends.
type stream struct {
	net.Conn
	streams *streams
	layer   *layer // owner; nil if the stream is for requests
}

func (s *stream) Close() error {
	s.streams.mu.Lock()
	delete(s.streams.open, s)
	s.streams.mu.Unlock()
	return s.Conn.Close()
}

// add registers a stream, or closes it if its owner has ended.
func (s *streams) add(conn net.Conn, owner *layer) (*stream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || owner != nil && owner.ctx.Err() != nil {
		conn.Close()
		return nil, net.ErrClosed
	}

	added := &stream{conn, s, owner}
	s.open[added] = true
	return added, nil
}

// closeAll closes the streams of an owner, or all streams if owner is nil. It closes them in parallel, because closing
// can take some seconds if the other node is dead.
func (s *streams) closeAll(owner *layer) {
	var closing sync.WaitGroup
	defer closing.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.open {
		if owner == nil || conn.layer == owner {
			delete(s.open, conn)
			closing.Go(func() { conn.Conn.Close() })
		}
	}
}

// run accepts streams until the context ends. Then it closes all streams.
func (s *streams) run(ctx context.Context) {
	var accepted sync.WaitGroup
	defer accepted.Wait()
	if listener := s.log.Listener; listener != nil {
		accepted.Go(func() {
			for {
				conn, err := listener.Accept()
				switch {
				case err == nil:
					accepted.Go(func() { s.accept(ctx, conn) })
				case errors.Is(err, net.ErrClosed):
					return
				default: // such as too many open files
					select {
					case <-time.After(time.Second):
					case <-ctx.Done():
						return
					}
				}
			}
		})
		defer listener.Close()
	}

	<-ctx.Done()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.closeAll(nil)
}

// accept registers and serves an incoming stream. It then closes the stream, unless Raft has taken it.
func (s *streams) accept(ctx context.Context, conn net.Conn) {
	if added, err := s.add(conn, nil); err == nil && !s.serve(ctx, added) {
		added.Close()
	}
}

// serve reads the beginning of a stream and answers its requests. If the stream is for Raft, it returns true at once,
// and Raft closes the stream.
func (s *streams) serve(ctx context.Context, conn *stream) bool {
	conn.SetReadDeadline(time.Now().Add(ioTimeout))
	head := make([]byte, 1+sha256.Size)
	if _, err := io.ReadFull(conn, head[:1]); err != nil {
		return false
	}

	switch head[0] {
	case forRequests:
		conn.SetReadDeadline(time.Time{})
		server := rpc.NewServer()
		server.RegisterName(serviceName, &service{s.log, ctx})
		server.ServeConn(conn)
	case forRaft:
		if _, err := io.ReadFull(conn, head[1:]); err != nil {
			return false
		}
		conn.SetReadDeadline(time.Time{})

		s.mu.Lock()
		layer := s.raft
		conn.layer = layer
		s.mu.Unlock()
		return layer != nil && layer.cluster == [sha256.Size]byte(head[1:]) && layer.deliver(conn)
	}
	return false
}

// dial opens a stream to a node.
func (s *streams) dial(ctx context.Context, name string, owner *layer, head ...byte) (*stream, error) {
	if s.log.Dial == nil {
		return nil, errors.New("this node has no network")
	}

	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	conn, err := s.log.Dial(ctx, name)
	if err != nil {
		return nil, err
	}

	added, err := s.add(conn, owner)
	if err != nil {
		return nil, err
	}

	conn.SetWriteDeadline(time.Now().Add(ioTimeout))
	if _, err := conn.Write(head); err != nil {
		added.Close()
		return nil, err
	}
	conn.SetWriteDeadline(time.Time{})
	return added, nil
}

// serviceName is the name of service in requests.
const serviceName = "Log"

// service answers the requests of other nodes. Package net/rpc calls each method in its own goroutine. Package
// encoding/gob encodes the parameters, and ignores fields that the receiver does not know.
type service struct {
	log *Log
	ctx context.Context
}

// client sends requests to a node. All requests share one stream.
type client struct {
	*rpc.Client
	conn *stream
}

// call sends a request to a node at most once, and waits for the reply. It reports whether the node may have received
// the request. After an error the caller must not read reply, because package rpc may still write to it.
func (s *streams) call(ctx context.Context, name, method string, request, reply any) (sent bool, err error) {
	for ctx.Err() == nil {
		c, err := s.client(ctx, name)
		if err != nil {
			return false, err
		}

		result := make(chan error, 1)
		go func() { result <- c.Call(serviceName+"."+method, request, reply) }()
		select {
		case err = <-result:
		case <-ctx.Done():
			return true, context.Cause(ctx)
		}

		if _, refused := err.(rpc.ServerError); err != nil && !refused {
			s.drop(name, c)
		}
		if err != rpc.ErrShutdown { // ErrShutdown: the stream ended before the request was sent; see drop
			return true, err
		}
	}
	return false, context.Cause(ctx)
}

// client returns the client for a node. It opens a stream if there is none.
func (s *streams) client(ctx context.Context, name string) (*client, error) {
	s.mu.Lock()
	c := s.clients[name]
	s.mu.Unlock()
	if c != nil {
		return c, nil
	}

	conn, err := s.dial(ctx, name, nil, forRequests)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	other := s.clients[name]
	if other == nil {
		c = &client{rpc.NewClient(conn), conn}
		s.clients[name] = c
	}
	s.mu.Unlock()

	if other != nil { // another request has opened a stream meanwhile
		conn.Close()
		return other, nil
	}
	return c, nil
}

// dropDead closes the stream for requests to each node that dies, until the context ends. After a long cut, TCP can
// need minutes to send again on an old connection, so a node that returns would not be heard.
func (s *streams) dropDead(ctx context.Context) {
	for known := s.log.living(); util.Sleep(ctx, greetSoon) == nil; {
		living := s.log.living()
		for _, name := range known {
			s.mu.Lock()
			c := s.clients[name]
			s.mu.Unlock()
			if _, lives := slices.BinarySearch(living, name); c != nil && !lives {
				s.drop(name, c)
			}
		}
		known = living
	}
}

// drop closes a stream that has failed. It does not close the rpc.Client: a closed client returns rpc.ErrShutdown even
// for requests that it has sent.
func (s *streams) drop(name string, c *client) {
	s.mu.Lock()
	if s.clients[name] == c {
		delete(s.clients, name)
	}
	s.mu.Unlock()
	c.conn.Close()
}
