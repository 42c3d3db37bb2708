package geo

import (
	"bytes"
	"cmp"
	"compress/gzip"
	_ "embed" // the data below
	"fmt"
	"io"
	"strconv"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

//go:embed data/country.mmdb.gz
var countryMap []byte

// Embedded opens the country map that is part of the program. It knows in which country a network is registered.
// data/README.md names its source and licence. Each call decompresses 8 MB.
func Embedded() (*Database, error) {
	r, err := gzip.NewReader(bytes.NewReader(countryMap))
	if err != nil {
		return nil, fmt.Errorf("embedded country map: %w", err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("embedded country map: %w", err)
	}

	d, err := Open(data)
	if err != nil {
		return nil, fmt.Errorf("embedded country map: %w", err)
	}
	d.name = "the embedded country map"
	return d, nil
}

//go:embed data/countries.csv
var countriesCSV string

// parseCountries parses the countries table. After a heading, each line has a country (ISO 3166-1 alpha-2), its
// latitude and longitude, and an unused column.
func parseCountries(text string) (map[string]steering.Location, error) {
	locations := map[string]steering.Location{}
	line := 0
	for s := range strings.Lines(text) {
		if line++; line == 1 {
			continue
		}

		row := strings.Split(s, ",")
		if len(row) != 4 {
			return nil, fmt.Errorf("countries table: line %d: %d columns, not 4", line, len(row))
		}

		loc, err := parseLocation(row[1], row[2])
		_, errCode := steering.ParseCountry(row[0])
		if err := cmp.Or(err, errCode); err != nil {
			return nil, fmt.Errorf("countries table: line %d: %w", line, err)
		}

		locations[row[0]] = loc
	}

	return locations, nil
}

// parseLocation parses latitude and longitude in decimal degrees.
func parseLocation(lat, lon string) (loc steering.Location, err error) {
	if loc.Lat, err = strconv.ParseFloat(lat, 64); err != nil {
		return loc, fmt.Errorf("latitude %q is not a number", util.Cut(lat))
	}
	if loc.Lon, err = strconv.ParseFloat(lon, 64); err != nil {
		return loc, fmt.Errorf("longitude %q is not a number", util.Cut(lon))
	}
	return loc, onEarth(loc)
}

func onEarth(loc steering.Location) error {
	if !loc.Valid() {
		return fmt.Errorf("invalid location %g, %g (latitude -90 to 90, longitude -180 to 180)", loc.Lat, loc.Lon)
	}
	return nil
}
