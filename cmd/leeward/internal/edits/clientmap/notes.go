package clientmap

import (
	"fmt"
	"strings"

	"leeward/internal/util"
	"leeward/zones"
)

// A colo is idle if it gets less than one part in idleBelow of an even share. So more colos lower the limit.
const idleBelow = 20

// Notes returns what an operator should know about the map, although it is no fault.
func (m *Map) Notes(set *zones.Set) (notes []string) {
	regions, _ := m.Regions()
	if m.HasDatabase() {
		for _, family := range regions.BuiltIn() {
			notes = append(notes, fmt.Sprintf("steering.geo.database has no %s address, so the built-in map locates "+
				"these clients", family))
		}
	}

	if idle := m.idleColos(); len(idle) > 0 && !ignoresDistance(set) {
		note := fmt.Sprintf("almost no address is nearest to %s. If that is a surprise, check colos[].location",
			strings.Join(idle, ", "))
		if m.HasDatabase() {
			note += ". If steering.geo.database knows only countries, remove it: the built-in map knows cities"
		}
		notes = append(notes, note)
	}
	return notes
}

// Shares says which share of the addresses is nearest to each colo. It returns "" if that does not matter.
func (m *Map) Shares(set *zones.Set) string {
	all := m.coloShares()
	if len(all) < 2 || ignoresDistance(set) {
		return ""
	}

	shares := strings.Join(util.Map(all, namedShare.String), ", ")
	return "share of IPv4 addresses that is nearest to each colo: " + shares
}

// namedShare is the share of IPv4 addresses that get a colo or a place first.
type namedShare struct {
	name  string
	share float64
}

func (c namedShare) String() string { return fmt.Sprintf("%s %.1f %%", c.name, 100*c.share) }

func (m *Map) coloShares() (all []namedShare) {
	regions, _ := m.Regions()
	for i, share := range regions.NearestShares() {
		all = append(all, namedShare{m.tries.network.Colos()[i].Name, share})
	}
	return all
}

// idleColos names the colos that are nearest to almost nobody. A map that covers only some networks cannot tell.
func (m *Map) idleColos() (idle []string) {
	if regions, _ := m.Regions(); !regions.CoversInternet() {
		return nil
	}

	all := m.coloShares()
	for _, c := range all {
		if c.share*float64(len(all)) < 1.0/idleBelow {
			idle = append(idle, fmt.Sprintf("colo %s (%.1f %%)", c.name, 100*c.share))
		}
	}
	return idle
}

// ignoresDistance reports whether some names are steered among colos, but none to the nearest. Without such names, they
// may be in zones from other servers.
func ignoresDistance(set *zones.Set) (ignores bool) {
	for zone := range set.Each() {
		for s := range zone.SteeredSets() {
			if s.Reach().InColos() && s.Reach().Spans() {
				return false
			}
			ignores = ignores || s.Reach().InColos()
		}
	}
	return ignores
}
