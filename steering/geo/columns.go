package geo

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"leeward/internal/util"
	"leeward/steering"
)

// role is what a column means.
type role uint8

const (
	unnamed role = iota // its name is unknown
	remark              // its name marks it as a comment for people
	prefixRole
	asnRole
	countryRole
	coloRole
	locationRole
	latitudeRole
	longitudeRole
	msRole
)

// need is a column that a file must have. Any one of the roles satisfies it.
type need struct {
	name  string
	roles []role
}

// column is a column of a table.
type column struct {
	name  string // as written
	index int
	role  role
	rank  int // colos: 2 for "colo 2" or "second"; 0: none
	match int // position of its name in columnNames
}

// columnName is a pattern for the name of a column. It matches lower-case names with one space between words.
type columnName struct {
	role    role
	pattern *regexp.Regexp
}

// columnNames lists the names that people give to columns. If several columns have the same role, the column whose name
// comes first in this list is used.
func columnNames() []columnName {
	const (
		client = `((client|source|ip|ipv[46]) ?)?`
		nth    = `(first|second|third|primary|secondary|backup|fallback)`
	)

	named := func(r role, pattern string) columnName {
		return columnName{r, regexp.MustCompile(`^(` + pattern + `)$`)}
	}
	return []columnName{
		named(prefixRole, client+`(network ?)?(prefix(es)?|cidr)`),
		named(prefixRole, client+`(net(work)?s?|subnets?)`),
		named(prefixRole, client+`(ranges?|blocks?|clients?|ips?|address(es)?)`),
		named(asnRole, `asn?|as number|autonomous system`),
		named(countryRole, `country ?code|cc`),
		named(countryRole, `country`),
		named(coloRole, `(preferred )?colos?( ?(names?|codes?|id|\d+|or location))?|`+nth+`( (colo|choice))?`),
		named(coloRole, `(pops?|sites?|dcs?|data ?cent(er|re)s?|targets?)( ?(names?|codes?|id|\d+))?`),
		named(locationRole, `location|coordinates`),
		named(latitudeRole, `lat(itude)?`),
		named(longitudeRole, `lon|lng|long(itude)?`),
		named(msRole, `ms(ec)?|milliseconds?|(latency|rtt|round ?trip( time)?)( ?(in )?(ms|milliseconds))?`),
		named(msRole, `(.* )?(latency|rtt|round trip|delay|ping)( .*)?`),
		named(msRole, `(.* )?(ms|milliseconds)( .*)?`),
		named(remark, `(.* )?(comments?|notes?|remarks?|description|owner|customer|name|old|previous)( .*)?`),
	}
}

// columnsOf returns the columns of a heading. Columns of colos are sorted by rank.
func columnsOf(heading []string, names []columnName) []column {
	columns := make([]column, len(heading))
	best := map[role]int{}
	for i, name := range heading {
		c := columnOf(util.Cut(name), i, names)
		if match, seen := best[c.role]; !seen || c.match < match {
			best[c.role] = c.match
		}
		columns[i] = c
	}

	for i, c := range columns {
		if c.match > best[c.role] {
			columns[i].role = unnamed
		}
	}

	slices.SortStableFunc(columns, func(a, b column) int { return cmp.Compare(a.rank, b.rank) })
	return columns
}

func columnOf(name string, index int, names []columnName) column {
	isGap := func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) }
	plain := strings.Join(strings.FieldsFunc(strings.ToLower(name), isGap), " ")
	match := slices.IndexFunc(names, func(n columnName) bool { return n.pattern.MatchString(plain) })
	if match < 0 {
		return column{name: name, index: index}
	}

	c := column{name: name, index: index, role: names[match].role, match: match}
	if c.role == coloRole {
		first, _, _ := strings.Cut(plain, " ")
		number, _ := strconv.Atoi(strings.TrimLeftFunc(plain, func(c rune) bool { return !unicode.IsDigit(c) }))
		ranks := map[string]int{
			"first": 1, "primary": 1, "second": 2, "secondary": 2, "third": 3, "backup": 98, "fallback": 99,
		}
		c.rank = cmp.Or(number, ranks[first])
	}

	return c
}

