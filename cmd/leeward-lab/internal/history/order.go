package history

import (
	"slices"
	"time"
)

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
