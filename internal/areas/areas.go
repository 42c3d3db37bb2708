// Package areas has the formats of the built-in client map. The program packaging/areas writes them, and package geo
// reads them.
//
// The map is a list of areas, and for each address family a tree that leads from an address to its area.
package areas

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// Area is a large city, with the part of its country around it.
type Area struct {
	Country  string // ISO 3166-1 alpha-2
	Lat, Lon float64
	City     string // may be empty
}

// WriteList writes areas as CSV, with a heading.
func WriteList(w io.Writer, list []Area) error {
	degrees := func(d float64) string { return strconv.FormatFloat(d, 'f', 2, 64) }

	rows := [][]string{{"country", "latitude", "longitude", "city"}}
	for _, a := range list {
		rows = append(rows, []string{a.Country, degrees(a.Lat), degrees(a.Lon), a.City})
	}
	return csv.NewWriter(w).WriteAll(rows)
}

// ReadList reads what WriteList has written.
func ReadList(r io.Reader) ([]Area, error) {
	reader := csv.NewReader(r)
	reader.FieldsPerRecord = 4
	rows, err := reader.ReadAll()
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errors.New("the list of areas is empty")
	}

	var list []Area
	for _, row := range rows[1:] {
		lat, errLat := strconv.ParseFloat(row[1], 64)
		lon, errLon := strconv.ParseFloat(row[2], 64)
		if err := errors.Join(errLat, errLon); err != nil {
			return nil, fmt.Errorf("area %s: %w", row[3], err)
		}
		list = append(list, Area{Country: row[0], Lat: lat, Lon: lon, City: row[3]})
	}
	return list, nil
}
