package consensus

import (
	"context"
	"net/rpc"
)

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