// checkColumns refuses two columns with the same role. Only colos, remarks and unknown names may repeat.
func checkColumns(columns []column) error {
	for i, c := range columns {
		if c.role == unnamed || c.role == remark || c.role == coloRole {
			continue
		}
		if j := slices.IndexFunc(columns[:i], func(other column) bool { return other.role == c.role }); j >= 0 {
			return fmt.Errorf("the columns %q and %q mean the same: rename or remove one", columns[j].name, c.name)
		}
	}
	return nil
}

// keepRoles turns each named column into a remark, unless roles contains the column's role.
func (t *table) keepRoles(roles ...role) {
	for i, c := range t.columns {
		if c.role != unnamed && !slices.Contains(roles, c.role) {
			t.columns[i].role = remark
		}
	}
}

// netsRow converts the current row to the two parts of a line of the nets file. clients is the row's prefix, or else
// its AS number, or else its country. rule is the row's colos, or else its location.
func (t *table) netsRow(network *steering.Network) (clients, rule string, err error) {
	asn := t.cell(asnRole)
	if asn != "" && unicode.IsDigit(rune(asn[0])) {
		asn = "AS" + asn
	}
	if clients = cmp.Or(t.cell(prefixRole), asn, t.cell(countryRole)); clients == "" {
		return "", "", fmt.Errorf("the row has no prefix, AS number or country")
	}

	if err := t.refuseIgnoredClients(); err != nil {
		return "", "", err
	}

	if rule, err = t.colos(network); rule != "" || err != nil {
		return clients, rule, err
	}

	if location := t.cell(locationRole); location != "" {
		if _, err := parseRule(location, network); err != nil {
			location = "@" + strings.TrimPrefix(strings.ReplaceAll(location, ", ", ","), "@")
		}
		return clients, location, nil
	}

	if lat, lon := t.cell(latitudeRole), t.cell(longitudeRole); lat != "" || lon != "" {
		rule = "@" + strings.Replace(lat, ",", ".", 1) + "," + strings.Replace(lon, ",", ".", 1)
	}
	return clients, rule, nil
}

// refuseIgnoredClients returns an error if the current row seems to have its networks in a column with an unknown name.
// Without this check, a row for one network could silently apply to its whole country.
func (t *table) refuseIgnoredClients() error {
	own := t.cell(prefixRole)
	for _, c := range t.columns {
		cell := t.cellAt(c.index)
		switch {
		case c.role != unnamed:
		case isPrefix(cell) && (own == "" || strings.Contains(own, ":") != strings.Contains(cell, ":")):
			return fmt.Errorf(
				`the column %q has the prefix %s: move it to a column "prefix", or name the column "note"`,
				c.name, cell)
		case own == "" && isRange(cell, t.cellAt(c.index+1)):
			return fmt.Errorf(`the column %q begins a range of addresses: write prefixes, or name the column "note"`,
				c.name)
		}
	}

	return nil
}

// isRange reports whether cell is an address range such as "first-last", or whether cell and next are its two ends.
func isRange(cell, next string) bool {
	if first, last, found := strings.Cut(cell, "-"); found {
		cell, next = strings.TrimSpace(first), strings.TrimSpace(last)
	}

	first, err := netip.ParseAddr(cell)
	last, lastErr := netip.ParseAddr(next)
	return err == nil && lastErr == nil && first.Is4() == last.Is4()
}

// colos returns the colos in the current row of a nets file. If the last column is for colos, the list may continue in
// further cells. A colo in a column with an unknown name is an error, because nobody would notice that it is ignored.
func (t *table) colos(network *steering.Network) (list string, err error) {
	open := false
	for _, c := range t.columns {
		cell := t.cellAt(c.index)
		switch {
		case c.role == coloRole:
			if open = open || c.index == len(t.columns)-1; c.index == len(t.columns)-1 {
				cell += " " + t.surplus()
			}
			list = strings.TrimSpace(list + " " + cell)
		case c.role == unnamed && network != nil:
			first, _ := cutWord(cell, isSpaceOrComma)
			if _, isColo := network.Colo(first); isColo {
				return "", fmt.Errorf(
					`the column %q has the colo %s: name it "colo 2" to use it, or "note" to ignore it`,
					c.name, first)
			}
		}
	}

	if !open {
		err = t.refuseSurplus()
	}
	if !strings.HasPrefix(list, "@") {
		list = strings.TrimSpace(strings.ReplaceAll(list, ",", " "))
	}
	return list, err
}
