package geo

import (
	"math"

	"leeward/steering"
)

// Class is a group of clients with the same region, origin and location.
type Class struct {
	Region *steering.Region
	Origin steering.Origin
	At     steering.Point
}

// Shares returns the share of all IPv4 addresses in each class. The sum is 1. If country or asn is true, clients with
// different countries or AS numbers are in different classes.
func (m *Map) Shares(country, asn bool) map[Class]float64 {
	var by steering.Traits
	if country {
		by |= steering.TraitCountry
	}
	if asn {
		by |= steering.TraitAS
	}
	return m.SharesBy(by)
}

// SharesBy is like Shares, for any traits of clients. If the map has many locations, it rounds them to limit the number
// of classes.
func (m *Map) SharesBy(by steering.Traits) map[Class]float64 {
	// A trie that must not divide the clients counts as a single leaf.
	root := func(which int, trait steering.Traits) uint32 {
		if by&trait == 0 {
			return leaf(0)
		}
		return m.v4[which].root
	}
	roots := trieValues{
		regionTrie:  m.v4[regionTrie].root,
		countryTrie: root(countryTrie, steering.TraitCountry),
		asnTrie:     root(asnTrie, steering.TraitAS),
		stateTrie:   root(stateTrie, steering.TraitState),
		pointTrie:   root(pointTrie, steering.TraitLocation),
	}
	sums := map[trieValues]float64{}
	m.v4.addShares(sums, roots, 1)

	shares := map[Class]float64{}
	for at, part := range sums {
		c := Class{Region: m.regions[at[regionTrie]], Origin: m.states[at[stateTrie]]}
		c.Origin.Country, c.Origin.ASN = m.countries[at[countryTrie]], m.asns[at[asnTrie]]

		if by&steering.TraitLocation != 0 {
			c.At = m.clientPoint(at[pointTrie])
		}
		if l, ok := c.At.Location(); ok && len(m.points) > manyPoints {
			c.At = steering.Location{Lat: math.Round(l.Lat/grid) * grid, Lon: math.Round(l.Lon/grid) * grid}.Point()
		}
		shares[c] += part
	}

	return shares
}

// If a map has more than manyPoints locations, SharesBy rounds them to multiples of grid degrees.
const manyPoints, grid = 1000, 3

// addShares adds to sums the shares of all clients below these entries, one entry in each trie.
func (f *family) addShares(sums map[trieValues]float64, at trieValues, part float64) {
	if at[regionTrie]&at[countryTrie]&at[asnTrie]&at[stateTrie]&at[pointTrie]&leafBit != 0 {
		for i := range at {
			at[i] &= valueMask // only the numbers in the leaves count, not their depths
		}
		sums[at] += part
		return
	}

	for bit := range 2 {
		half := at
		for i := range half {
			half[i] = f[i].child(at[i], bit)
		}
		f.addShares(sums, half, part/2)
	}
}
