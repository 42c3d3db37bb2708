package steering

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"sort"
	"strconv"
	"strings"

	"leeward/internal/util"
)

// Region is a set of clients with the same order of colos. It is immutable.
type Region struct {
	order  []ColoIndex // nearest first
	rank   []uint16    // by ColoIndex: position in order
	number uint32

	// Detoured sets the following fields.
	plain   *Region
	avoided []Avoided
	sliced  bool
}

// NewRegion returns a region. The order must contain every colo of the network once.
func NewRegion(order []ColoIndex) *Region {
	r := &Region{order: order, rank: make([]uint16, len(order))}
	for i, c := range order {
		r.rank[c] = uint16(i)
	}
	return r
}

// Numbered returns a copy of the region with its number in the client map.
func (r *Region) Numbered(n uint32) *Region {
	fresh := *r
	fresh.number = n
	return &fresh
}

// Number returns the number of the region in its client map. A variant with a detour has the same number as its plain
// region.
func (r *Region) Number() uint32 { return r.number }

// Order returns all colos of the network, nearest first. The caller must not change them.
func (r *Region) Order() []ColoIndex { return r.order }

// Slices is how many parts a colo's clients are divided into. Clients are moved one slice at a time.
const Slices = 100

// Key is a hash of a client's prefix, equal on all nodes.
type Key uint64

// Slice returns the slice of a client, from 0 to Slices-1.
func (k Key) Slice() Slice { return Slice(k % Slices) }

// Slice is one of the parts into which clients are divided.
type Slice uint8

// KeyOf hashes at least this many bits of an address, so that large prefixes are divided into slices, too.
const (
	sliceBits4 = 16
	sliceBits6 = 32
)

// KeyOf returns the key of client. bits is how many address bits the key depends on. It equals depth, but is at least
// 16 for IPv4 and 32 for IPv6. depth is the prefix length of the client's region in the map. An IPv4-mapped address
// counts as IPv4. KeyOf does not allocate.
func KeyOf(client netip.Addr, depth int) (key Key, bits int) {
	client = client.Unmap()
	bits = max(depth, sliceBits6)
	if client.Is4() {
		bits = max(depth, sliceBits4)
	}

	prefix, err := client.Prefix(bits)
	if err != nil || !prefix.IsValid() {
		return 0, depth // the address is invalid, or shorter than depth
	}

	b := prefix.Addr().As16()
	return Key(mix(binary.BigEndian.Uint64(b[:8]) ^ mix(binary.BigEndian.Uint64(b[8:])) ^ uint64(bits))), bits
}

// mix spreads every bit of x over all bits (the finalizer of SplitMix64).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Traits is a set of facts that the client map can store about an address, besides its region. Each trait costs time
// and memory, so a node builds only the traits that its zones need.
type Traits uint8

// The traits.
const (
	TraitCountry Traits = 1 << iota
	TraitState
	TraitAS
	TraitLocation
	TraitHoster // AS number and name of a checked address
)

// ClientNetwork is a group of clients that leave an uplink together. It is an autonomous system or, if the client map
// has no AS number for the clients, an IPv4 /16 or IPv6 /32. The zero value means no network. A network has the same
// value on all nodes.
type ClientNetwork uint64

// The upper half of a ClientNetwork holds its kind. The lower half holds an AS number, or the first bits of a prefix.
const (
	networkAS ClientNetwork = (1 + iota) << 32
	network4
	network6
	networkKind = ^ClientNetwork(1<<32 - 1)
)

// ClientNetworkOf returns the network of a client. asn is 0 if it is not known.
func ClientNetworkOf(addr netip.Addr, asn uint32) ClientNetwork {
	b := addr.As16()
	switch {
	case asn != 0:
		return networkAS | ClientNetwork(asn)
	case addr.Unmap().Is4():
		return network4 | ClientNetwork(binary.BigEndian.Uint16(b[12:]))<<16
	case addr.Is6():
		return network6 | ClientNetwork(binary.BigEndian.Uint32(b[:]))
	}
	return 0
}

// ASN returns the AS number of the network, or 0 if it is a prefix.
func (n ClientNetwork) ASN() uint32 {
	if n&networkKind != networkAS {
		return 0
	}
	return uint32(n)
}

