package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	askAgain   = 100 * time.Millisecond // wait after a node has refused a request because it does not lead
	replyAfter = time.Second            // how long to wait for the reply of a node that no longer leads
)

// question is a request for the leader.
type question = struct {
	Request []byte
	Timeout time.Duration // 0: none
}

// answer is the reply to a question.
type answer = struct {
	Led   bool // false: the node does not lead, and has ignored the request
	Reply []byte
}

// Ask answers a question of another node.
func (s *service) Ask(q question, a *answer) error {
	ctx := s.ctx
	if q.Timeout != 0 {
		limited, cancel := context.WithTimeout(ctx, q.Timeout)
		defer cancel()
		ctx = limited
	}

	a.Reply, a.Led = s.log.handle(ctx, q.Request)
	return nil
}

// Ask sends a request to the leader, and returns the reply. Without a leader, it waits for one, and returns ErrNoLeader
// if the context ends first. A request is handled at most once: if Ask cannot know whether it has been handled, Ask
// returns ErrUnknown.
func (l *Log) Ask(ctx context.Context, request []byte) ([]byte, error) {
	reason := errors.New("no majority of the voting nodes is connected")
	for {
		leader := ""
		err := l.wait(ctx, func() bool {
			if leader = l.leader; l.problem != "" {
				reason = errors.New(l.problem)
			}
			return leader != "" && (leader != l.Self || l.lead != nil && l.lead.accepts)
		})
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNoLeader, reason)
		}

		if reply, led := l.handle(ctx, request); led {
			return reply, nil
		}
		if leader != l.Self {
			a, sent, err := l.send(ctx, leader, request)
			switch {
			case sent && err != nil:
				return nil, fmt.Errorf("%w: %s: %w", ErrUnknown, leader, err)
			case sent && a.Led:
				return a.Reply, nil
			case err != nil:
				reason = err
			}
		}

		select {
		case <-time.After(askAgain):
		case <-ctx.Done():
		}
	}
}

// send sends a request to the leader. It gives up soon after another node has become the leader.
func (l *Log) send(ctx context.Context, leader string, request []byte) (a *answer, sent bool, err error) {
	q := question{Request: request}
	if deadline, ok := ctx.Deadline(); ok {
		q.Timeout = time.Until(deadline)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		if l.wait(ctx, func() bool { return l.leader != "" && l.leader != leader }) == nil {
			time.AfterFunc(replyAfter, func() { cancel(ErrNotLeader) })
		}
	}()

	a = new(answer)
	sent, err = l.streams.call(ctx, leader, "Ask", q, a)
	return a, sent, err
}

// handle handles a request if this node leads.
func (l *Log) handle(ctx context.Context, request []byte) (reply []byte, led bool) {
	l.mu.Lock()
	lead := l.lead
	if lead == nil || !lead.accepts {
		l.mu.Unlock()
		return nil, false
	}
	l.handling++
	l.mu.Unlock()
	defer l.update(func() { l.handling-- })

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(lead.ctx, cancel)()
	return l.Handle(ctx, request), true
}
