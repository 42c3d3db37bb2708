package geo

import (
	"bytes"
	"cmp"
	_ "embed" // the data below
	"errors"
	"fmt"
	"slices"
	"strings"

	"leeward/internal/areas"
	"leeward/steering"
)

// The files of the built-in map. data/README.md names their source and licence.
var (
	//go:embed data/areas.csv
	areasCSV string
	//go:embed data/ipv4.gz
	areasOfIPv4 []byte
	//go:embed data/ipv6.gz
	areasOfIPv6 []byte
)

const builtInName = "the built-in map"

// Embedded opens the map that is part of the program. It knows the country of a network, and its nearest large city.
// Each call decompresses the map again.
func Embedded() (*Database, error) {
	v4, err4 := openBuiltIn(true)
	v6, err6 := openBuiltIn(false)
	if err := errors.Join(err4, err6); err != nil {
		return nil, err
	}
	return &Database{v4: v4, v6: v6}, nil
}

// Completed returns the database with the built-in map in place of an address family of which it knows nothing.
func (d *Database) Completed() (_ *Database, err error) {
	whole := *d
	if walk := d.v4.tree.walk4(); !walk.hasRecord(walk.root, 32) {
		whole.v4, err = openBuiltIn(true)
	} else if walk := d.v6.tree.walk6(); !walk.hasRecord(walk.root, 128) {
		whole.v6, err = openBuiltIn(false)
	}
	if err != nil {
		return nil, err
	}
	return &whole, nil
}

// builtInFamilies returns the names of the address families for which the database is the built-in map.
func (d *Database) builtInFamilies() (names []string) {
	if _, ok := d.v4.records.(*areaRecords); ok {
		names = append(names, "IPv4")
	}
	if _, ok := d.v6.records.(*areaRecords); ok {
		names = append(names, "IPv6")
	}
	return names
}

// openBuiltIn opens one family of the built-in map.
func openBuiltIn(is4 bool) (*locator, error) {
	list, err := areas.ReadList(strings.NewReader(areasCSV))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", builtInName, err)
	}

	t := &searchTree{size: areas.EntryBits}
	file, otherRoot := areasOfIPv6, &t.v4
	if is4 {
		file, otherRoot = areasOfIPv4, &t.v6
	}
	if t.data, t.count, err = areas.ReadTree(bytes.NewReader(file), len(list)); err != nil {
		return nil, fmt.Errorf("%s: %w", builtInName, err)
	}
	*otherRoot = t.count

	return &locator{name: builtInName, tree: t, records: &areaRecords{list: list, none: t.count}}, nil
}

// areaRecords has the records of the built-in map.
type areaRecords struct {
	list []areas.Area
	none uint32 // the entry for no record; those of the list follow it
}

func (r *areaRecords) locationAt(at uint32) (recordLocation, error) {
	if at == r.none {
		return recordLocation{}, nil
	}
	a := r.list[at-r.none-1]
	return recordLocation{location: locationOf(a), source: byArea, country: a.Country, city: a.City}, nil
}

// detailsAt returns no state, because an area may cross the borders of states.
func (r *areaRecords) detailsAt(uint32) details { return details{} }

func locationOf(a areas.Area) steering.Location { return steering.Location{Lat: a.Lat, Lon: a.Lon} }

// onePlaceKm is how far from a larger area of its country a server may be, and still count as being there. The built-in
// map cannot tell nearer servers apart with confidence, and those at one place share their clients.
const onePlaceKm = 1000

// areaKey identifies an area by the values that a map has for it.
type areaKey struct {
	at      steering.Point
	country steering.Country
}

// placesOfServers returns for each area the location of the servers in it.
func placesOfServers() map[areaKey]steering.Point {
	list, _ := areas.ReadList(strings.NewReader(areasCSV)) // the list is part of the program

	places, centres := map[areaKey]steering.Point{}, map[string][]steering.Location{}
	for _, a := range list { // the largest of each country first
		at := locationOf(a)
		i := slices.IndexFunc(centres[a.Country], func(c steering.Location) bool { return c.Km(at) <= onePlaceKm })
		if i < 0 {
			i, centres[a.Country] = len(centres[a.Country]), append(centres[a.Country], at)
		}
		places[areaKey{at.Point(), steering.Country([]byte(a.Country))}] = centres[a.Country][i].Point()
	}
	return places
}

// nameOfArea returns a name such as "Los Angeles (US)".
func nameOfArea(city, country string) string {
	if city == "" {
		return country
	}
	return city + " (" + country + ")"
}

// nearestArea returns the area whose city is nearest to a location. It prefers those of a country.
func nearestArea(list []areas.Area, at steering.Location, country steering.Country) areas.Area {
	abroad := func(a areas.Area) int {
		if a.Country == country.String() {
			return 0
		}
		return 1
	}
	return slices.MinFunc(list, func(a, b areas.Area) int {
		if byCountry := cmp.Compare(abroad(a), abroad(b)); byCountry != 0 {
			return byCountry
		}
		return cmp.Compare(at.Km(locationOf(a)), at.Km(locationOf(b)))
	})
}
