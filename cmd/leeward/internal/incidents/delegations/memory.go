package delegations

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/state"
)

// memory is what a node keeps across restarts.
type memory struct {
	live    map[subject]string // those that have been live, and for a site its target
	right   map[string]bool    // the name servers that have once had only right addresses
	watched map[subject]state.Watched
}

// loadMemory returns what it could read, even if there is an error.
func loadMemory(d state.Directory) (memory, error) {
	m := memory{live: map[subject]string{}, right: map[string]bool{}, watched: map[subject]state.Watched{}}
	live, liveErr := d.Live()
	for _, l := range live {
		if l.Kind == state.LiveServer {
			m.right[l.Name] = true
		} else {
			m.live[subject{l.Name, l.Kind == state.LiveSite}] = l.Target
		}
	}

	watched, watchedErr := d.Watched()
	for _, w := range watched {
		m.watched[subject{w.Name, w.IsSite}] = w
	}
	return m, errors.Join(liveErr, watchedErr)
}

func (m memory) clone() memory {
	return memory{maps.Clone(m.live), maps.Clone(m.right), maps.Clone(m.watched)}
}

func (m memory) size() int { return len(m.live) + len(m.right) + len(m.watched) }

func (m memory) save(d state.Directory) error {
	var live []state.Live
	for s, target := range m.live {
		kind := state.LiveZone
		if s.isSite {
			kind = state.LiveSite
		}
		live = append(live, state.Live{Kind: kind, Name: s.name, Target: target})
	}
	for host := range m.right {
		live = append(live, state.Live{Kind: state.LiveServer, Name: host})
	}
	slices.SortFunc(live, func(a, b state.Live) int { return strings.Compare(a.Kind+a.Name, b.Kind+b.Name) })

	var watched []state.Watched
	for s, w := range m.watched {
		w.Name, w.IsSite = s.name, s.isSite
		watched = append(watched, w)
	}
	slices.SortFunc(watched, func(a, b state.Watched) int { return cmp.Compare(a.Name, b.Name) })
	return errors.Join(d.KeepLive(live), d.KeepWatched(watched))
}

func (m memory) wasLive(s subject) bool {
	_, was := m.live[s]
	return was
}

// knownTarget returns the name to which a site has led, or should have. It may be "".
func (m memory) knownTarget(s subject) string { return cmp.Or(m.live[s], m.watched[s].Target) }

// hasWorked reports whether a subject has been live, or has at least resolved.
func (m memory) hasWorked(s subject) bool { return m.wasLive(s) || m.watched[s].Resolved }

// forget removes the subjects that match.
func (m memory) forget(matches func(subject) bool) {
	maps.DeleteFunc(m.live, func(s subject, _ string) bool { return matches(s) })
	maps.DeleteFunc(m.watched, func(s subject, _ state.Watched) bool { return matches(s) })
}

// longestUntested is the time after which a name that cannot be tested is a risk.
const longestUntested = time.Hour

func (m memory) isOverdue(s subject, now time.Time) bool {
	since := m.watched[s].UntestedSince
	return !since.IsZero() && now.Sub(since) >= longestUntested
}
