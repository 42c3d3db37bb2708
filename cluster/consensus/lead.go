package consensus

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// errTransferFailed ends a session. After a failed transfer of the leadership, Raft can believe forever that the
// transfer is in progress, and refuse all entries.
var errTransferFailed = errors.New("the leadership could not be handed over")

// finishWithin is how long running requests may take to finish before this node stops.
const finishWithin = time.Second

// leadership is a period in which this node leads.
type leadership struct {
	ctx   context.Context // ends with the leadership
	end   context.CancelFunc
	ended sync.WaitGroup // its goroutine

	// Protected by the log's lock.
	decides bool // entries can be appended
	accepts bool // new requests are handled
}

// startLeading begins a leadership. This node handles requests only after it has applied all earlier entries, and after
// the requests of its earlier leaderships have ended. So the node that creates an entry always knows all entries before
// it.
func (s *session) startLeading() {
	l := s.log
	lead := &leadership{}
	lead.ctx, lead.end = context.WithCancel(context.Background())
	l.update(func() { l.lead = lead })

	lead.ended.Go(func() {
		if l.wait(lead.ctx, func() bool { return l.handling == 0 }) != nil {
			return
		}

		l.update(func() { s.pending++ })
		if err := s.confirm(lead.ctx, func() error { return s.raft.Barrier(0).Error() }); err != nil {
			if errors.Is(err, raft.ErrLeadershipTransferInProgress) { // from an earlier leadership
				s.store.fail(errTransferFailed)
			}
			return
		}

		l.update(func() { lead.decides, lead.accepts = true, true })
		s.changeMembers(lead.ctx)
	})
}

// stopLeading ends the leadership, if there is one. Requests that are being handled can no longer append entries.
func (l *Log) stopLeading() {
	if l.lead == nil {
		return
	}

	l.lead.end()
	l.lead.ended.Wait()
	l.update(func() { l.lead.decides, l.lead.accepts = false, false })
}

// finishRequests refuses new requests, and waits up to finishWithin for the running ones.
func (l *Log) finishRequests() {
	if l.lead == nil {
		return
	}

	l.update(func() { l.lead.accepts = false })
	ctx, cancel := context.WithTimeout(l.lead.ctx, finishWithin)
	defer cancel()
	l.wait(ctx, func() bool { return l.handling == 0 })
}

// leading returns the session if this node leads, and counts a change as pending. The caller must call confirm.
func (l *Log) leading() *session {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session == nil || l.lead == nil || !l.lead.decides {
		return nil
	}

	l.session.pending++
	return l.session
}
