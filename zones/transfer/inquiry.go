package transfer

import (
	"context"
	"iter"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// headStart is how long a primary may be silent before the next one is queried too (Happy Eyeballs, RFC 8305). A dead
// address is silent for 8 s, and an edit must not wait for it.
const headStart = 250 * time.Millisecond

// inquiry queries primaries for their versions of a zone.
//
//	the last queried primary     then
//	has answered, or failed      the next one is queried
//	is silent for 250 ms         the next one is queried too
//	is silent, and is the last   the inquiry waits
//
// If one primary has answered, and all silent ones also failed in the previous inquiry, the field patience limits the
// wait.
type inquiry struct {
	ask      func(context.Context, Primary) (*soaAnswer, error)
	unasked  []Primary        // in the order in which to query them
	silent   []Primary        // were queried, but have not answered
	failed   []netip.AddrPort // primaries that failed last time
	patience time.Duration    // how long to wait for the primaries in failed
}

// soaReply is the answer of a primary, or its error.
type soaReply struct {
	from Primary
	said *soaAnswer
	err  error
}

// replies returns the replies in the order in which they arrive.
func (q *inquiry) replies(ctx context.Context) iter.Seq[soaReply] {
	return func(yield func(soaReply) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var queries sync.WaitGroup
		defer queries.Wait()
		defer cancel()

		workedBefore := func(p Primary) bool { return !slices.Contains(q.failed, p.Addr) }
		arrived := make(chan soaReply, len(q.unasked))
		answered := false
		for len(q.unasked)+len(q.silent) > 0 {
			var late <-chan time.Time
			last := len(q.unasked) == 0
			switch {
			case !last:
				p := q.unasked[0]
				q.unasked, q.silent = q.unasked[1:], append(q.silent, p)
				queries.Go(func() {
					said, err := q.ask(ctx, p)
					arrived <- soaReply{p, said, err}
				})
				late = time.After(headStart)
			case answered && !slices.ContainsFunc(q.silent, workedBefore):
				late = time.After(q.patience)
			}

			select {
			case r := <-arrived:
				answered = answered || r.err == nil
				q.silent = slices.DeleteFunc(q.silent, func(p Primary) bool { return p == r.from })
				if !yield(r) {
					return
				}
			case <-late:
				if last {
					return
				}
			}
		}
	}
}
