package dnssec

import (
	"maps"
	"slices"
	"strings"
)

// Backup returns the states of all keys that are pinned or have changed, ordered by zone.
func (s *Signer) Backup() []Rollover {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.rollovers), func(a, b Rollover) int { return strings.Compare(a.Zone, b.Zone) })
}
