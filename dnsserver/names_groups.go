package dnsserver

import (
	"cmp"
	"iter"
	"slices"
	"sync"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// nameGroup is a group of steered names in one zone. They have the same health, because they have addresses in the same
// uplinks.
type nameGroup struct {
	a, aaaa *steering.Reach // nil: no addresses of this type, or not steered
	aType   uint16          // type of the RRsets that a describes: A, CNAME or ALIAS
	names   []zones.Name
	origin  zones.Name // origin of the zone
}

// reaches returns the steering.Reach of the group's A records and of its AAAA records. It omits a missing one.
func (g *nameGroup) reaches() []*steering.Reach {
	return slices.DeleteFunc([]*steering.Reach{g.a, g.aaaa}, func(r *steering.Reach) bool { return r == nil })
}

// NameGroup is a group of steered names in one zone that get the same answers. The caller must not change it.
type NameGroup struct {
	Origin  zones.Name
	Names   []zones.Name    // sorted
	A, AAAA *steering.Reach // nil: not steered; A also describes a steered CNAME or ALIAS
	Health  Health
}

// NameGroups returns all steered names of a view, which need not be the one in service.
func (s *Server) NameGroups(v *View) iter.Seq[NameGroup] {
	return func(yield func(NameGroup) bool) {
		if v == nil || v.Network == nil {
			return
		}

		for _, g := range s.steeredNames.groupsOf(v.Zones) {
			if health, _ := v.briefHealthOf(g); !yield(NameGroup{g.origin, g.names, g.a, g.aaaa, health}) {
				return
			}
		}
	}
}

// steeredNames caches the groups of all zones, so that computing the health does not read all records.
type steeredNames struct {
	mu     sync.Mutex
	set    *zones.Set
	byZone map[*zones.Zone][]*nameGroup
	groups []*nameGroup
}

// groupsOf returns the groups of a set of zones. It reads only zones that were not in the previous set.
func (r *steeredNames) groupsOf(set *zones.Set) []*nameGroup {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.set == set {
		return r.groups
	}

	byZone := map[*zones.Zone][]*nameGroup{}
	var groups []*nameGroup
	for _, zone := range set.All() {
		if zone.Steered() == 0 {
			continue
		}

		of, known := r.byZone[zone]
		if !known {
			of = groupNames(zone)
		}
		byZone[zone] = of
		groups = append(groups, of...)
	}

	r.set, r.byZone, r.groups = set, byZone, groups
	return groups
}

// groupNames groups the steered names of a zone.
func groupNames(zone *zones.Zone) (groups []*nameGroup) {
	type reaches struct {
		a, aaaa *steering.Reach
		aType   uint16
	}

	names := map[zones.Name]reaches{}
	for set := range zone.SteeredSets() {
		of := names[set.Owner]
		if set.Type != dns.TypeAAAA {
			of.a, of.aType = set.Reach(), set.Type
		} else {
			of.aaaa = set.Reach()
		}
		names[set.Owner] = of
	}

	byReach := map[reaches]*nameGroup{}
	for name, of := range names {
		g := byReach[of]
		if g == nil {
			g = &nameGroup{a: of.a, aaaa: of.aaaa, aType: of.aType, origin: zone.Origin()}
			byReach[of] = g
			groups = append(groups, g)
		}
		g.names = append(g.names, name)
	}

	for _, g := range groups {
		slices.Sort(g.names)
	}
	slices.SortFunc(groups, func(a, b *nameGroup) int { return cmp.Compare(a.names[0], b.names[0]) })
	return groups
}

// ServiceNames lists the names that use a service.
type ServiceNames struct {
	First     []string // at most three, without the last dot
	Total     int
	ByAddress bool // at least one of the names is steered by address
}

func nameServices(groups []*nameGroup, of map[steering.TargetID]*ServiceNames) {
	for _, g := range groups {
		for _, reach := range g.reaches() {
			for _, service := range reach.Services() {
				if names := of[service.ID]; names != nil {
					first := util.Map(g.names[:min(len(g.names), 3-len(names.First))], zones.Name.Bare)
					*names = ServiceNames{append(names.First, first...), names.Total + len(g.names),
						names.ByAddress || reach.ByAddress()}
				}
			}
		}
	}
}

// ManualNames finds the RRsets with return=manual. The zero value is ready for use.
type ManualNames struct {
	mu     sync.Mutex
	set    *zones.Set
	byZone map[zones.Name][]*steering.Reach
	index  *ManualIndex
}

// ManualIndex indexes the RRsets with return=manual in a set of zones. It is immutable.
type ManualIndex struct {
	ByName    map[string][]*steering.Reach
	byService map[steering.TargetID][]*steering.Reach
	byUplink  map[steering.UplinkIndex][]*steering.Reach
}

// In returns the index for a set of zones. It reads only zones that were not in the previous set.
func (m *ManualNames) In(set *zones.Set) *ManualIndex {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.set == set {
		return m.index
	}

	if m.byZone == nil {
		m.byZone = map[zones.Name][]*steering.Reach{}
	}
	for _, origin := range set.Changed(m.set) {
		delete(m.byZone, origin)
		if zone := set.Zone(origin); zone != nil && zone.ByAddress() {
			for s := range zone.SteeredSets() {
				if s.Reach().ManualName() != "" {
					m.byZone[origin] = append(m.byZone[origin], s.Reach())
				}
			}
		}
	}

	m.set = set
	m.index = &ManualIndex{map[string][]*steering.Reach{}, map[steering.TargetID][]*steering.Reach{},
		map[steering.UplinkIndex][]*steering.Reach{}}
	for _, list := range m.byZone {
		m.index.add(list)
	}
	return m.index
}

func (x *ManualIndex) add(list []*steering.Reach) {
	for _, r := range list {
		x.ByName[r.ManualName()] = append(x.ByName[r.ManualName()], r)
		for _, run := range r.Runs() {
			x.byService[run.Service()] = append(x.byService[run.Service()], r)
			if run.Uplink != steering.NoUplink {
				x.byUplink[run.Uplink] = append(x.byUplink[run.Uplink], r)
			}
		}
	}
}

// Departures lists the addresses and colos from which names with return=manual have just failed over. It omits those
// that an override already records. It checks only names with an address that is not up.
func (m *ManualNames) Departures(v *View) (list []steering.Departure) {
	var index *ManualIndex
	seen := map[*steering.Reach]bool{}
	visit := func(find func() []*steering.Reach) {
		if index == nil {
			index = m.In(v.Zones)
		}
		for _, r := range find() {
			if !seen[r] {
				seen[r], list = true, append(list, r.Departures(v.Verdicts, v.Preempt)...)
			}
		}
	}

	for s := range v.Verdicts.TroubledServices() {
		visit(func() []*steering.Reach { return index.byService[s.ID] })
	}
	for u := range v.Verdicts.Uplinks {
		if v.Verdicts.Uplinks[u].State > steering.Up {
			visit(func() []*steering.Reach { return index.byUplink[steering.UplinkIndex(u)] })
		}
	}
	return list
}
