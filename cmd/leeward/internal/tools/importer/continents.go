package importer

import (
	"maps"
	"slices"

	"leeward/steering"
)

// Continents has the continents of those countries that a peer places elsewhere than MaxMind's databases do.
type Continents map[string]string

// Countries returns the countries of a continent on the peer.
func (c Continents) Countries(continent string) []string {
	all := slices.DeleteFunc(Countries(continent), func(country string) bool { return c[country] != "" })
	for country, on := range c {
		if on == continent {
			all = append(all, country)
		}
	}
	slices.Sort(all)
	return all
}

// Countries returns the countries of a continent, as in MaxMind's databases. For an unknown code it returns none.
func Countries(continent string) []string { return steering.ContinentCountries(continent) }

// byContinent shortens pins for countries. If all countries of a continent have one, the commonest becomes the pin of
// the continent. So a country that the peer counts to another continent keeps its own.
func byContinent(pins map[string]string) (continents, countries map[string]string) {
	continents, countries = map[string]string{}, maps.Clone(pins)
	for _, continent := range []string{"AF", "AN", "AS", "EU", "NA", "OC", "SA"} {
		all, count, commonest := Countries(continent), map[string]int{}, ""
		for _, country := range all {
			if count[pins[country]]++; count[pins[country]] > count[commonest] {
				commonest = pins[country]
			}
		}
		if count[""] > 0 {
			continue
		}

		continents[continent] = commonest
		for _, country := range all {
			if pins[country] == commonest {
				delete(countries, country)
			}
		}
	}
	return continents, countries
}

// Rules adds a rule with the given groups for each place that has no rule.
func Rules(all []Rule, groups []int, places ...string) []Rule {
	for _, place := range places {
		if !slices.ContainsFunc(all, func(r Rule) bool { return r.Of == place }) {
			all = append(all, Rule{place, groups})
		}
	}
	return all
}
