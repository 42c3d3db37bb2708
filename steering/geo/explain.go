package geo

import (
	"fmt"
	"net/netip"
	"strings"

	"leeward/steering"
)

// Explain returns the location of a client, and a text that lists the sources of its order of colos. The source that
// takes precedence comes first:
//
//	nets file (line 3): ams iad, then latency table (line 9): iad 12 ms, sin 80 ms, then country GB
//	nets file (line 4): AS64496 iad, then GeoLite2-City: 51.5, -0.1
//	latency table (line 9): iad 12 ms, ams 80 ms, then nets file (line 5): DE @52.3,4.8
//	default: no location in GeoLite2-City
//
// The location determines the order of colos that are neither named nor measured. If the database is not available, ok
// is false, and the text says why.
func (m *Map) Explain(addr netip.Addr) (loc steering.Location, by string, ok bool) {
	addr = addr.Unmap()
	if !addr.IsValid() {
		return m.locateByDatabase(addr)
	}

	o, _ := m.Origin(addr)
	rule, line := m.nets.ruleFor(addr, o)
	var words []string
	if line != "" && !rule.hasLocation {
		words = append(words, line)
	}
	if measured := m.latency.describe(addr); measured != "" {
		words = append(words, measured)
	}

	if rule.hasLocation {
		loc, by, ok = rule.location, line, true
	} else {
		loc, by, ok = m.locateByDatabase(addr)
	}
	return loc, strings.Join(append(words, by), ", then "), ok
}

// locateByDatabase returns the location in the database or, if the database has none, the default location.
func (m *Map) locateByDatabase(addr netip.Addr) (loc steering.Location, by string, ok bool) {
	hasFallback := len(m.colos) > 0 || m.fallbackPoint != steering.Point{}
	if m.database == nil && !hasFallback {
		return loc, "nothing, because no policy needs it", false
	}
	if m.database == nil {
		return m.fallback, "default", true
	}

	d, err := m.database()
	if err != nil {
		return loc, "unknown: " + err.Error(), false
	}
	if loc, by, ok = d.Locate(addr); !ok {
		return m.fallback, "default: " + by, hasFallback
	}
	return loc, by, true
}

// lineFor returns the nets file's line for a client. If the line is for an AS or a country, the second result names
// that AS or country. The longest prefix takes precedence, then the AS number, then the country, then 0.0.0.0/0 or
// ::/0. addr must not be IPv4-mapped.
func (n *Nets) lineFor(addr netip.Addr, o steering.Origin) (ruleLine, subject) {
	l := n.prefixes.forAddr(addr)
	i, ok := l.longestMatch(addr)
	if ok && l.length[i] > 0 {
		return ruleLine{l.value[i], l.line[i]}, subject{}
	}

	if at, ok := n.asns[o.ASN]; ok {
		return at, subject{asn: o.ASN}
	}
	if at, ok := n.countries[o.Country]; ok {
		return at, subject{country: o.Country}
	}

	if ok {
		return ruleLine{l.value[i], l.line[i]}, subject{}
	}
	return ruleLine{}, subject{}
}

// ruleFor returns the rule for a client, and a description with its line number. Without a rule, the description is "".
func (n *Nets) ruleFor(addr netip.Addr, o steering.Origin) (r rule, line string) {
	at, of := n.lineFor(addr, o)
	whom := ""
	switch {
	case at == ruleLine{}:
		return r, ""
	case of.asn != 0:
		whom = fmt.Sprintf("AS%d ", of.asn)
	case of.country != steering.Country{}:
		whom = of.country.String() + " "
	}

	r = n.rules[at.rule]
	return r, fmt.Sprintf("nets file (line %d): %s%s", at.line, whom, r.text)
}

// describe returns the measurements for a client, such as "latency table (line 9): iad 12 ms, ams 80 ms", or "". The
// address must not be IPv4-mapped.
func (l *Latency) describe(addr netip.Addr) string {
	list := l.prefixes.forAddr(addr)
	i, ok := list.longestMatch(addr)
	if !ok {
		return ""
	}

	var each []string
	for _, m := range l.measuredAt(list.value[i]) {
		each = append(each, fmt.Sprintf("%s %g ms", l.network.Colos()[m.colo].Name, m.ms))
	}
	return fmt.Sprintf("latency table (line %d): %s", list.line[i], strings.Join(each, ", "))
}
