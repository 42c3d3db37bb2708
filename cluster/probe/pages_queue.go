package probe

import (
	"slices"
	"time"
)

// Many names may share the workers of one server. While its pages are slow, their checks wait for each other.

// stalls counts the requests of one owner that have run for a while at one address.
type stalls struct{ running, overdue int16 }

// holdsOthers reports whether the whole server seems to be slow. If it hangs, all its checks must find that out.
func (s *stalls) holdsOthers() bool { return s.running >= 2 && s.overdue == 0 }

func (s *stalls) add(r *request, isOverdue bool) {
	r.stalls.remove(r)
	r.stalls, r.isOverdue = s, isOverdue
	s.running++
	if isOverdue {
		s.overdue++
	}
}

// remove takes a request out of the count. s may be nil.
func (s *stalls) remove(r *request) {
	if s == nil {
		return
	}
	s.running--
	if r.isOverdue {
		s.overdue--
	}
}

// pageQueue has the checks of one owner whose pages are slow at one address. Only the first may ask, so many names do
// not take many workers. Checks that hang have a queue of their own, because they would keep the others waiting.
type pageQueue []*watch

// leaveQueue lets the next check ask.
func (s *scheduler) leaveQueue(w *watch, now time.Time) {
	q := w.pages.queue
	if q == nil {
		return
	}

	at := slices.Index(*q, w)
	*q = slices.Delete(*q, at, at+1)
	w.pages.queue = nil
	if at == 0 && len(*q) > 0 {
		(*q)[0].pages.due = true
		s.reschedule((*q)[0], now)
	}
}

// endTurn is called after a probe that was allowed to ask. A check keeps its turn until it has confirmed a failure.
func (s *scheduler) endTurn(w *watch, wasDown bool, now time.Time) {
	g := w.pages
	switch {
	case g.queue == &w.host.pages[0] && w.history.down() && !wasDown:
		load := g.load
		g.queue.dissolve()
		g.load = load
	case w.history.failures == 0, w.history.down(), w.localFaults > 0:
		s.leaveQueue(w, now)
	}
}

// dissolve lets all checks of a queue ask once. Otherwise a slow server that fails would be found name by name.
func (q *pageQueue) dissolve() {
	for _, w := range *q {
		w.pages.queue = nil
		w.pages.load = light
	}
	*q = nil
}
