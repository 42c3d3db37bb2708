package plan

import (
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"leeward/internal/util"
)

// Location is a place on the earth, in degrees.
type Location struct{ Lat, Lon float64 }

// longestTrip is the round trip to the other side of the earth. Light in a straight fibre would need half of it.
const longestTrip = 400 * time.Millisecond

// RoundTrip returns the time that packets need to another location and back.
func (l Location) RoundTrip(to Location) time.Duration {
	return time.Duration(l.distance(to) / math.Pi * float64(longestTrip)).Round(time.Millisecond)
}

// Colo is a site that serves traffic, with one uplink for each of its upstreams.
type Colo struct {
	Name string
	Location
	Upstreams []string
}

// Eyeball is an eyeball network: clients and their resolvers. It peers with every upstream.
type Eyeball struct {
	Name string
	Location
	Prefix netip.Prefix
}

// Uplink is a colo's connection through one upstream.
type Uplink struct{ Colo, Upstream string }

func (u Uplink) String() string { return u.Colo + "/" + u.Upstream }

// World is a network in which scenarios happen.
type World struct {
	Upstreams []string
	Colos     []Colo
	Eyeballs  []Eyeball
	V6        bool // every host also has an IPv6 address
	Visited   bool // the zone also has names for browsers
}

var (
	europe  = Eyeball{"eye-eu", Location{50.11, 8.68}, netip.MustParsePrefix("203.0.113.0/24")}
	america = Eyeball{"eye-us", Location{40.71, -74.01}, netip.MustParsePrefix("198.51.100.0/24")}
)

// Six returns the network of most scenarios, with the colos of the demo.
func Six() World {
	return World{
		Upstreams: []string{"northway", "eastlink", "transpac"},
		Colos: []Colo{
			{"ams", Location{52.31, 4.76}, []string{"northway", "eastlink"}},
			{"lhr", Location{51.47, -0.45}, []string{"northway"}},
			{"iad", Location{38.94, -77.46}, []string{"northway"}},
			{"sjc", Location{37.36, -121.93}, []string{"transpac", "eastlink"}},
			{"sin", Location{1.36, 103.99}, []string{"transpac"}},
			{"nrt", Location{35.76, 140.39}, []string{"eastlink", "transpac"}},
		},
		Eyeballs: []Eyeball{europe, america},
	}
}

// Dual returns the same network with IPv4 and IPv6.
func Dual() World {
	w := Six()
	w.V6 = true
	return w
}

// Three returns a small network: three colos with one upstream each.
func Three() World {
	w := Six()
	w.Colos = []Colo{
		{"ams", Location{52.31, 4.76}, []string{"northway"}},
		{"iad", Location{38.94, -77.46}, []string{"transpac"}},
		{"nrt", Location{35.76, 140.39}, []string{"eastlink"}},
	}
	return w
}

// Four returns the same network with one more colo, which has two upstreams.
func Four() World {
	w := Three()
	w.Colos = append(w.Colos, Six().Colo("sjc"))
	return w
}

// Two returns the smallest network that can be steered.
func Two() World {
	w := Three()
	w.Upstreams, w.Colos = []string{"northway", "transpac"}, w.Colos[:2]
	return w
}

// Uplinks returns all uplinks, colo by colo.
func (w World) Uplinks() []Uplink {
	var list []Uplink
	for _, c := range w.Colos {
		list = append(list, w.Of(c.Name)...)
	}
	return list
}

// Of returns the uplinks of some colos.
func (w World) Of(colos ...string) []Uplink {
	var list []Uplink
	for _, name := range colos {
		for _, upstream := range w.Colo(name).Upstreams {
			list = append(list, Uplink{name, upstream})
		}
	}
	return list
}

// Through returns the uplinks through some upstreams.
func (w World) Through(upstreams ...string) []Uplink {
	return slices.DeleteFunc(w.Uplinks(), func(u Uplink) bool { return !slices.Contains(upstreams, u.Upstream) })
}

// Colo returns the colo with this name, which must exist.
func (w World) Colo(name string) Colo { return w.Colos[w.number(name)-1] }

// Names returns the names of all colos.
func (w World) Names() []string {
	return util.Map(w.Colos, func(c Colo) string { return c.Name })
}

// number returns the number of a colo, from 1.
func (w World) number(colo string) int {
	i := slices.IndexFunc(w.Colos, func(c Colo) bool { return c.Name == colo })
	if i < 0 {
		panic(fmt.Sprintf("the world has no colo %q", colo)) // a mistake in a scenario
	}
	return i + 1
}

// Targets returns names for uplinks, as an operator would drain them: whole upstreams and colos if possible, otherwise single uplinks.
func (w World) Targets(uplinks []Uplink) []string {
	left := slices.Clone(uplinks)
	var targets []string
	name := func(target string, some []Uplink) {
		missing := slices.ContainsFunc(some, func(u Uplink) bool { return !slices.Contains(uplinks, u) })
		if rest := slices.DeleteFunc(slices.Clone(left), func(u Uplink) bool { return slices.Contains(some, u) }); !missing && len(rest) < len(left) {
			targets, left = append(targets, target), rest
		}
	}
	for _, upstream := range w.Upstreams {
		if through := w.Through(upstream); len(through) > 1 { // a single uplink is named by its colo
			name("upstream:"+upstream, through)
		}
	}
	for _, colo := range w.Names() {
		name("colo:"+colo, w.Of(colo))
	}
	for _, u := range uplinks {
		name("uplink:"+u.String(), []Uplink{u})
	}
	return targets
}

