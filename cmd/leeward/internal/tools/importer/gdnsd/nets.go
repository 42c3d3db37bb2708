package gdnsd

import (
	"net/netip"
	"slices"
	"strconv"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/internal/util"
	"leeward/steering"
)

// coordinates reads the locations of datacenters.
func (m *geoMap) coordinates() error {
	coords := m.value.get("auto_dc_coords")
	if err := coords.hash(m.name + ": auto_dc_coords"); err != nil {
		return err
	}
	for _, p := range pairsOf(coords) {
		if !slices.Contains(m.all, p.key) {
			return p.at.Errorf("%s: auto_dc_coords: unknown datacenter %q%s", m.name, p.key,
				util.Hint(p.key, m.all))
		}
		if len(p.items) != 2 {
			return p.at.Errorf("%s: auto_dc_coords: %s: expected [LATITUDE, LONGITUDE]", m.name, p.key)
		}
		lat, latErr := strconv.ParseFloat(p.items[0].text, 64)
		lon, lonErr := strconv.ParseFloat(p.items[1].text, 64)
		at := steering.Location{Lat: lat, Lon: lon}
		if latErr != nil || lonErr != nil || !at.Valid() {
			return p.at.Errorf("%s: auto_dc_coords: %s: %s, %s is out of range (lat -90 to 90, lon -180 to 180)",
				m.name, p.key,
				p.items[0].text, p.items[1].text)
		}
		m.coords[p.key] = &at
	}
	return nil
}

// nets returns the prefixes of a map, from the configuration or a file.
func (c *config) nets(m *geoMap) (all []importer.Net, err error) {
	v := m.value.get("nets")
	if v != nil && v.kind == isString {
		path := c.geoFile(v.text)
		text, err := c.files.Read(path)
		if err != nil {
			return nil, v.at.Errorf("%s: nets: %w", m.name, err)
		}
		if v, err = parse(text, path, c.files); err != nil {
			return nil, err
		}
	}
	if err := v.hash(m.name + ": nets"); v == nil || err != nil {
		return nil, err
	}
	for _, p := range v.pairs {
		prefix, err := netip.ParsePrefix(p.key)
		if err != nil {
			return nil, p.at.Errorf("%s: nets: %q is not a prefix", m.name, p.key)
		}
		colos := texts(p.value.list())
		for _, name := range colos {
			if !slices.Contains(m.all, name) {
				return nil, p.at.Errorf("%s: nets: unknown datacenter %q%s", m.name, name, util.Hint(name, m.all))
			}
		}
		if len(colos) == 0 {
			c.site.Lose(p.at, m.name+": nets: "+p.key+" => []", "these clients get no address",
				"Leeward answers every client")
			continue
		}
		all = append(all, importer.Net{Prefix: asIPv4(prefix.Masked()), Colos: colos, At: p.at})
	}
	return all, nil
}

// asIPv4 converts a prefix in ::/96, which gdnsd uses for IPv4 clients.
func asIPv4(p netip.Prefix) netip.Prefix {
	octets := p.Addr().As16()
	if p.Bits() < 96 || [12]byte(octets[:12]) != [12]byte{} {
		return p
	}
	return netip.PrefixFrom(netip.AddrFrom4([4]byte(octets[12:])), p.Bits()-96)
}

// noteShortOrders notes that clients can get datacenters that their orders lack. Leeward tries all colos of a name.
func (c *config) noteShortOrders(m *geoMap) {
	general := m.commonDatacenters()
	const instead = "when these datacenters are down, Leeward tries the other colos of the name. To prevent this, " +
		"use a separate name with colos= and empty=closed"

	if v := m.value.get("auto_dc_limit"); v != nil && m.nearestFirst {
		if limit, err := number(v, 1, len(general)-1); err == nil {
			c.site.Lose(v.at, m.name+": auto_dc_limit = "+strconv.Itoa(limit),
				"clients get only their nearest datacenters", instead)
		}
	}

	short := m.nearestFirst && m.value.get("auto_dc_limit") == nil && len(general) > 3 // the default limit
	for _, first := range m.countries {
		short = short || m.hasOthers(general, first)
	}
	for _, n := range m.nets {
		short = short || m.hasOthers(general, n.Colos)
	}
	if short {
		c.site.Task(m.name+": some clients get only some datacenters", instead)
	}
}
