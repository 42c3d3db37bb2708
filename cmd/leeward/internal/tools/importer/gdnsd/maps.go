package gdnsd

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
	"leeward/steering"
)

// geoMap is a map of the plugin geoip, which orders datacenters by the location of clients.
type geoMap struct {
	source
	all          []string                      // datacenters
	order        []string                      // default order
	nearestFirst bool                          // the default is the nearest datacenter, whatever the order
	countries    map[string][]string           // orders for clients of countries, where they differ from the default
	nets         []importer.Net                // orders for clients of prefixes; they override the orders for countries
	inNetsFile   bool                          // the orders go into the nets file, not into policies
	coords       map[string]*steering.Location // locations of datacenters
	colos        map[string]string             // names of colos, if they differ from the names of the datacenters
}

// readMaps reads the maps that resources use.
//
//	the map                                           its orders go into
//	has nets                                          the nets file, because policies cannot name prefixes
//	has countries, and is the only map                the nets file, once for all zones
//	is the only map, but some datacenters are only    policies, because the nets file cannot exclude colos
//	    for some countries
//	has no nets, and there are other maps             policies, so that the maps can share colos
func (c *config) readMaps() error {
	plugin := c.plugins.get("geoip")
	maps := plugin.get("maps")
	if err := maps.hash("plugin geoip: maps"); err != nil {
		return err
	}
	used := map[string]bool{}
	for _, r := range pairsOf(plugin.get("resources")) {
		used[r.textOf("map")] = true
	}
	c.maps = map[string]*geoMap{}
	var all []*geoMap
	for _, p := range pairsOf(maps) {
		if !used[p.key] {
			continue
		}
		m, err := c.readMap(p)
		if err != nil {
			return err
		}
		c.maps[p.key], all = m, append(all, m)
	}
	for _, m := range all {
		m.inNetsFile = len(m.nets) > 0 || len(all) == 1 && len(m.countries) > 0 && !m.someAside()
	}
	c.tellApart(all)
	for _, m := range all {
		if m.inNetsFile {
			c.site.Maps = append(c.site.Maps, c.file(m))
		}
	}
	return nil
}

func (c *config) readMap(p pair) (*geoMap, error) {
	v := p.value
	m := &geoMap{source: source{reference: p.at, name: "map " + p.key, value: v},
		coords: map[string]*steering.Location{}, colos: map[string]string{}}
	if err := v.only(m.name, "geoip2_db", "datacenters", "ignore_ecs", "nets", "map", "auto_dc_coords", "auto_dc_limit"); err != nil {
		return nil, err
	}
	m.all = texts(v.get("datacenters").list())
	if len(m.all) == 0 {
		return nil, v.at.Errorf("%s: no datacenters", m.name)
	}
	m.order, m.nearestFirst = m.all, v.get("auto_dc_coords") != nil
	if fixed := v.get("map").get("default"); fixed != nil && fixed.text != "auto" {
		m.order, m.nearestFirst = texts(fixed.list()), false
	}
	if ignored := v.get("ignore_ecs"); ignored != nil && m.isTrue("ignore_ecs") {
		c.site.Lose(ignored.at, m.name+": ignore_ecs", "client subnets (RFC 7871) are ignored",
			"Leeward uses the client subnet if a resolver sends one")
	}
	c.database(m)
	err := m.coordinates()
	if err == nil {
		m.nets, err = c.nets(m)
	}
	if err == nil {
		m.countries, err = c.countries(m)
	}
	c.noteShortOrders(m)
	return m, err
}

// database sets the geo database of the site, if the file exists.
func (c *config) database(m *geoMap) {
	v := m.value.get("geoip2_db")
	if v == nil {
		return
	}
	path := c.geoFile(v.text)
	if c.site.Database != "" {
		if path != c.site.Database {
			c.site.Lose(v.at, m.name+": geoip2_db => "+v.text, "another map has another database",
				"Leeward has one database, here "+c.site.Database)
		}
		return
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		c.site.Lose(v.at, m.name+": geoip2_db => "+v.text, "it locates clients, but the file is missing",
			"Leeward uses the countries in which addresses are registered: set steering.geo.database to this database")
		return
	}
	c.site.Database = path
}

