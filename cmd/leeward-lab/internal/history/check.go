package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"leeward/internal/util"
)

// Promise is something that must always be true.
type Promise string

// The promises.
const (
	Durable   Promise = "an update takes effect once, and is never lost"
	Rejected  Promise = "an update that is not permitted, or has no majority, changes nothing"
	Genuine   Promise = "answers are signed, and have only whole updates that clients have sent"
	Served    Promise = "a node serves what it has acknowledged"
	Forward   Promise = "a server never goes back to older records or a lower serial"
	Spreads   Promise = "all nodes serve an update within a second"
	Answers   Promise = "a node that runs answers, also without a majority and during an upgrade"
	Serials   Promise = "a serial means the same records on all servers, and rises by 17 for each batch"
	Exercised Promise = "the run has tested every server"
)

// Violation is a broken promise.
type Violation struct {
	Promise Promise
	At      time.Time
	What    string
}

// Check returns all violations, in the order of their times.
func Check(h History) []Violation {
	c := &checker{History: h}
	c.Updates = slices.SortedFunc(slices.Values(h.Updates), func(a, b Update) int { return a.From.Compare(b.From) })
	for _, check := range []func(){c.updates, c.values, c.order, c.delays, c.failures, c.serials, c.coverage} {
		check()
	}

	slices.SortStableFunc(c.found, func(a, b Violation) int { return a.At.Compare(b.At) })
	return c.found
}

type checker struct {
	History
	found []Violation
}

func (c *checker) report(p Promise, at time.Time, format string, args ...any) {
	c.found = append(c.found, Violation{p, at, fmt.Sprintf(format, args...)})
}

// step is a value of a counter.
type step struct {
	counter int
	value   int64
}

func (u Update) step() step { return step{u.Counter, int64(u.Value)} }

func (s step) String() string {
	if s.counter == Serial {
		return fmt.Sprintf("serial %d", s.value)
	}
	return fmt.Sprintf("counter %d = %d", s.counter, s.value)
}

// steps yields the values that a read shows, including the serial.
func (r Read) steps(yield func(step) bool) {
	for i, value := range r.State {
		if r.Failure == "" && value != Unseen && !yield(step{i, value}) {
			return
		}
	}
}

// updates checks the answers to updates.
//
//	update    answer          earlier attempts for the value     broken promise
//	doomed    acknowledged    -                                  Rejected
//	blind     acknowledged    -                                  none
//	other     acknowledged    a server has shown their effect    Durable: the effect was lost
//	other     unmet           none has an unknown result         Durable: the value before was lost
//	other     refused         -                                  Durable
func (c *checker) updates() {
	shown := map[step]time.Time{} // first
	for _, r := range c.Reads {
		for s := range r.steps {
			if first, ok := shown[s]; !ok || r.To.Before(first) {
				shown[s] = r.To
			}
		}
	}

	open := map[step]bool{}
	for _, u := range c.Updates {
		first, wasShown := shown[u.step()]
		switch {
		case u.Doomed != "":
			if u.Result == Acknowledged {
				c.report(Rejected, u.To, "%s acknowledged an update, although %s", u.Node, u.Doomed)
			}
		case u.Result == Unknown:
			open[u.step()] = true
		case u.Result == Acknowledged && !u.Blind && wasShown && first.Before(u.From):
			c.report(Durable, u.To, "%s acknowledged %s, which had been in service before", u.Node, u.step())
		case u.Result == Unmet && !open[u.step()]:
			c.report(Durable, u.To, "%s did not find the value before %s", u.Node, u.step())
		case u.Result == Refused:
			c.report(Durable, u.To, "%s refused %s", u.Node, u.step())
		}
	}
}

// values checks that no read shows a value before a client has sent it.
func (c *checker) values() {
	sent := map[step]time.Time{} // first
	for _, u := range slices.Backward(c.Updates) {
		if u.Doomed == "" {
			sent[u.step()] = u.From
		}
	}

	for _, r := range c.Reads {
		for s := range r.steps {
			if at, ok := sent[s]; s.counter != Serial && s.value > 0 && (!ok || at.After(r.To)) {
				c.report(Genuine, r.To, "%s answered %s with %s, which nobody had sent", r.Server, r.Way, s)
			}
		}
	}
}

// spreadTime is how long a node may take to serve what another has acknowledged.
const spreadTime = time.Second