// Prefix returns the prefix of the network. It is not valid for an autonomous system.
func (n ClientNetwork) Prefix() netip.Prefix {
	var b [16]byte
	binary.BigEndian.PutUint32(b[:], uint32(n))

	switch n & networkKind {
	case network4:
		return netip.PrefixFrom(netip.AddrFrom4([4]byte(b[:])), 16)
	case network6:
		return netip.PrefixFrom(netip.AddrFrom16(b), 32)
	}
	return netip.Prefix{}
}

// String returns a name such as AS64500 or 198.51.0.0/16.
func (n ClientNetwork) String() string {
	if asn := n.ASN(); asn != 0 {
		return fmt.Sprintf("AS%d", asn)
	}
	return n.Prefix().String()
}

// Detours lists the clients for which the client map alone does not decide the answer. It is immutable.
type Detours struct {
	Networks  map[ClientNetwork]Detour
	Resolvers map[netip.Prefix]ClientNetwork // resolvers that follow the detour of the network they serve; 0: no detour
}

// Detour describes how the answers for one client network differ from the answers for the rest of its region.
type Detour struct {
	Avoided []Avoided // sorted by uplink
	Faster  []Faster  // sorted by Nearest
}

// Avoided is an uplink that a client network has left.
type Avoided struct {
	Uplink UplinkIndex
	Back   uint8 // number of slices that have returned, up to Slices
}

// Faster is a measured order of some colos, for one client network. It applies only to those clients for which the
// client map puts the colo Nearest first. As in the latency table, all other colos keep their positions.
type Faster struct {
	Nearest ColoIndex
	Order   []ColoIndex // fastest first
}

// Equal reports whether two detours give the same answers.
func (d Detour) Equal(e Detour) bool {
	same := func(a, b Faster) bool { return a.Nearest == b.Nearest && slices.Equal(a.Order, b.Order) }
	return slices.Equal(d.Avoided, e.Avoided) && slices.EqualFunc(d.Faster, e.Faster, same)
}

// Detoured returns a variant of the region with the same number. Its clients avoid the given uplinks. If order is not
// nil, it replaces the order of colos.
func (r *Region) Detoured(order []ColoIndex, avoided []Avoided) *Region {
	variant := *r
	if order != nil {
		variant = *NewRegion(order)
	}

	variant.number, variant.plain, variant.avoided = r.number, r, avoided
	variant.sliced = slices.ContainsFunc(avoided, func(a Avoided) bool { return a.Back > 0 })
	return &variant
}

// Plain returns the region without its detour.
func (r *Region) Plain() *Region { return cmp.Or(r.plain, r) }

// Avoided returns the uplinks that the clients of the region have left. The caller must not change them.
func (r *Region) Avoided() []Avoided { return r.avoided }

// Sliced reports whether the clients of the region are returning to an uplink, slice by slice. r may be nil.
func (r *Region) Sliced() bool { return r != nil && r.sliced }

// avoids reports whether a slice of the region's clients avoids an uplink.
func (r *Region) avoids(u UplinkIndex, slice Slice) bool {
	for _, a := range r.avoided {
		if a.Uplink == u {
			return uint8(slice) >= a.Back
		}
	}
	return false
}

// Location is a position on earth in degrees: Lat from -90 to 90, Lon from -180 to 180.
type Location struct{ Lat, Lon float64 }

// earthRadius is the mean radius of the earth in km (IUGG).
const earthRadius = 6371.0088

const rad = math.Pi / 180 // one degree in radians

// Km returns the great-circle distance in kilometres (haversine formula).
func (a Location) Km(b Location) float64 {
	sinLat := math.Sin((b.Lat - a.Lat) * rad / 2)
	sinLon := math.Sin((b.Lon - a.Lon) * rad / 2)
	h := sinLat*sinLat + math.Cos(a.Lat*rad)*math.Cos(b.Lat*rad)*sinLon*sinLon
	return 2 * earthRadius * math.Asin(math.Sqrt(min(1, h)))
}

// Valid reports whether both coordinates are in range.
func (a Location) Valid() bool {
	return a.Lat >= -90 && a.Lat <= 90 && a.Lon >= -180 && a.Lon <= 180
}

