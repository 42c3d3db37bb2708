package main

import (
	"fmt"
	"os"

	"leeward/internal/areas"
)

// suburbKm is how far from the centre of an area the city may be that gives it its name.
const suburbKm = 50

// rename gives each area the name of the largest city at its centre, because the place with the most addresses is often
// a suburb that few people know. It prefers a city of the same country. The file is a list of cities in the format of
// the list of areas, the largest first.
func rename(list []areas.Area, file string) error {
	known, err := readNames(file)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}

	for i := range list {
		if name, ok := nameAt(list[i], known); ok {
			list[i].City = name
		}
	}
	return nil
}

func nameAt(a areas.Area, known []areas.Area) (name string, ok bool) {
	for _, c := range known {
		switch {
		case locationOf(c).Km(locationOf(a)) > suburbKm:
		case c.Country == a.Country:
			return c.City, true
		case !ok:
			name, ok = c.City, true
		}
	}
	return name, ok
}

func readNames(file string) ([]areas.Area, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return areas.ReadList(f)
}