// delays checks that updates spread to all nodes while there is no fault.
func (c *checker) delays() {
	var acknowledged [Counters][]Update
	for _, u := range c.Updates {
		if u.Doomed == "" && u.Result == Acknowledged {
			acknowledged[u.Counter] = append(acknowledged[u.Counter], u)
		}
	}

	for _, r := range c.Reads {
		due := c.Beats.back(r.From, spreadTime)
		if !slices.Contains(c.Nodes, r.Server) || c.hasFault(Period{due, r.To}, func(Fault) bool { return true }) {
			continue
		}
		for s := range r.steps {
			if s.counter == Serial {
				continue
			}
			list := acknowledged[s.counter]
			n, _ := slices.BinarySearchFunc(list, due, func(u Update, t time.Time) int { return u.To.Compare(t) })
			if n > 0 && list[n-1].step().value > s.value {
				u := list[n-1]
				c.report(Spreads, r.From, "%s answered %s with %s, %s after %s had acknowledged %d",
					r.Server, r.Way, s, r.From.Sub(u.To).Round(time.Millisecond), u.Node, u.Value)
			}
		}
	}
}

func (c *checker) hasFault(p Period, matches func(Fault) bool) bool {
	return slices.ContainsFunc(c.Faults, func(f Fault) bool { return f.overlaps(p) && matches(f) })
}

// answerTime is how long a node may take to answer a query.
const answerTime = 2 * time.Second

// failures checks the reads that show nothing. The first row that fits applies:
//
//	failure      circumstance                           broken promise
//	invalid      any                                    Genuine
//	any          the server is a secondary              none
//	failed       the node has lost its disk             none
//	lost, late   the node is down                       none
//	late         an idle host would have waited on      none
//	any          any other                              Answers
func (c *checker) failures() {
	for _, r := range c.Reads {
		isDown := func(f Fault) bool { return slices.Contains(f.Down, r.Server) }
		switch {
		case r.Failure == "":
		case r.Failure == Invalid:
			c.report(Genuine, r.To, "%s answered %s: %s", r.Server, r.Way, r.Detail)
		case !slices.Contains(c.Nodes, r.Server):
		case r.Failure == Failed && c.mayLackRecords(r):
		case r.Failure != Failed && c.hasFault(r.Period, isDown):
		case r.Failure == Late && c.Beats.Within(r.Period) < answerTime:
		default:
			c.report(Answers, r.From, "%s did not answer %s: %s", r.Server, r.Way, r.Detail)
		}
	}
}

// mayLackRecords reports whether the server of a read is still recovering from the loss of its disk.
func (c *checker) mayLackRecords(r Read) bool {
	return c.hasFault(r.Period, func(f Fault) bool { return c.wipedIn(r.Server, f.Period) })
}

func (c *checker) wipedIn(node string, p Period) bool {
	return slices.ContainsFunc(c.Wipes, func(w Wipe) bool { return w.Node == node && p.overlaps(Period{w.At, w.At}) })
}

// serialStep is what a batch of updates adds to the serial.
const serialStep = 17

// serials compares the transfers of all servers. The serial of a signed zone also rises each day, by no multiple of
// serialStep. So the remainder of a serial tells its day.
func (c *checker) serials() {
	days := map[int64][]Read{}
	var first, last time.Time
	for _, r := range c.Reads {
		if r.Failure != "" || slices.Contains(r.State[:], Unseen) {
			continue
		}
		day := r.State[Serial] % serialStep
		days[day] = append(days[day], r)
		if first.IsZero() || r.From.Before(first) {
			first = r.From
		}
		last = util.Later(last, r.To)
	}

	const day = 24 * time.Hour
	if most := 1 + int(last.Truncate(day).Sub(first.Add(-time.Hour).Truncate(day))/day); len(days) > most {
		c.report(Serials, last, "serials have the remainders %v", slices.Sorted(maps.Keys(days)))
	}
	for _, reads := range days {
		slices.SortFunc(reads, func(a, b Read) int { return cmp.Compare(a.State[Serial], b.State[Serial]) })
		for i := 1; i < len(reads); i++ {
			if a, b := reads[i-1], reads[i]; !leadsTo(a.State, b.State) {
				c.report(Serials, b.To, "%s had the counters %v with serial %d, and %s had %v with %d",
					a.Server, a.State[:Serial], a.State[Serial], b.Server, b.State[:Serial], b.State[Serial])
			}
		}
	}
}

