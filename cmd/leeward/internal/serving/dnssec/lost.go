package dnssec

import (
	"maps"
	"slices"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
)

// doubt returns why the first key may be wrong for the zones that have it, or the zero value.
//
//	another node is known    the disk at the start         doubt
//	yes                      any                           none: that node has sent the changes
//	no                       could not be read             yes
//	no                       had no states of keys         yes, if cluster.join names nodes
//	no                       had some                      none
func (m *Monitor) doubt() (f Flaw) {
	disk := &m.Signer.States.disk
	switch {
	case disk.unread.Load() == nil && !disk.empty.Load():
		return f
	case slices.ContainsFunc(m.Members(), func(o cluster.Member) bool { return o.Name != m.Node }):
		return f
	case disk.unread.Load() != nil:
		f.What = "this node could not read which keys sign its zones (see the log)"
		f.Do = "start another node that has its state, or restore a backup: leeward restore"
	case m.Peers != nil && len(m.Peers()) > 0:
		f.What = "this node has not stored which keys sign its zones, and knows no other node"
		f.Do = "unless the cluster is new, start a node that has its state, or restore a backup: leeward restore"
	default:
		return f
	}

	f.Why = "if a key was ever changed, it signs with a former one, which resolvers reject"
	return f
}

// keyProblems reports the zones that the node cannot sign, and whether it may sign others with former keys.
func (m *Monitor) keyProblems(to *api.Findings, signed map[zones.Name]*zones.Zone) {
	const do = "correct zones.signing, its secret file or the zone file, then: leeward reload --config-too"
	doubt, doubtful, failing := m.doubt(), false, 0
	for _, name := range slices.Sorted(maps.Keys(signed)) {
		if why := signed[name].Unready(); why != "" {
			if failing++; failing <= maxFlaws {
				to.Users("queries for %s get SERVFAIL, because it cannot be signed: %s", name.Bare(), why).Do(do)
			}
		} else if doubt.What != "" && !doubtful {
			r, _, derived := m.Signer.stage(name)
			doubtful = derived && r.Steps == 0
		}
	}

	if failing > maxFlaws {
		to.Users("%d more zones cannot be signed", failing-maxFlaws).Do("list them: leeward dnssec status")
	}
	if doubtful {
		to.Warn("%s: %s", doubt.What, doubt.Why).Do("%s", doubt.Do)
	}
}

// Forgotten returns a zone whose key an earlier list of rollovers has pinned or changed, and a later one has not, or "".
// Rollovers that have expired do not count.
func Forgotten(earlier, later []Rollover, now time.Time) (zone string) {
	steps := make(map[string]uint32, len(later))
	for _, r := range later {
		steps[r.Zone] = r.Steps
	}

	for _, r := range earlier {
		if has, known := steps[r.Zone]; (!known || has < r.Steps) && !r.unseenFor(keepDays, dayOf(now)) {
			return r.name()
		}
	}
	return ""
}

const notSigned = "is not signed any more: if the parent zone has a DS, resolvers reject all answers"

// WarnOfReload adds a warning to the zones that a reload left without signatures.
func (m *Monitor) WarnOfReload(results []api.ZoneResult) {
	for _, name := range m.Signer.abandoned(m.Zones()) {
		for i := range results {
			if results[i].Origin == name.String() {
				results[i].Warnings = append(results[i].Warnings, "the zone "+notSigned+": see leeward status")
			}
		}
	}
}

// abandoned returns the served zones that the configuration no longer signs, although their keys were published or changed with leeward
// dnssec. After leeward dnssec unsign, a zone is not among them, nor is one whose switch was turned off.
func (s *Signer) abandoned(served *zones.Set) (list []zones.Name) {
	all, _ := s.States.since(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range all {
		name, err := zones.ParseName(r.Zone)
		if err != nil || r.Stage == Unsigned || s.served[name] != nil {
			continue
		}
		if on, has := s.last.switchOf(name); has && !on && r.By != byRule {
			continue
		}
		if zone := served.Zone(name); zone != nil && zone.Unready() == "" && !zone.Signed() {
			list = append(list, name)
		}
	}
	slices.Sort(list)
	return list
}
