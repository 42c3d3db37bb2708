package incidents

import (
	"slices"
	"strings"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/shift"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/incident"
)

// An open incident shows where the clients are now, compared with a time without failures and drains. Each node
// computes that from its own view. So it is right after a second failure or a restart, and a message need not wait for
// a count. An ended incident shows what a node has counted and reported, see moveCounter.

const (
	shiftsOfIncident = 3
	shiftsOfStatus   = 20
	movesOfShift     = 4
	shiftsKept       = 10 * time.Second // while the verdicts lead to the same answers; zones and demand may change
)

// shiftCache has the present shifts of all names.
type shiftCache struct {
	mu   sync.Mutex
	of   *Snapshot
	list []shift.Shift
}

// get returns the shifts in a snapshot.
func (c *shiftCache) get(s *Snapshot, find func(*dnsserver.View, *steering.Verdicts) []shift.Shift) []shift.Shift {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.of == nil || s.At.Sub(c.of.At) > shiftsKept || !choosesAlike(c.of.View, s.View) {
		c.of, c.list = s, find(s.View, s.View.Verdicts.SupposeCalm())
	}
	return c.list
}

func choosesAlike(a, b *dnsserver.View) bool {
	if a == b {
		return true
	}
	return a.Network == b.Network && a.Map == b.Map && a.Verdicts.ChoosesLike(b.Verdicts)
}

// Shifts returns where the clients of the open incidents are now.
func (r *Recorder) Shifts() []shift.Shift {
	open := util.Map(r.Log().Open(), func(i incident.Incident) api.Incident { return shown(&i) })
	return r.shiftsOf(shiftsOfStatus, open...)
}

// shiftsOf returns the first of the present shifts that some open incidents have a part in.
func (r *Recorder) shiftsOf(most int, open ...api.Incident) []shift.Shift {
	failed, s := targetsOf(open...), r.latest.Load()
	if len(failed) == 0 || s == nil || s.View.Verdicts == nil || r.opts.Shifts == nil {
		return nil
	}
	return causedBy(failed, r.shifts.get(s, r.opts.Shifts), most)
}

// causedBy returns the first shifts that some failed targets have a part in, in the form in which they are shown.
func causedBy(failed map[string]bool, all []shift.Shift, most int) (list []shift.Shift) {
	for _, s := range all {
		if own, ok := s.CausedBy(failed); ok && len(list) < most {
			list = append(list, own.AtMost(movesOfShift))
		}
	}
	return list
}

// targetsAround returns the targets of the newest incident that has an event on a subject.
func targetsAround(log *incident.Log, on string) map[string]bool {
	for _, i := range log.Incidents {
		if slices.ContainsFunc(i.Events, func(e incident.Event) bool { return e.On == on }) {
			return targetsOf(shown(&i))
		}
	}
	return nil
}

// targetsOf returns the colos, addresses, hosts and sources that have failed or were drained in some incidents.
func targetsOf(incidents ...api.Incident) map[string]bool {
	failed := map[string]bool{}
	for _, i := range incidents {
		for _, name := range targetsIn(i) {
			failed[name] = true
		}
	}
	return failed
}

func targetsIn(i api.Incident) (names []string) {
	for _, e := range i.Events {
		if kind := incident.Kind(e.Kind); kind == incident.Verdict || kind == incident.Override {
			base, _ := cutLevel(strings.TrimPrefix(e.On, incident.PartialDrain))
			_, name, _ := strings.Cut(base, ":")
			names = append(names, name)
		}
	}

	if names == nil || strings.HasPrefix(i.Cause.Name, incident.SkippedDrain) {
		return nil
	}
	return append(names, i.Colos...)
}