// geoFile returns the path of a file in a map.
func (c *config) geoFile(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.dir, "geoip", name)
}

// commonDatacenters returns the datacenters that all clients can get. If the default is the nearest datacenter, it returns all that
// have coordinates, otherwise those in the default order. If the orders go into the nets file, the datacenters in all other orders are
// included too.
func (m *geoMap) commonDatacenters() []string {
	if m.nearestFirst {
		return m.value.get("auto_dc_coords").keys()
	}
	all := m.order
	if m.inNetsFile {
		for _, first := range m.countries {
			all = util.Unique(all, first)
		}
		for _, n := range m.nets {
			all = util.Unique(all, n.Colos)
		}
	}
	return all
}

// hasOthers reports whether an order has datacenters that the general order lacks.
func (m *geoMap) hasOthers(first, general []string) bool {
	return slices.ContainsFunc(first, func(dc string) bool { return !slices.Contains(general, dc) })
}

func (m *geoMap) someAside() bool {
	general := m.commonDatacenters()
	differs := func(first []string) bool { return m.hasOthers(first, general) }
	return slices.ContainsFunc(slices.Collect(maps.Values(m.countries)), differs)
}

// file returns the part of a map that goes into the nets file.
func (c *config) file(m *geoMap) importer.Map {
	colos := func(datacenters []string) []string {
		return util.Map(datacenters, m.colo)
	}
	made, general := importer.Map{Countries: map[string][]string{}}, m.commonDatacenters()
	for _, n := range m.nets {
		if m.hasOthers(n.Colos, general) {
			c.site.Lose(n.At, fmt.Sprintf("%s: nets: %s => [%s]", m.name, n.Prefix, strings.Join(n.Colos, ", ")),
				"these clients get a datacenter without coordinates", "add its location, and add the colo to colos=. Until then these clients get the other colos")
		}
		n.Colos = colos(n.Colos)
		made.Nets = append(made.Nets, n)
	}
	for country, first := range m.countries {
		if !m.hasOthers(first, general) && !isState(country) {
			made.Countries[country] = colos(first)
		}
	}
	if !m.nearestFirst {
		made.Others = colos(m.order)
	}
	return made
}

func (m *geoMap) colo(dc string) string {
	if m != nil && m.colos[dc] != "" {
		return m.colos[dc]
	}
	return dc
}

// tellApart names the colos of datacenters. Maps that use the nets file or the nearest colo must not share colos, because the nets file
// orders colos in the same way for all names. So a datacenter in several such maps becomes several colos.
func (c *config) tellApart(maps []*geoMap) {
	filed := slices.ContainsFunc(maps, func(m *geoMap) bool { return m.inNetsFile })
	taken := map[string]bool{}
	for _, m := range maps {
		for _, dc := range m.all {
			if filed && (m.inNetsFile || m.nearestFirst) {
				if taken[dc] {
					m.colos[dc] = dc + "-" + strings.TrimPrefix(m.name, "map ")
					c.site.Colos = append(c.site.Colos, importer.Colo{Name: m.colos[dc], Place: dc})
				}
				taken[dc] = true
			}
			if !c.site.Colo(m.colo(dc), m.coords[dc]) {
				c.site.Lose(m.value.get("auto_dc_coords").get(dc).at, m.name+": auto_dc_coords: "+dc,
					"another map has other coordinates for the datacenter", "a colo has one location, here that of the other map")
			}
		}
	}
	for i, colo := range c.site.Colos {
		if same := slices.IndexFunc(c.site.Colos, func(o importer.Colo) bool { return o.Name == colo.Place }); same >= 0 && colo.Location == nil {
			c.site.Colos[i].Location = c.site.Colos[same].Location
		}
	}
}
