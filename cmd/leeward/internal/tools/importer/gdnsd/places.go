package gdnsd

import (
	"regexp"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
)

// countries returns the order of datacenters for each country, if it differs from the default order of the map. The levels of a
// map are continent, country, subdivisions and city; each can have a default.
//
//	value of the country     order
//	an array                 the order in the array
//	a hash                   its default, else the default of the continent; see also subdivisions
//	"auto"                   the nearest datacenter
//	missing                  the default of the continent, else the default of the map
func (c *config) countries(m *geoMap) (map[string][]string, error) {
	all := map[string][]string{}
	for _, continent := range pairsOf(m.value.get("map")) {
		if continent.key == "default" {
			continue
		}
		known := importer.Countries(strings.ToUpper(continent.key))
		if len(known) == 0 {
			return nil, continent.at.Errorf("%s: unknown continent %q: AF, AS, NA, SA, EU, OC, AN", m.name, continent.key)
		}
		general := continent.value
		if continent.kind == isHash {
			general = continent.get("default")
		}
		named := map[string]*value{}
		for _, p := range continent.pairs {
			if code := strings.ToUpper(p.key); slices.Contains(known, code) {
				named[code] = p.value
			} else if p.key != "default" {
				c.site.Lose(p.at, m.name+": map: "+continent.key+" => "+p.key, "",
					"the databases of MaxMind have no such place here, so gdnsd never uses it: nothing is lost")
			}
		}
		for _, country := range known {
			first, err := c.country(m, continent.key+" => "+country, named[country], general)
			if err != nil {
				return nil, err
			}
			if len(first) > 0 && (m.nearestFirst || !slices.Equal(first, m.order)) {
				all[country] = first
			}
			if err := c.subdivisions(m, continent.key+" => "+country, named[country], all); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// stateCode matches the code of a subdivision (ISO 3166-2). Other keys are names of cities.
var stateCode = regexp.MustCompile(`^[A-Z0-9]{1,3}$`)

// subdivisions adds the orders for the states of a country, such as US-CA. They become pins, which would override nets.
func (c *config) subdivisions(m *geoMap, where string, country *value, all map[string][]string) error {
	for _, p := range pairsOf(country) {
		if p.key == "default" {
			continue
		}
		if !stateCode.MatchString(p.key) || len(m.nets) > 0 || p.text == "auto" {
			c.noteBelow(m, where, p)
			continue
		}

		for _, city := range p.pairs {
			if city.key != "default" {
				c.noteBelow(m, where+" => "+p.key, city)
			}
		}
		first, err := c.country(m, where+" => "+p.key, p.value, nil)
		if err != nil {
			return err
		}
		if len(first) > 0 {
			all[where[len(where)-2:]+"-"+p.key] = first
		}
	}
	return nil
}

// noteBelow notes a part of a country or state that has an order of its own.
func (c *config) noteBelow(m *geoMap, where string, p pair) {
	c.site.Lose(p.at, m.name+": map: "+where+" => "+p.key, "clients of this region or city get other datacenters",
		"they get those of the level above, unless the nets file (steering.geo.nets) has their prefixes")
}

func isState(place string) bool { return len(place) > 2 }

// country returns the order of a country or state, or nil if the order of the level above applies.
func (c *config) country(m *geoMap, where string, v, general *value) ([]string, error) {
	if v != nil && v.kind == isHash {
		v = v.get("default")
	}
	if v == nil {
		v = general
	}
	if v == nil {
		return nil, nil
	}
	if v.kind == isString && v.text == "auto" {
		if !m.nearestFirst {
			c.site.Lose(v.at, m.name+": map: auto", "these clients get the nearest datacenter",
				"they get the default order: make auto the default of the map, and import again")
		}
		return nil, nil
	}
	first := texts(v.list())
	for _, item := range v.list() {
		if !slices.Contains(m.all, item.text) {
			return nil, item.at.Errorf("%s: map: %s: unknown datacenter %q%s", m.name, where, item.text,
				util.Hint(item.text, m.all))
		}
	}
	if len(first) == 0 {
		c.site.Lose(v.at, m.name+": map: "+where, "these clients get no address", "Leeward answers every client")
	}
	return first, nil
}

func pairsOf(v *value) []pair {
	if v == nil {
		return nil
	}
	return v.pairs
}