// leadsTo reports whether batches of updates can lead from one state to another. A batch raises each counter by one at
// most.
func leadsTo(a, b State) bool {
	batches, updates := (b[Serial]-a[Serial])/serialStep, int64(0)
	for i := range Counters {
		if b[i] < a[i] || b[i]-a[i] > batches {
			return false
		}
		updates += b[i] - a[i]
	}
	return updates >= batches
}

// coverage checks that each node has acknowledged an update, and each server has shown one. An empty history breaks no
// other promise.
func (c *checker) coverage() {
	shown := map[string]bool{}
	for _, r := range c.Reads {
		shown[r.Server] = shown[r.Server] || r.Failure == "" && slices.Max(r.State[:Serial]) > 0
	}
	for _, node := range c.Nodes {
		shown[node] = shown[node] &&
			slices.ContainsFunc(c.Updates, func(u Update) bool { return u.Node == node && u.Result == Acknowledged })
	}

	for _, server := range slices.Sorted(maps.Keys(shown)) {
		if !shown[server] {
			c.report(Exercised, time.Time{}, "%s has not taken part in any update", server)
		}
	}
}

// floor is the oldest state with which a server may answer.
type floor struct {
	shown        State
	acknowledged State
	wiped        time.Time // requests from before say nothing about the present disk
}

// moment is something that happens to the floor of a server.
type moment struct {
	at   time.Time
	play func()
}

// order checks that each read shows all that its server had acknowledged or shown before the read began. Kills and
// upgrades are no excuse. A node that has lost its disk may go back, but only as far as the other nodes: it gets the
// records from one of them. Until then it answers queries for the SOA with the file's record.
func (c *checker) order() {
	floors := map[string]*floor{}
	of := func(server string) *floor {
		if floors[server] == nil {
			floors[server] = &floor{}
		}
		return floors[server]
	}

	var moments []moment
	for i := range c.Reads {
		r := &c.Reads[i]
		f := of(r.Server)
		moments = append(moments, moment{r.From, func() { c.compare(*r, f) }}, moment{r.To, func() { f.show(*r) }})
	}
	for _, u := range c.Updates {
		if f := of(u.Node); u.Doomed == "" && u.Result == Acknowledged {
			moments = append(moments, moment{u.To, func() { f.acknowledge(u) }})
		}
	}
	for _, w := range c.Wipes {
		var others []*floor
		for _, node := range c.Nodes {
			if node != w.Node {
				others = append(others, of(node))
			}
		}
		moments = append(moments, moment{w.At, func() { of(w.Node).wipe(w.At, others) }})
	}

	slices.SortStableFunc(moments, func(a, b moment) int { return a.at.Compare(b.at) })
	for _, m := range moments {
		m.play()
	}
}

func (c *checker) compare(r Read, f *floor) {
	for s := range r.steps {
		acknowledged, shown := f.acknowledged[s.counter], f.shown[s.counter]
		switch {
		case s.value >= max(acknowledged, shown) || c.wipedIn(r.Server, r.Period):
		case s.counter == Serial && r.State[0] == Unseen && c.mayLackRecords(r):
		case s.value < acknowledged:
			c.report(Served, r.From, "%s answered %s with %s, after it had acknowledged %d",
				r.Server, r.Way, s, acknowledged)
		default:
			c.report(Forward, r.From, "%s answered %s with %s, after %d", r.Server, r.Way, s, shown)
		}
	}
}

func (f *floor) show(r Read) {
	for s := range r.steps {
		if r.From.After(f.wiped) {
			f.shown[s.counter] = max(f.shown[s.counter], s.value)
		}
	}
}

func (f *floor) acknowledge(u Update) {
	if u.From.After(f.wiped) {
		f.acknowledged[u.Counter] = max(f.acknowledged[u.Counter], int64(u.Value))
	}
}

func (f *floor) wipe(at time.Time, others []*floor) {
	f.wiped = at
	for _, other := range others {
		for i := range f.shown {
			has := max(other.shown[i], other.acknowledged[i])
			f.shown[i], f.acknowledged[i] = min(f.shown[i], has), min(f.acknowledged[i], has)
		}
	}
}