// Addresses. Colo N, uplink U, upstream K and eyeball network E count from 1.
//
//	10.N.U.0/24            uplink: .1 web, .53 name server, .254 the upstream's router
//	172.16.(16I+K).0/30    peering of upstreams I < K: .1 and .2
//	172.17.(16E+K).0/30    eyeball network and upstream: .1 the upstream, .2 the eyeball network
//	192.0.2.8K/29          witness of an upstream: .8K+1 the router, .8K+2 the witness
//	203.0.113.0/24, ...    eyeball network: .10 client, .11 queries name servers, .53 resolver, .54 resolver without ECS, .100 and up: floods
//	                       in the first one also: .20 to .23 name servers of providers, .100 to .133 their web servers
//	198.18.N.0/24          clients near colo N; appear only as client subnets (ECS)

// colosPrefix contains the prefixes of all uplinks.
var colosPrefix = netip.MustParsePrefix("10.0.0.0/8")

// Web returns the address of the web server on an uplink.
func (w World) Web(u Uplink) netip.Addr { return w.on(u, 1) }

// Server returns the address of the name server on an uplink.
func (w World) Server(u Uplink) netip.Addr { return w.on(u, 53) }

// Gateway returns the address of the upstream's router on an uplink.
func (w World) Gateway(u Uplink) netip.Addr { return w.on(u, 254) }

// Prefix returns the network of an uplink.
func (w World) Prefix(u Uplink) netip.Prefix { return netip.PrefixFrom(w.on(u, 0), 24) }

// ColoPrefix returns the network that contains all uplinks of a colo.
func (w World) ColoPrefix(colo string) netip.Prefix {
	return netip.PrefixFrom(w.Web(w.Host(colo)), 16).Masked()
}

func (w World) on(u Uplink, host byte) netip.Addr {
	n := w.number(u.Colo)
	return netip.AddrFrom4([4]byte{10, byte(n), byte(slices.Index(w.Colos[n-1].Upstreams, u.Upstream) + 1), host})
}

// Peering returns the addresses of the link between two upstreams.
func (w World) Peering(one, other string) (netip.Addr, netip.Addr) {
	i, k := w.upstream(one), w.upstream(other)
	if i > k {
		there, here := w.Peering(other, one)
		return here, there
	}
	return netip.AddrFrom4([4]byte{172, 16, byte(16*i + k), 1}), netip.AddrFrom4([4]byte{172, 16, byte(16*i + k), 2})
}

// Access returns the addresses of the link between an eyeball network and an upstream.
func (w World) Access(eye, upstream string) (theirs, ours netip.Addr) {
	e := slices.IndexFunc(w.Eyeballs, func(e Eyeball) bool { return e.Name == eye }) + 1
	third := byte(16*e + w.upstream(upstream))
	return netip.AddrFrom4([4]byte{172, 17, third, 1}), netip.AddrFrom4([4]byte{172, 17, third, 2})
}

// Witness returns the addresses of an upstream's witness and of its router.
func (w World) Witness(upstream string) (witness, router netip.Addr) {
	base := byte(8 * w.upstream(upstream))
	return netip.AddrFrom4([4]byte{192, 0, 2, base + 2}), netip.AddrFrom4([4]byte{192, 0, 2, base + 1})
}

// WitnessPrefix returns the network of an upstream's witness.
func (w World) WitnessPrefix(upstream string) netip.Prefix {
	witness, _ := w.Witness(upstream)
	return netip.PrefixFrom(witness, 29).Masked()
}

// ClientPrefix returns the client subnet that the nets file locates at a colo.
func (w World) ClientPrefix(colo string) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 18, byte(w.number(colo)), 0}), 24)
}

// Host returns an address of the eyeball network.
func (e Eyeball) Host(last byte) netip.Addr {
	a := e.Prefix.Addr().As4()
	a[3] = last
	return netip.AddrFrom4(a)
}

// Hosts of an eyeball network.
const (
	ClientHost   = 10
	QuerierHost  = 11
	ResolverHost = 53  // sends client subnets to name servers
	PlainHost    = 54  // sends no client subnets
	FloodHost    = 100 // this one and those after it flood the name servers
)

// NodeName returns the name of the node in a colo.
func (w World) NodeName(colo string) string { return fmt.Sprintf("ns%d-%s", w.number(colo), colo) }

func (w World) nodeNames(colos []string) []string {
	return util.Map(colos, w.NodeName)
}

func (w World) upstream(name string) int {
	i := slices.Index(w.Upstreams, name)
	if i < 0 {
		panic(fmt.Sprintf("the world has no upstream %q", name)) // a mistake in a scenario
	}
	return i + 1
}

// In a world with IPv6, every IPv4 address has a twin: 2001:db8::/96 with the same last four octets. So both families share one address
// plan.
var twins = netip.MustParsePrefix("2001:db8::/96")

// V6 returns the twin of an IPv4 address.
func V6(addr netip.Addr) netip.Addr {
	a, four := twins.Addr().As16(), addr.As4()
	copy(a[12:], four[:])
	return netip.AddrFrom16(a)
}

// V4 returns the IPv4 address of an IPv6 twin, or the zero address if there is none.
func V4(twin netip.Addr) netip.Addr {
	if !twins.Contains(twin) {
		return netip.Addr{}
	}
	a := twin.As16()
	return netip.AddrFrom4([4]byte(a[12:]))
}

var addressInText = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+(/\d+)?`)

// V6Text replaces all IPv4 addresses and prefixes in a text by their twins.
func V6Text(text string) string {
	return addressInText.ReplaceAllStringFunc(text, func(word string) string {
		addr, length, isPrefix := strings.Cut(word, "/")
		twin := V6(netip.MustParseAddr(addr)).String()
		if bits, err := strconv.Atoi(length); isPrefix && err == nil {
			twin += "/" + strconv.Itoa(96+bits)
		}
		return twin
	})
}
