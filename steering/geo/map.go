package geo

import (
	"encoding/binary"
	"math"
	mathbits "math/bits"
	"net/netip"

	"leeward/steering"
)

// Map finds the region of every client address. It is immutable.
type Map struct {
	nets     *Nets
	latency  *Latency
	fallback steering.Location
	database func() (*Database, error) // nil: there is none
	regions  []*steering.Region        // the first is for clients without a known location
	middles  []Middle                  // by region
	v4, v6   family

	countries []steering.Country // the first means unknown
	asns      []uint32           // the first means unknown
	states    []steering.Origin  // the first means unknown
	points    []steering.Point   // the first means unknown
	asNames   map[uint32]string

	fallbackPoint steering.Point // zero: there is no fallback
	colos         []steering.Location
	unknownColos  []string

	plain  *Map // the map without detours; nil: this one has none
	avoids bool // some clients avoid an uplink
}

// Lookup returns the region of the client at addr, and the scope of that result (RFC 7871). The scope is the prefix
// length of the largest network around the address in which all clients have this region: 0 to 32 for IPv4, 0 to 128
// for IPv6. An IPv4-mapped address counts as IPv4. Lookup does not allocate or lock.
func (m *Map) Lookup(addr netip.Addr) (*steering.Region, int) {
	region, depth := m.find(addr, regionTrie)
	return m.regions[region], depth
}

// Country returns the country of a client and its scope, like Lookup. An unknown country is the zero value. An
// IPv4-mapped address counts as IPv4. Country does not allocate or lock.
func (m *Map) Country(addr netip.Addr) (c steering.Country, depth int) {
	i, depth := m.find(addr, countryTrie)
	return m.countries[i], depth
}

// ASN returns the AS number of a client and its scope, like Lookup. An unknown number is 0. An IPv4-mapped address
// counts as IPv4. ASN does not allocate or lock.
func (m *Map) ASN(addr netip.Addr) (asn uint32, depth int) {
	i, depth := m.find(addr, asnTrie)
	return m.asns[i], depth
}

// Origin returns the country and AS number of a client, and the scope in which both are the same. An IPv4-mapped
// address counts as IPv4. Origin does not allocate or lock.
func (m *Map) Origin(addr netip.Addr) (o steering.Origin, depth int) {
	country, ofCountry := m.Country(addr)
	asn, ofASN := m.ASN(addr)
	return steering.Origin{Country: country, ASN: asn}, max(ofCountry, ofASN)
}

// Regions returns all regions by number, followed by their variants for clients with a detour. The caller must not
// change them.
func (m *Map) Regions() []*steering.Region { return m.regions }

// Place returns the geographic centre of a region's clients, weighted by the number of IPv4 addresses. It returns false
// if the region has only IPv6 clients, or none with a known location.
func (m *Map) Place(r *steering.Region) (steering.Location, bool) {
	return m.middles[r.Number()].Location()
}

// find looks addr up in the trie with the index which. It returns the value and the depth of the leaf. For the zero
// address, both are 0.
func (m *Map) find(addr netip.Addr, which int) (value uint32, depth int) {
	if !addr.IsValid() {
		return 0, 0
	}

	addr = addr.Unmap()
	f := &m.v6
	if addr.Is4() {
		f = &m.v4
	}
	return f[which].find(bitsOf(addr))
}

// family contains the tries for IPv4 or IPv6.
type family [tries]trie

// bits is an address, aligned to the left: an IPv4 address is in the first 32 bits.
type bits struct{ hi, lo uint64 }

// bitsOf converts an address, which must not be IPv4-mapped.
func bitsOf(addr netip.Addr) bits {
	if addr.Is4() {
		a := addr.As4()
		return bits{hi: uint64(binary.BigEndian.Uint32(a[:])) << 32}
	}
	a := addr.As16()
	return bits{binary.BigEndian.Uint64(a[:8]), binary.BigEndian.Uint64(a[8:])}
}

// bitAt returns the bit at a depth, counted from 0 at the left.
func (b bits) bitAt(depth int) int {
	if depth < 64 {
		return int(b.hi >> (63 - depth) & 1)
	}
	return int(b.lo >> (127 - depth) & 1)
}

// setBit returns the bits, with the bit at a depth set.
func (b bits) setBit(depth int) bits {
	if depth < 64 {
		b.hi |= 1 << (63 - depth)
	} else {
		b.lo |= 1 << (127 - depth)
	}
	return b
}

