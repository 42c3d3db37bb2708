package geo

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"

	"github.com/oschwald/maxminddb-golang/v2/mmdbdata"

	"leeward/steering"
)

// Database finds the location of an address. It keeps a MaxMind DB in memory. It is immutable, so several goroutines
// may use it.
type Database struct {
	mmdb
	countries map[string]steering.Location
}

// Open opens a MaxMind DB (format version 2). The caller must not change data afterwards.
//
// In MaxMind's layout, records need location.latitude and location.longitude, or country.iso_code. In a flat layout,
// they need latitude and longitude, lat and lng, country_code, or country. A database without any of these is an error.
func Open(data []byte) (*Database, error) {
	d := &Database{}
	var err error
	if d.mmdb, err = openMMDB(data); err != nil {
		return nil, err
	}
	if d.countries, err = parseCountries(countriesCSV); err != nil {
		return nil, err
	}

	err = d.requireRecord("neither coordinates nor country codes", func(at uint32) (bool, error) {
		p, err := d.locationAt(at)
		return p.source != unknown, err
	})
	if err != nil {
		return nil, err
	}

	return d, nil
}

// locationAt returns the location in the record that an entry of the search tree points to.
//
//	the record has                    location
//	coordinates                       these coordinates
//	only a known country              the location of the country
//	neither                           unknown
func (d *Database) locationAt(at uint32) (recordLocation, error) {
	var r record
	if found, err := d.decode(at, &r); !found {
		return recordLocation{}, err
	}

	loc, ok, err := r.coordinates()
	if err != nil {
		return recordLocation{}, d.recordError(at, err)
	}

	p := recordLocation{country: r.code()}
	if ok {
		p.location, p.source = loc, byCoordinates
	} else if loc, ok = d.countries[p.country]; ok {
		p.location, p.source = loc, byCountry
	}
	return p, nil
}

// Locate returns the location of an address. by names the source, such as "GeoLite2-City: 51.5, -0.1" or "country GB".
// If the location is unknown, ok is false, and by says why. An IPv4-mapped address counts as IPv4.
func (d *Database) Locate(addr netip.Addr) (loc steering.Location, by string, ok bool) {
	p, err := d.locationAt(d.tree.find(addr))
	switch {
	case !addr.IsValid():
		return loc, "no address", false
	case err != nil:
		return loc, err.Error(), false
	}
	return p.location, p.describe(d.name), p.source != unknown
}

// record has the fields that are read from a database, in all layouts.
type record struct {
	// MaxMind's layout.
	Location struct {
		Latitude  any `maxminddb:"latitude"`
		Longitude any `maxminddb:"longitude"`
	} `maxminddb:"location"`
	Country    country `maxminddb:"country"`
	Registered country `maxminddb:"registered_country"`

	// Flat layouts. The country is a code or a name, and coordinates are floats, doubles or text.
	Latitude    any    `maxminddb:"latitude"`
	Longitude   any    `maxminddb:"longitude"`
	Lat         any    `maxminddb:"lat"`
	Lng         any    `maxminddb:"lng"`
	CountryCode string `maxminddb:"country_code"`
}

type country struct{ Code string }

// UnmarshalMaxMindDBCursor reads a country code from a string, or from a map with an iso_code. It ignores a value that
// does not have two characters.
func (c *country) UnmarshalMaxMindDBCursor(at mmdbdata.Cursor) (next mmdbdata.Cursor, err error) {
	text, next, err := textIn(at, "iso_code")
	if len(text) == 2 {
		c.Code = text
	}
	return next, err
}

// code returns the country code in capitals, or "". It prefers the country in which the network is located to the
// country in which it is registered.
func (r *record) code() string {
	return strings.ToUpper(cmp.Or(r.Country.Code, r.CountryCode, r.Registered.Code))
}

// coordinates returns the coordinates of the record. ok is false unless the record has both latitude and longitude.
func (r *record) coordinates() (loc steering.Location, ok bool, err error) {
	layouts := [][2]any{{r.Location.Latitude, r.Location.Longitude}, {r.Latitude, r.Longitude}, {r.Lat, r.Lng}}
	pair := cmp.Or(layouts...)

	var degrees [2]float64
	for i, v := range pair {
		switch v := v.(type) {
		case float32:
			degrees[i] = float64(v)
		case float64:
			degrees[i] = v
		case string:
			if v == "" {
				return loc, false, nil
			}
			if degrees[i], err = strconv.ParseFloat(v, 64); err != nil {
				return loc, false, fmt.Errorf("coordinate %q is not a number", v)
			}
		case nil:
			return loc, false, nil
		default:
			return loc, false, fmt.Errorf("coordinate has type %T: must be a float or text", v)
		}
	}

	loc = steering.Location{Lat: degrees[0], Lon: degrees[1]}
	return loc, true, onEarth(loc)
}

type recordLocation struct {
	location steering.Location
	source   locationSource
	country  string // code, or ""
}

// locationSource says which fields of a record gave the location.
type locationSource uint8

const (
	unknown locationSource = iota
	byCoordinates
	byCountry
)

// countryCode returns the country, or the zero value if the code is not assigned.
func (p recordLocation) countryCode() steering.Country {
	if code := []byte(p.country); len(code) == 2 && steering.Country(code).Assigned() {
		return steering.Country(code)
	}
	return steering.Country{}
}

// describe names the source of the location.
func (p recordLocation) describe(database string) string {
	switch {
	case p.source == byCoordinates:
		return fmt.Sprintf("%s: %s", database, formatLocation(p.location))
	case p.source == byCountry:
		return "country " + p.country
	case p.country != "":
		return "country " + p.country + ", at an unknown location"
	default:
		return "no location in " + database
	}
}

// formatLocation formats a location with four decimals, which is about ten metres.
func formatLocation(loc steering.Location) string {
	const parts = 1e4
	return fmt.Sprintf("%g, %g", math.Round(loc.Lat*parts)/parts, math.Round(loc.Lon*parts)/parts)
}
