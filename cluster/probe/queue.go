package probe

import (
	"cmp"
	"container/heap"
	"time"
)

// rank decides which probe goes first if several must wait. The lowest rank goes first.
type rank uint8

const (
	ofNetwork rank = iota // any probe of an uplink or a witness
	urgent                // a recheck of a service
	routine               // a regular probe of a service, or a recheck that can wait (see recheckRank)
)

// slot is a scheduled probe of a watch, or the next turn of a host or lane. It is in at most one queue.
type slot struct {
	at    time.Duration // on the clock of its rank, see scheduler.clock
	in    *queue
	watch *watch // nil: the slot is the turn of a host or lane
	host  *host
	lane  *lane
	index int32
	rank  rank
	kind  probeKind
}

// leave removes the slot from its queue, if it is in one.
func (s *slot) leave() {
	if s.in != nil {
		heap.Remove(s.in, int(s.index))
	}
}

// queue is a heap of slots, by rank and time.
type queue []*slot

// put moves a slot into this queue.
func (q *queue) put(s *slot, at time.Duration) {
	s.leave()
	s.at = at
	heap.Push(q, s)
}

func (q queue) Len() int { return len(q) }

func (q queue) Less(i, j int) bool {
	a, b := q[i], q[j]
	order := cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.at, b.at), cmp.Compare(a.kind, b.kind))
	return order < 0 || order == 0 && a.watch != nil && (b.watch == nil || a.watch.target.ID < b.watch.target.ID)
}

func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = int32(i), int32(j)
}

func (q *queue) Push(x any) {
	s := x.(*slot)
	s.in, s.index = q, int32(len(*q))
	*q = append(*q, s)
}

func (q *queue) Pop() any {
	last := len(*q) - 1
	s := (*q)[last]
	s.in, (*q)[last] = nil, nil
	*q = (*q)[:last]
	return s
}