// prefix returns the network of the first n bits. width is the length of an address: 32 or 128.
func (b bits) prefix(n, width int) netip.Prefix {
	var a [16]byte
	binary.BigEndian.PutUint64(a[:8], b.hi)
	binary.BigEndian.PutUint64(a[8:], b.lo)

	if width == 32 {
		return netip.PrefixFrom(netip.AddrFrom4([4]byte(a[:4])), n).Masked()
	}
	return netip.PrefixFrom(netip.AddrFrom16(a), n).Masked()
}

// trie maps every address of a family to a number, which identifies a region, a country or an AS. It takes eight bytes
// per node. Its two flat arrays have no pointers, so the garbage collector need not scan them.
//
// An entry is the position of a node or, if leafBit is set, a leaf with a depth and a number. Two leaves of the same
// node never have the same number, so the depth of a leaf is the exact scope.
type trie struct {
	root  uint32      // entry of the whole address space
	top   []uint32    // entries by the first bits of an address; a search starts here instead of at root
	skip  int         // number of these bits, 0 to maxSkip; lower in a small trie, to keep top no larger than nodes
	nodes [][2]uint32 // the two children of each node, by the next bit
}

const (
	maxSkip    = 16
	leafBit    = 1 << 31
	depthShift = 23 // 8 bits for the depth, 0 to 128
	valueMask  = 1<<depthShift - 1
)

// newTrie builds a trie from its nodes and the entry of its root.
func newTrie(nodes [][2]uint32, root uint32) trie {
	skip := min(mathbits.Len(uint(len(nodes))), maxSkip)
	t := trie{root: root, top: make([]uint32, 1<<skip), skip: skip, nodes: nodes}
	t.fill(t.top, root)
	return t
}

// fill writes the descendants of the entry at into a table such as t.top. Its length must be a power of two.
func (t *trie) fill(top []uint32, at uint32) {
	if len(top) > 1 && at&leafBit == 0 {
		half := len(top) / 2
		t.fill(top[:half], t.nodes[at][0])
		t.fill(top[half:], t.nodes[at][1])
		return
	}

	for i := range top {
		top[i] = at
	}
}

// find returns the number and depth for an address.
func (t *trie) find(a bits) (value uint32, depth int) {
	at := t.top[a.hi>>(64-t.skip)]
	word := a.hi << t.skip
	for left := 64 - t.skip; at&leafBit == 0; left-- {
		if left == 0 {
			word = a.lo
		}
		at = t.nodes[at][word>>63]
		word <<= 1
	}

	return at & valueMask, depthOf(at)
}

func depthOf(leaf uint32) int { return int(leaf >> depthShift & 0xff) }

// child returns one of the two children of an entry. For a leaf it is the leaf itself.
func (t *trie) child(at uint32, bit int) uint32 {
	if at&leafBit != 0 {
		return at
	}
	return t.nodes[at][bit]
}

// leaf returns the entry for a value. It has no depth yet: see withDepth.
func leaf(value uint32) uint32 { return leafBit | value }

// withDepth adds the depth to an entry if it is a leaf.
func withDepth(at uint32, depth int) uint32 {
	if at&leafBit != 0 {
		at |= uint32(depth) << depthShift
	}
	return at
}

// vector is a point on a sphere of radius 1, or a sum of such points. Degrees cannot be averaged: the middle of the
// longitudes 179 and -179 would be 0 instead of 180.
type vector struct{ x, y, z float64 }

func onSphere(l steering.Location) vector {
	const rad = math.Pi / 180
	lat, lon := l.Lat*rad, l.Lon*rad
	return vector{math.Cos(lat) * math.Cos(lon), math.Cos(lat) * math.Sin(lon), math.Sin(lat)}
}

// Middle computes the middle of several locations. The zero value contains no location.
type Middle struct{ sum vector }

// Add adds a location with a weight.
func (m *Middle) Add(l steering.Location, weight float64) { m.add(onSphere(l), weight) }

func (m *Middle) add(p vector, weight float64) {
	m.sum.x, m.sum.y, m.sum.z = m.sum.x+p.x*weight, m.sum.y+p.y*weight, m.sum.z+p.z*weight
}

// Location returns the middle. If the locations cancel each other out, ok is false.
func (m *Middle) Location() (steering.Location, bool) {
	const degrees = 180 / math.Pi
	flat := math.Hypot(m.sum.x, m.sum.y)
	if math.Hypot(flat, m.sum.z) == 0 {
		return steering.Location{}, false
	}

	lat, lon := math.Atan2(m.sum.z, flat), math.Atan2(m.sum.y, m.sum.x)
	return steering.Location{Lat: lat * degrees, Lon: lon * degrees}, true
}

// Empty returns a map that knows nothing about any client, for a network without colos.
func Empty() *Map {
	m, _ := Compile(Options{}) // cannot fail without sources
	return m
}
