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
	s := &shareCounter{m: m, sums: map[trieValues]float64{}}
	s.uses = trieValues{
		regionTrie:  1,
		countryTrie: uint32(by & steering.TraitCountry),
		asnTrie:     uint32(by & steering.TraitAS),
		stateTrie:   uint32(by & steering.TraitState),
		pointTrie:   uint32(by & steering.TraitLocation),
	}
	s.addPrefix(0, 0)

	shares := map[Class]float64{}
	for at, part := range s.sums {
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

// shareCounter adds up shares.
type shareCounter struct {
	m    *Map
	uses trieValues // not 0 for each trie that distinguishes clients
	sums map[trieValues]float64
}

// addPrefix adds the shares of all clients in a prefix. Its length is at most maxSkip.
func (s *shareCounter) addPrefix(first uint32, length int) {
	var at trieValues
	whole := true
	for i := range at {
		if at[i] = leafBit; s.uses[i] == 0 {
			continue
		}
		at[i] = s.m.v4[i].valueAfter(first << (maxSkip - length))
		whole = whole && at[i]&leafBit != 0 && depthOf(at[i]) <= length
	}

	if whole || length == maxSkip {
		s.addChildren(at, 1/float64(uint32(1)<<length))
		return
	}
	s.addPrefix(first<<1, length+1)
	s.addPrefix(first<<1|1, length+1)
}

// addChildren adds the shares of all clients below these entries, one entry in each trie.
func (s *shareCounter) addChildren(at trieValues, part float64) {
	if at[regionTrie]&at[countryTrie]&at[asnTrie]&at[stateTrie]&at[pointTrie]&leafBit != 0 {
		for i := range at {
			at[i] &= valueMask // only the numbers in the leaves count, not their depths
		}
		s.sums[at] += part
		return
	}

	for bit := range 2 {
		half := at
		for i := range half {
			half[i] = s.m.v4[i].child(at[i], bit)
		}
		s.addChildren(half, part/2)
	}
}
