package gdnsd

import (
	"maps"
	"slices"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
	"leeward/steering"
)

// geoip converts a resource that orders datacenters by the location of clients.
//
//	the map                              policy
//	is in the nets file                  nearest, ordered by the nets file
//	has auto_dc_coords, no default       nearest, by these locations
//	any other                            failover, in the default order
//
// If the order of a country is not in the nets file, it becomes country=.
func (c *config) geoip(s source) (*importer.Want, error) {
	name := s.value.get("map")
	if name == nil {
		return nil, s.value.at.Errorf("%s: no map", s.name)
	}
	m := c.maps[name.text]
	if m == nil {
		return nil, name.at.Errorf("%s: unknown map %q%s", s.name, name.text,
			util.Hint(name.text, c.plugins.get("geoip").get("maps").keys()))
	}
	skip := s.isTrue("skip_first") && len(m.all) > 1
	filed, order, general := m.inNetsFile, m.order, m.commonDatacenters()
	if skip && !m.nearestFirst && len(m.nets) == 0 {
		filed, order = false, order[min(1, max(0, len(order)-1)):]
		general = order
	} else if skip {
		c.site.Lose(s.setting("skip_first").at, s.name+": skip_first", "clients get the second datacenter of their order",
			"clients get the first one: not= excludes a colo for all clients")
	}
	w := &importer.Want{Kind: steering.PolicyNearest}
	if !filed && !m.nearestFirst {
		w.Kind = steering.PolicyFailover
	}
	a, err := c.datacenters(s, w, util.Unique(order, m.all))
	if err == nil && a != nil && !markPartial(w, m, general) {
		c.site.Lose(m.reference, m.name+" for "+s.name, "only datacenters for some countries have addresses there", "these countries get the same as all others")
		w.Groups, w.Check = nil, nil
		a, err = c.datacenters(s, w, order)
	}
	if err != nil || a == nil {
		return a, err
	}
	if filed && !m.nearestFirst {
		c.noteLastResorts(s, m, w, general)
	}
	for _, country := range slices.Sorted(maps.Keys(m.countries)) {
		if first := m.countries[country]; !filed || isState(country) || m.hasOthers(first, general) {
			if skip && len(first) > 1 {
				first = first[1:]
			}
			c.pin(w, m, s, country, first)
		}
	}
	return a, nil
}

// noteLastResorts notes datacenters that are only for some clients, such as one that drops abusive networks. The nets
// file cannot keep other clients away from them.
func (c *config) noteLastResorts(s source, m *geoMap, w *importer.Want, general []string) {
	for _, dc := range general {
		used := slices.ContainsFunc(w.Groups, func(g importer.Group) bool { return g.Colo == m.colo(dc) })
		if used && !slices.Contains(m.order, dc) {
			c.site.Lose(m.reference, s.name+": "+dc+" is not in the default order", "only clients whose order names it get it",
				"all clients can get it when their colos are down: if they must not, remove its addresses from the name")
		}
	}
}

// markPartial marks the groups whose datacenters serve only some clients. ok is false if no group serves all clients.
func markPartial(w *importer.Want, m *geoMap, general []string) (ok bool) {
	for i, g := range w.Groups {
		w.Groups[i].Aside = !slices.ContainsFunc(general, func(dc string) bool { return m.colo(dc) == g.Colo })
		ok = ok || !w.Groups[i].Aside
	}
	return ok
}

// pin adds a rule for the clients of a country.
func (c *config) pin(w *importer.Want, m *geoMap, s source, country string, first []string) {
	rule := importer.Rule{Of: country}
	for _, dc := range first {
		if at := slices.IndexFunc(w.Groups, func(g importer.Group) bool { return g.Colo == m.colo(dc) }); at >= 0 {
			rule.Groups = append(rule.Groups, at)
		}
	}
	if len(rule.Groups) == 0 {
		c.site.Lose(m.reference, m.name+": map: "+country+" for "+s.name, "none of its datacenters has addresses there",
			"these clients get what the rest of the policy says")
		return
	}
	w.Countries = append(w.Countries, rule)
}