// Site is what the client map knows about an address outside all colos.
type Site struct {
	At     Point  // zero: not known
	ASN    uint32 // 0: not known
	ASName string // name of the organization that owns the AS; "": not known
}

// Point is a location as a vector of length 1. This form makes distances quick to compare. The zero value means
// unknown.
type Point struct{ x, y, z float32 }

// Point converts the location to a Point.
func (a Location) Point() Point {
	lat, lon := a.Lat*rad, a.Lon*rad
	return Point{float32(math.Cos(lat) * math.Cos(lon)), float32(math.Cos(lat) * math.Sin(lon)), float32(math.Sin(lat))}
}

// Location converts the point to a Location. For an unknown point, ok is false.
func (p Point) Location() (l Location, ok bool) {
	const degrees = 180 / math.Pi
	x, y, z := float64(p.x), float64(p.y), float64(p.z)
	return Location{Lat: math.Atan2(z, math.Hypot(x, y)) * degrees, Lon: math.Atan2(y, x) * degrees}, p != Point{}
}

// unknownDistance is greater than the distance between any two known points.
const unknownDistance = 1 << 27

// distance returns the square of the straight line between two points, scaled to an integer. Use it to compare
// distances.
func (p Point) distance(q Point) uint64 {
	if p == (Point{}) || q == (Point{}) {
		return unknownDistance
	}

	x, y, z := p.x-q.x, p.y-q.y, p.z-q.z
	// The conversions to float32 prevent fused operations, so that all processors round in the same way.
	return uint64(int32((float32(x*x) + float32(y*y) + float32(z*z)) * (1 << 24)))
}

// km returns the great-circle distance between two points. Both must be known.
func (p Point) km(q Point) float64 {
	return 2 * earthRadius * math.Asin(min(1, math.Sqrt(float64(p.distance(q))/(1<<24))/2))
}

// pointTable stores the locations of services in a hash table with open addressing. IDs are already hashes, so a lookup
// is several times faster than in a Go map. The size is a power of two, or 0.
type pointTable []struct {
	id TargetID // 0: the position is free
	at Point
}

func newPointTable(sites map[TargetID]Site) pointTable {
	if len(sites) == 0 {
		return nil
	}

	t := make(pointTable, 2<<bits.Len(uint(len(sites))))
	for id, site := range sites {
		at := t.position(id)
		t[at].id, t[at].at = id, site.At
	}
	return t
}

// position returns the index of the service id in t. If the service is missing, the result is the free index for it.
func (t pointTable) position(id TargetID) int {
	at := int(id>>1) & (len(t) - 1)
	for t[at].id != id && t[at].id != 0 {
		at = (at + 1) & (len(t) - 1)
	}
	return at
}

// Origin says where a client is: its country, its state or province, and the autonomous system that announces its
// address. Unknown fields are zero.
type Origin struct {
	Country Country
	State   Subdivision
	ASN     uint32 // RFC 6793; 0 is reserved (RFC 7607)
}

// Country is an ISO 3166-1 alpha-2 code in capitals. The zero value means unknown.
type Country [2]byte

// String returns the code, or "" for the zero value.
func (c Country) String() string {
	if c == (Country{}) {
		return ""
	}
	return string(c[:])
}

// countries lists the assigned codes in order, and XK, which geo databases use for Kosovo.
const countries = "" +
	"AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW BY " +
	"BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK " +
	"FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR " +
	"IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK " +
	"ML MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM " +
	"PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF " +
	"TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS XK YE YT ZA ZM ZW"

