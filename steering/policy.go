package steering

import (
	"maps"
	"net/netip"
	"slices"
	"unique"
)

// Policy is a _steer record: how to choose among the colos of a name. It belongs to one network and is immutable.
//
//	policy     the colo that answers
//	nearest    the nearest to the client, by the chart of choose.go
//	failover   the first of order=, by the chart
//	weighted   a colo by a hash of the client's prefix, as often as its weight says; if it does not fit the row, the next colo
//	           by the same hash
//	spread     as for weighted, with equal weights
//	all        all colos that fit the row that applies
//	none       all colos, whatever the verdicts: the addresses are given as written in the zone
//
// The hash depends only on the client's prefix and the names of the colos. So all nodes agree, a colo that fails
// moves only its own clients, and a new weight moves as few clients as possible (weighted rendezvous hashing).
type Policy struct {
	Kind     PolicyKind
	TTL      TTL          // limits that replace those of the configuration; 0: not replaced
	Count    int          // number of addresses in an answer, from several colos if necessary; 0: all of one colo
	Spare    Spare        // an address behind another upstream, before anything fails
	Check    string       // name or URL of the check that probes the addresses; "": probe only their uplinks
	Min      int          // healthy addresses that a place needs in order to count; 0: one
	Manual   bool         // clients do not return by themselves after a failover
	Closed   bool         // if no colo fits row 1 or 2, give no address
	Fallback []netip.Addr // addresses to give if no colo fits row 1 or 2
	// FallbackName is the target of a CNAME to give if no colo fits row 1 or 2. It is in lower-case wire format, or
	// nil.
	FallbackName []byte
	Text         string // as written in the zone

	shared unique.Handle[string] // keeps one copy of Text for all equal policies
	uses   []bool                // by ColoIndex: whether the policy uses the colo; nil: all colos
	listed bool                  // uses comes from order=, weight= or colos=
	rank   []uint16              // failover: position of each colo in order=, by ColoIndex
	weight []float64             // weighted and spread: by ColoIndex
	salt   []uint64              // weighted and spread: hash of each colo's name

	pins          []pin // sorted
	pinTargets    []pinTarget
	pinnedOnly    []bool // by ColoIndex: colos that only pinned clients get; nil: none
	pinned        Traits // of clients, on which the pins depend
	pinsContinent bool

	colos        int                         // number of colos in the network
	whyByAddress string                      // see findWhyByAddress; "": the policy chooses only among colos
	escapes      bool                        // it has ;; for a semicolon
	byURL        *urlCheck                   // nil: check= is no URL
	named        []endpoint                  // those that stand for themselves; their ColoIndex comes after those of colos
	unchecked    []endpoint                  // those that the check leaves out
	weightOf     map[endpoint]float64        // among those of a place
	only         map[endpoint][]netip.Prefix // senders that may get an endpoint
	servers      [][2]netip.Addr             // the IPv4 and IPv6 addresses that + joins
	lists        [][]netip.Addr              // the addresses in order= and in weight=, as written; nil: it has neither

	hosts        []endpoint // hosts=, in the order of the list
	fallbackHost string     // FallbackName, as ParseHost returns it
}

// PolicyKind is the value of policy=.
type PolicyKind uint8

// The kinds of policies.
const (
	PolicyNearest PolicyKind = iota
	PolicyFailover
	PolicyWeighted
	PolicySpread
	PolicyAll
	PolicyNone
)

var policyNames = [...]string{PolicyNearest: "nearest", PolicyFailover: "failover", PolicyWeighted: "weighted",
	PolicySpread: "spread", PolicyAll: "all", PolicyNone: "none"}

func (k PolicyKind) String() string { return policyNames[k] }

// ByAddress reports whether the policy steers single addresses, also outside all colos.
func (p *Policy) ByAddress() bool { return p != nil && p.whyByAddress != "" }

// WhyByAddress returns why the policy steers single addresses, such as "it has min=", or "" if it does not.
func (p *Policy) WhyByAddress() string { return p.whyByAddress }

// IdleWeights returns the addresses and hosts whose weight has no effect, because order= gives each a rank of its own.
func (p *Policy) IdleWeights() (list []string) {
	for at, e := range p.named {
		if p.Kind == PolicyFailover && p.weightOf[e] >= 1 && p.Uses(ColoIndex(p.colos+at)) {
			list = append(list, e.String())
		}
	}
	return list
}

// IsNew reports whether releases before 0.3 cannot follow the policy: it steers by address, or has spare=.
func (p *Policy) IsNew() bool { return p != nil && (p.ByAddress() || p.Spare != SpareNone) }

// Release returns the first release that can follow the policy: 4 stands for 0.4, and 0 for all releases.
func (p *Policy) Release() int {
	switch {
	case !p.IsNew():
		return 0
	case p.servers != nil || p.escapes:
		return 4
	}
	return 3
}

// addressesOf returns the addresses that stand for themselves among some colos.
func (p *Policy) addressesOf(colos []ColoIndex) (list []netip.Addr) {
	for _, c := range colos {
		if at := int(c) - p.colos; at >= 0 && at < len(p.named) && p.named[at].host == "" {
			list = append(list, p.named[at].addr)
		}
	}
	return list
}

// Addresses returns the addresses that the policy names, except for its fallback, sorted.
func (p *Policy) Addresses() (list []netip.Addr) {
	all := slices.Concat(p.named, p.unchecked, p.hosts)
	for _, e := range slices.AppendSeq(slices.AppendSeq(all, maps.Keys(p.weightOf)), maps.Keys(p.only)) {
		if e.host == "" {
			list = append(list, e.addr)
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// Concerns reports whether a policy that steers by address also does so for an RRset below its own name. all has the
// IPv4 and IPv6 addresses of that RRset's owner. So a policy at the apex leaves the name servers and mail servers
// alone. The first row that fits applies:
//
//	the RRset                                                                  is steered
//	has an address of only=                                                    yes
//	belongs to a name without any address that order=, weight= or colos= uses  no
//	has one address, and the policy has neither fallback= nor empty=closed     no: there is no choice
//	any other                                                                  yes
func (p *Policy) Concerns(n *Network, addrs, all []netip.Addr) bool {
	used := func(addr netip.Addr) bool {
		u := n.UplinkOf(addr)
		return slices.Contains(p.named, endpointOf(addr)) || u != NoUplink && p.Uses(n.coloOf[u])
	}
	return slices.ContainsFunc(addrs, p.Hides) ||
		(!p.listed || slices.ContainsFunc(all, used)) && (len(addrs) > 1 || p.hasFallback())
}

// Hides reports whether only= keeps an address from some clients.
func (p *Policy) Hides(addr netip.Addr) bool { return p != nil && p.only[endpointOf(addr)] != nil }

// Uses reports whether the policy uses a colo.
func (p *Policy) Uses(c ColoIndex) bool { return p == nil || p.uses == nil || p.uses[c] }

// Named returns the colos to which the policy sends clients by name: those in order=, weight=, colos= and pins. A colo
// may be there several times.
func (p *Policy) Named() (colos []ColoIndex) {
	for c, used := range p.uses {
		if used && p.listed {
			colos = append(colos, ColoIndex(c))
		}
	}
	for _, target := range p.pinTargets {
		colos = append(colos, target.colos...)
	}
	return slices.DeleteFunc(colos, func(c ColoIndex) bool { return int(c) >= p.colos })
}

// hasFallback reports whether the policy replaces rows 3 and 4 of the chart.
func (p *Policy) hasFallback() bool {
	return p != nil && (p.Closed || len(p.Fallback) > 0 || p.FallbackName != nil)
}
