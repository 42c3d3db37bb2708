package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"leeward/internal/areas"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/geo"
)

const locationExamples = "location=Amsterdam, or location=52.31,4.76"

// parseLocation parses a city, a city and its country, or a latitude and a longitude. Without words it returns nil.
func parseLocation(words []string) (*steering.Location, error) {
	if len(words) == 0 {
		return nil, nil
	}

	second := strings.Join(words[1:], ",")
	lat, errLat := strconv.ParseFloat(words[0], 64)
	lon, errLon := strconv.ParseFloat(second, 64)
	at := steering.Location{Lat: lat, Lon: lon}
	switch {
	case errLat == nil && errLon == nil && at.Valid():
		return &at, nil
	case errLat != nil && len(second) <= len("NL"):
		return findCity(words[0], strings.ToUpper(second))
	}
	return nil, fmt.Errorf("invalid location %q (examples: %s)", util.Cut(strings.Join(words, ",")), locationExamples)
}

// sameCityKm is the distance within which two cities of one name are the same. The map repeats a city for foreign
// networks that are there.
const sameCityKm = 100

// cities returns the cities of the built-in map, each once.
func cities() (list []areas.Area) {
	all := geo.Areas()
	rank, inCountry := map[areas.Area]int{}, map[string]int{}
	for _, a := range all {
		rank[a] = inCountry[a.Country]
		inCountry[a.Country]++
	}
	slices.SortStableFunc(all, func(a, b areas.Area) int { return rank[a] - rank[b] })

	for _, a := range all {
		isSame := func(b areas.Area) bool { return a.City == b.City && middleOf(a).Km(middleOf(b)) < sameCityKm }
		if a.City != "" && !slices.ContainsFunc(list, isSame) {
			list = append(list, a)
		}
	}
	return list
}

func middleOf(a areas.Area) steering.Location { return steering.Location{Lat: a.Lat, Lon: a.Lon} }

// findCity returns the location of a city, by its name or else by its first words. country may be "".
func findCity(name, country string) (*steering.Location, error) {
	wanted := plainName(name)
	all := util.Filter(cities(), func(a areas.Area) bool { return country == "" || a.Country == country })
	found := util.Filter(all, func(a areas.Area) bool { return plainName(a.City) == wanted })
	if len(found) == 0 {
		found = util.Filter(all, func(a areas.Area) bool { return strings.HasPrefix(plainName(a.City), wanted+"-") })
	}

	switch len(found) {
	case 0:
		return nil, fmt.Errorf("the built-in map has only the largest city of each area, and not %q: give that city, "+
			"or the latitude and longitude (examples: %s)", util.Cut(name), locationExamples)
	case 1:
		return new(middleOf(found[0])), nil
	}

	choices := util.Map(found, func(a areas.Area) string {
		return fmt.Sprintf("\n  location=%g,%g for %s (%s)", a.Lat, a.Lon, a.City, a.Country)
	})
	return nil, fmt.Errorf("several cities are called %s. Write one of these:%s", name, strings.Join(choices, ""))
}

// plainName returns a name as it is easy to type: São Paulo becomes sao-paulo.
func plainName(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case isLetterOrDigit(r):
			return r
		case strings.ContainsRune(" -_", r):
			return '-'
		}
		return -1
	}, norm.NFD.String(strings.ToLower(name)))
}

// inWords describes a location by the nearest city.
func inWords(at steering.Location, cities []areas.Area) string {
	city := slices.MinFunc(cities, func(a, b areas.Area) int {
		return cmp.Compare(at.Km(middleOf(a)), at.Km(middleOf(b)))
	})
	if km := at.Km(middleOf(city)); km >= sameCityKm {
		return fmt.Sprintf("%.0f km from %s (%s)", km, city.City, city.Country)
	}
	return fmt.Sprintf("near %s (%s)", city.City, city.Country)
}

// Locate gives each colo without a location that of its servers in the built-in map. It returns the share of the
// clients that is nearest to each.
func Locate(colos []Colo) (shares []float64, err error) {
	network, err := steering.NewNetwork(util.Map(colos, Colo.forMap), steering.Check{})
	if err != nil {
		return nil, err
	}
	database, err := geo.Embedded()
	if err != nil {
		return nil, err
	}
	clients, err := geo.Compile(geo.Options{Database: database, Network: network})
	if err != nil {
		return nil, err
	}

	at, unknown := clients.Colos()
	if len(unknown) > 0 {
		return nil, fmt.Errorf("the built-in map does not have the addresses of %s. "+
			"Add a comma and the location to each such colo (examples: %s)", util.Series(unknown, "and"),
			locationExamples)
	}
	for i := range colos {
		if colos[i].Location == nil {
			colos[i].Location, colos[i].isFromMap = &at[i], true
		}
	}
	return clients.NearestShares(), nil
}

func (c Colo) forMap() steering.Colo {
	prefixes := util.Map(c.Addresses(), PrefixOf)
	return steering.Colo{
		Name:      c.Name,
		Location:  *cmp.Or(c.Location, new(steering.Location)),
		Unlocated: c.Location == nil,
		Uplinks:   []steering.Uplink{{Upstreams: []string{c.Name}, Prefixes: prefixes}},
	}
}

// Describe says where some located colos are, and which share of the clients each gets.
func Describe(colos []Colo, shares []float64) string {
	const almostNone = 0.001
	text, warnings := "Colos, with their share of the clients (counted by IPv4 addresses):\n", ""
	width := slices.Max(util.Map(colos, func(c Colo) int { return len(c.Name) }))
	known := cities()

	for i, c := range colos {
		text += fmt.Sprintf("  %-*s  %5.1f %%  %s", width, c.Name, 100*shares[i], inWords(*c.Location, known))
		if c.isFromMap {
			text += ", says the built-in map"
		}
		text += "\n"

		if shares[i] < almostNone {
			warnings += fmt.Sprintf("warning: %s is nearest to almost nobody, so it gets clients only when another "+
				"colo fails\n", c.Name)
		}
	}
	return text + warnings + "To correct a location, run on a running node: leeward node replace COLO location=CITY\n"
}