// longCountries lists the codes of three letters, in the order of countries.
const longCountries = "" +
	"AND ARE AFG ATG AIA ALB ARM AGO ATA ARG ASM AUT AUS ABW ALA AZE BIH BRB BGD BEL BFA BGR BHR BDI BEN BLM " +
	"BMU BRN BOL BES BRA BHS BTN BVT BWA BLR BLZ CAN CCK COD CAF COG CHE CIV COK CHL CMR CHN COL CRI CUB CPV " +
	"CUW CXR CYP CZE DEU DJI DNK DMA DOM DZA ECU EST EGY ESH ERI ESP ETH FIN FJI FLK FSM FRO FRA GAB GBR GRD " +
	"GEO GUF GGY GHA GIB GRL GMB GIN GLP GNQ GRC SGS GTM GUM GNB GUY HKG HMD HND HRV HTI HUN IDN IRL ISR IMN " +
	"IND IOT IRQ IRN ISL ITA JEY JAM JOR JPN KEN KGZ KHM KIR COM KNA PRK KOR KWT CYM KAZ LAO LBN LCA LIE LKA " +
	"LBR LSO LTU LUX LVA LBY MAR MCO MDA MNE MAF MDG MHL MKD MLI MMR MNG MAC MNP MTQ MRT MSR MLT MUS MDV MWI " +
	"MEX MYS MOZ NAM NCL NER NFK NGA NIC NLD NOR NPL NRU NIU NZL OMN PAN PER PYF PNG PHL PAK POL SPM PCN PRI " +
	"PSE PRT PLW PRY QAT REU ROU SRB RUS RWA SAU SLB SYC SDN SWE SGP SHN SVN SJM SVK SLE SMR SEN SOM SUR SSD " +
	"STP SLV SXM SYR SWZ TCA TCD ATF TGO THA TJK TKL TLS TKM TUN TON TUR TTO TUV TWN TZA UKR UGA UMI USA URY " +
	"UZB VAT VCT VEN VGB VIR VNM VUT WLF WSM XKX YEM MYT ZAF ZMB ZWE"

// ParseCountry parses a country code in capitals. The error suggests a code only if the word is another name for that
// country. It does not guess at typing errors, because any two letters are one edit away from some code.
func ParseCountry(word string) (Country, error) {
	if isCountry(word) {
		return Country{word[0], word[1]}, nil
	}
	return Country{}, fmt.Errorf("unknown country %q (ISO 3166-1 alpha-2): %s", util.Cut(word), countryAdvice(word))
}

func isCountry(code string) bool { return len(code) == 2 && Country{code[0], code[1]}.Assigned() }

// countryAdvice says what to write instead of a word that is not a country code.
func countryAdvice(word string) string {
	code := strings.ToUpper(strings.TrimSpace(word))
	if i := slices.Index(strings.Fields(longCountries), code); i >= 0 {
		code = strings.Fields(countries)[i]
	}

	switch code {
	case "UK": // ISO 3166 reserves UK and EL for countries with another code
		code = "GB"
	case "EL":
		code = "GR"
	case "EU", "OC", "AN", "AP":
		return "continents have no code, so list their countries (AF, AS, NA and SA are countries, too)"
	}

	if isCountry(code) {
		return "did you mean " + code + "?"
	}

	whole, _, _ := strings.Cut(code, "-")
	if isCountry(whole) {
		return "only whole countries have a code, such as " + whole
	}
	return "write two capitals, such as DE or US"
}

// Assigned reports whether the code belongs to a country.
func (c Country) Assigned() bool {
	_, found := sort.Find((len(countries)+1)/3, func(i int) int {
		return strings.Compare(string(c[:]), countries[3*i:3*i+2])
	})
	return found
}

// ParseASN parses an AS number such as AS64496. For other notations, the error suggests the right one.
func ParseASN(word string) (uint32, error) {
	digits := word
	if len(word) > 2 && strings.EqualFold(word[:2], "AS") {
		digits = word[2:]
	}

	high, low, dotted := strings.Cut(digits, ".")
	n, err := strconv.ParseUint(digits, 10, 32)
	if dotted { // asdot
		n, err = asdot(high, low)
	}

	switch plain := fmt.Sprintf("AS%d", n); {
	case errors.Is(err, strconv.ErrRange):
		return 0, fmt.Errorf("%q is above the highest AS number, AS%d", util.Cut(word), uint32(math.MaxUint32))
	case err != nil:
		return 0, fmt.Errorf("%q is not an AS number (example: AS64496)", util.Cut(word))
	case n == 0:
		return 0, fmt.Errorf("%q is reserved (RFC 7607)", util.Cut(word))
	case word != plain:
		return 0, fmt.Errorf("%q: did you mean %s?", util.Cut(word), plain)
	}

	return uint32(n), nil
}

