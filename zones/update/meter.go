package update

import (
	"iter"
	"slices"
	"strings"
	"sync"

	"leeward/zones"
)

// Meter adds up usage. Its run time depends on the changes since its last call, and not on the number of zones. The
// zero value is ready, and several goroutines may use it.
type Meter struct {
	mu    sync.Mutex
	state State
	set   *zones.Set
	of    map[zones.Name]Usage // by origin
	below map[zones.Name]Usage // of all zones below a name
}

// Usage is like State.Usage, with one difference: a zone that matches several entries of scope counts once for each.
func (m *Meter) Usage(s *State, scope Scope, set *zones.Set) (u Usage) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.of == nil {
		m.of, m.below = map[zones.Name]Usage{}, map[zones.Name]Usage{}
	}
	m.follow(s, set)

	if scope == nil {
		scope = Scope{wildcardLabel + zones.Root}
	}

	for _, entry := range scope {
		switch name, wild := strings.CutPrefix(string(entry), wildcardLabel); {
		case !wild:
			u = u.Plus(m.of[entry])
		case zones.Name(name) == zones.Root:
			u = u.Plus(m.of[zones.Root]).Plus(m.below[zones.Root])
		default:
			u = u.Plus(m.below[zones.Name(name)])
		}
	}
	return u
}

// Follow updates a meter that is in use, so that it does not keep old versions of zones in memory.
func (m *Meter) Follow(s *State, set *zones.Set) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.of != nil {
		m.follow(s, set)
	}
}

func (m *Meter) follow(s *State, set *zones.Set) {
	for _, origin := range slices.Concat(s.Changed(&m.state), s.deleted.Changed(m.state.deleted), set.Changed(m.set)) {
		change := s.only(origin).Usage(nil, set).minus(m.of[origin])
		addUsage(m.of, origin, change)
		for name := range above(origin) {
			addUsage(m.below, name, change)
		}
	}
	m.state, m.set = *s, set
}

// only returns a state with one zone and its notes. A Scope cannot replace this, because it cannot select a zone whose
// origin looks like a wildcard.
func (s *State) only(origin zones.Name) *State {
	one, live := &State{}, map[zones.Name]*content{}
	for _, name := range []zones.Name{origin, notesOrigin(origin, false), notesOrigin(origin, true)} {
		live[name] = s.zones.Get(name)
	}

	one.zones = one.zones.With(live)
	one.deleted = one.deleted.With(map[zones.Name]*content{origin: s.deleted.Get(origin)})
	return one
}

func (u Usage) minus(v Usage) Usage {
	return Usage{u.Zones - v.Zones, u.Records - v.Records, u.Octets - v.Octets, u.Targets - v.Targets}
}

func addUsage(sums map[zones.Name]Usage, name zones.Name, change Usage) {
	if sums[name] = sums[name].Plus(change); sums[name] == (Usage{}) {
		delete(sums, name)
	}
}

// above returns the names above a name, from its parent to the root.
func above(name zones.Name) iter.Seq[zones.Name] {
	return func(yield func(zones.Name) bool) {
		for name != zones.Root {
			if name = name[1+int(name[0]):]; !yield(name) {
				return
			}
		}
	}
}