// asdot combines the two halves of a number in asdot notation.
func asdot(high, low string) (uint64, error) {
	h, err := strconv.ParseUint(high, 10, 16)
	if err != nil {
		return 0, err
	}
	l, err := strconv.ParseUint(low, 10, 16)
	return h<<16 | l, err
}

// Subdivision is a state or province: the part of an ISO 3166-2 code after the country, in capitals, such as CA in
// US-CA. The zero value means unknown.
type Subdivision [3]byte

// String returns the code, or "" for the zero value.
func (s Subdivision) String() string { return strings.TrimRight(string(s[:]), "\x00") }

// SubdivisionOf converts a code of one to three capitals or digits. For any other text it returns the zero value.
func SubdivisionOf(code string) (s Subdivision) {
	if len(code) <= len(s) && strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") == "" {
		copy(s[:], code)
	}
	return s
}

// parseCountryOrState parses a country such as US, or a state such as US-CA.
func parseCountryOrState(word string) (o Origin, err error) {
	country, state, hasState := strings.Cut(word, "-")
	if o.Country, err = ParseCountry(country); err != nil {
		if len(ContinentCountries(word)) > 0 {
			err = fmt.Errorf("unknown country %q: for the continent, write continent=%s:COLO", word, word)
		}
		return o, err
	}

	if o.State = SubdivisionOf(state); hasState && o.State == (Subdivision{}) {
		return o, fmt.Errorf("invalid state %q: write its ISO 3166-2 code in capitals, such as US-CA", util.Cut(word))
	}
	return o, nil
}

// continents lists the countries of each continent, as in MaxMind's databases.
var continents = [...]struct{ code, countries string }{
	{"AF", "AO BF BI BJ BW CD CF CG CI CM CV DJ DZ EG EH ER ET GA GH GM GN GQ GW KE KM LR LS LY MA MG ML MR MU MW MZ " +
		"NA NE NG RE RW SC SD SH SL SN SO SS ST SZ TD TG TN TZ UG YT ZA ZM ZW"},
	{"AN", "AQ BV GS HM TF"},
	{"AS", "AE AF AM AZ BD BH BN BT CC CN GE HK ID IL IN IO IQ IR JO JP KG KH KP KR KW KZ LA LB LK MM MN MO MV MY NP " +
		"OM PH PK PS QA SA SG SY TH TJ TM TR TW UZ VN YE"},
	{"EU", "AD AL AT AX BA BE BG BY CH CY CZ DE DK EE ES FI FO FR GB GG GI GR HR HU IE IM IS IT JE LI LT LU LV MC MD " +
		"ME MK MT NL NO PL PT RO RS RU SE SI SJ SK SM UA VA XK"},
	{"NA", "AG AI AW BB BL BM BQ BS BZ CA CR CU CW DM DO GD GL GP GT HN HT JM KN KY LC MF MQ MS MX NI PA PM PR SV SX " +
		"TC TT US VC VG VI"},
	{"OC", "AS AU CK CX FJ FM GU KI MH MP NC NF NR NU NZ PF PG PN PW SB TK TL TO TV UM VU WF WS"},
	{"SA", "AR BO BR CL CO EC FK GF GY PE PY SR UY VE"},
}

// ContinentCountries returns the countries of a continent such as EU. For an unknown code it returns none.
func ContinentCountries(code string) []string {
	if c, err := parseContinent(code); err == nil {
		return strings.Fields(continents[c-1].countries)
	}
	return nil
}

// continent is an index into the table continents, counted from 1. The value 0 means no continent.
type continent uint8

func (c Country) continent() continent {
	for i := range continents {
		if strings.Contains(continents[i].countries, string(c[:])) {
			return continent(1 + i)
		}
	}
	return 0
}

func parseContinent(word string) (continent, error) {
	for i, c := range continents {
		if c.code == word {
			return continent(1 + i), nil
		}
	}
	return 0, fmt.Errorf("unknown continent %q: write AF (Africa), AN (Antarctica), AS (Asia), EU (Europe), "+
		"NA (North America), OC (Oceania) or SA (South America)", util.Cut(word))
}
