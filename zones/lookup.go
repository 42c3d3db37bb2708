package zones

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
)

// Set is a set of zones to serve. It is immutable, and its zero value is empty.
type Set struct {
	zones util.Table[Name, *Zone] // by origin
	depth int                     // no origin has more labels
}

// NewSet returns a set of these zones. If two have the same origin, the later one counts.
func NewSet(zones ...*Zone) *Set { return (&Set{}).With(zones...) }

// Find returns the zone that answers for a name, or nil. This is the zone with the longest origin at or above the name. For a DS query,
// the parent zone answers for the apex (RFC 4035 section 3.1.4.1), if it is served and delegates the name. The name must be in lower
// case and uncompressed wire form. Find does not allocate.
func (s *Set) Find(name []byte, qtype uint16) *Zone {
	z, rest := s.longest(name)
	if z == nil || qtype != dns.TypeDS || len(rest) != len(name) || len(name) == 1 {
		return z
	}
	parent, _ := s.longest(skipLabels(name, 1))
	if parent == nil {
		return z
	}
	if r := parent.Lookup(name, qtype); r.Node == nil || r.Wildcard {
		return z
	}
	return parent
}

// longest returns the zone with the longest origin at or above the name, and the part of the name that equals this origin.
func (s *Set) longest(name []byte) (*Zone, []byte) {
	name = skipLabels(name, countLabels(name)-s.depth)
	for {
		if z := s.zones.Find(name); z != nil {
			return z, name
		}
		if len(name) <= 1 {
			return nil, nil
		}
		name = skipLabels(name, 1)
	}
}

// Zone returns the zone with this origin, or nil.
func (s *Set) Zone(origin Name) *Zone { return s.zones.Get(origin.Lower()) }

// All returns the zones sorted by origin.
func (s *Set) All() []*Zone {
	return slices.SortedFunc(s.zones.Values(), func(a, b *Zone) int {
		return strings.Compare(string(a.origin), string(b.origin))
	})
}

// Len returns the number of zones.
func (s *Set) Len() int { return s.zones.Len() }

// Each returns the zones in no order.
func (s *Set) Each() iter.Seq[*Zone] { return s.zones.Values() }

// Services returns the services that nodes probe for check= in the policies of all zones. They have no order, and may contain
// duplicates.
func (s *Set) Services() (list []steering.Service) {
	for z := range s.Each() {
		list = append(list, z.Services()...)
	}
	return list
}

// With returns a set that also has these zones, which replace earlier versions.
func (s *Set) With(zones ...*Zone) *Set {
	changes := make(map[Name]*Zone, len(zones))
	for _, z := range zones {
		changes[z.origin] = z
	}
	return s.Replace(changes)
}

// Replace returns a set with other zones for some origins, which must be in lower case. nil removes a zone. Without
// changes, the result is the set itself.
func (s *Set) Replace(changes map[Name]*Zone) *Set {
	if len(changes) == 0 {
		return s
	}
	fresh := &Set{zones: s.zones.With(changes), depth: s.depth}
	for origin := range changes {
		fresh.depth = max(fresh.depth, origin.Labels())
	}
	return fresh
}

// Changed returns the origins of the zones that differ in an earlier set, or that only one of them has. If the sets share
// most zones because one was made from the other, Changed looks at few of these. The earlier set may be nil.
func (s *Set) Changed(before *Set) []Name {
	if s == before {
		return nil
	}
	return s.zones.Changed(cmp.Or(before, &Set{}).zones)
}

// Unready returns a zone without records, for a configured zone that has no data. Queries for it get SERVFAIL. why is the reason.
func Unready(origin Name, why string) *Zone {
	z := &Zone{content: &content{origin: origin.Lower()}, origin: origin.Lower(), apex: &Node{}, unready: why}
	if why == "" {
		z.unready = "unknown reason"
	}
	return z
}

// Unready returns why the zone cannot answer, or "" if it can.
func (z *Zone) Unready() string { return z.unready }

// Hidden reports whether the zone is hidden, like a catalog (RFC 9432 section 7). Then only clients that may transfer it get answers.
func (z *Zone) Hidden() bool { return z.hidden }

// WithHidden returns the same version of the zone, hidden or not.
func (z *Zone) WithHidden(hidden bool) *Zone {
	fresh := *z
	fresh.hidden = hidden
	return &fresh
}

// Kind is the kind of a lookup result.
type Kind uint8

// The kinds of results, in the terms of RFC 1034 section 4.3.2 and RFC 9499.
const (
	NXDomain Kind = iota // the name does not exist
	NoData               // the name exists, but has no RRset of this type
	Answer               // the RRset exists
	CNAME                // the name is an alias: return the CNAME, and continue with its target
	Alias                // the name has an ALIAS, and the query is for addresses: return the addresses of its target
	DNAME                // a name above has a DNAME: return it, make a CNAME from it, and continue there (RFC 6672)
	Referral             // the name is at or below a zone cut
)

// Result is the result of looking up a name and type in a zone.
type Result struct {
	Kind Kind
	Zone *Zone

	// Set is the RRset that was found. For Referral, this is the NS RRset of the zone cut. For NoData, NXDomain, and queries of type
	// ANY it is nil.
	Set *RRset

	// Node is the node of the name for Answer, NoData, CNAME and Alias, otherwise nil.
	Node *Node

	// Below is set for a Referral if a name below the zone cut exists and is the closest encloser of the queried name. Such names exist
	// because of glue.
	Below bool

	// Wildcard means that the node is a wildcard: the owner in the answer is the queried name.
	Wildcard bool
}

// Lookup looks up a name and type in the zone. The name must be in lower case and uncompressed wire form, and at or
// below the apex. For the type ANY (255), the result has the node but no RRset. Lookup takes no lock and does not
// allocate.
//
//	closest encloser            name itself                     result
//	at or below a zone cut      any                             Referral (DS at the cut itself: from its node)
//	at or below a DNAME         below the DNAME                 DNAME
//	any other                   exists                          from its node
//	any other                   is missing, has a sibling *     from the wildcard's node
//	any other                   is missing                      NXDomain
func (z *Zone) Lookup(name []byte, qtype uint16) Result {
	node, exact := z.closest(name)
	switch {
	case exact && node.occluder == nil, exact && node.isCut && qtype == dns.TypeDS:
		return node.result(z, qtype)
	case exact && node.occluder != nil:
		return node.occludedResult(z, node.occluder)
	case node.occluderBelow() != nil:
		return node.occludedResult(z, node.occluderBelow())
	case node.wildcard() != nil:
		r := node.wildcard().result(z, qtype)
		r.Wildcard = true
		return r
	default:
		return Result{Kind: NXDomain, Zone: z}
	}
}

// closest returns the node of the name, or of its closest encloser (RFC 4592 section 3.3.1).
func (z *Zone) closest(name []byte) (node *Node, exact bool) {
	exact = true
	if extra := countLabels(name) - int(z.depth); extra > 0 { // the name has more labels than any name of the zone
		name, exact = skipLabels(name, extra), false
	}
	for len(name) > len(z.origin) {
		if n := z.nodes.find(name); n != nil {
			return n, exact
		}
		name, exact = skipLabels(name, 1), false
	}
	return z.apex, exact
}

// countLabels returns the number of labels of a name in wire form, not counting the root.
func countLabels(name []byte) int {
	count := 0
	for len(name) > 0 && name[0] != 0 && int(name[0]) < len(name) {
		name = name[1+int(name[0]):]
		count++
	}
	return count
}

// skipLabels returns the name without its first labels.
func skipLabels(name []byte, count int) []byte {
	for ; count > 0 && len(name) > 1 && int(name[0])+1 < len(name); count-- {
		name = name[1+int(name[0]):]
	}
	return name
}

// result returns the result for a type at a node that is not occluded.
//
//	queried type     node                         result
//	ANY              has any RRset                Answer without Set
//	RRSIG, NSEC      is in a zone signed by Sign  Answer; for RRSIG without Set
//	ZONEMD           has a signedDigest           Answer, without Set until the digest is made
//	any              has it                       Answer
//	any other        has a CNAME                  CNAME
//	A or AAAA        has an ALIAS                 Alias; in a signed zone NoData, as its proofs say
//	any other        has other RRsets, or none    NoData
func (n *Node) result(z *Zone, qtype uint16) Result {
	r := Result{Kind: NoData, Zone: z, Node: n}
	if qtype == dns.TypeANY {
		if len(n.sets) > 0 {
			r.Kind = Answer
		}
		return r
	}
	if z.signer != nil && len(n.sets) > 0 {
		switch qtype {
		case dns.TypeRRSIG:
			r.Kind = Answer
			return r
		case dns.TypeNSEC:
			if z.denial.hashed != nil {
				return r
			}
			r.Kind, r.Set = Answer, z.covering([]byte(n.sets[0].Owner.Lower()))
			return r
		case dns.TypeZONEMD:
			if n.digest() != nil {
				r.Kind, r.Set = Answer, n.ZONEMD()
				return r
			}
		}
	}
	address := qtype == dns.TypeA || qtype == dns.TypeAAAA
	for _, s := range n.sets {
		switch {
		case s.Type == qtype:
			r.Kind, r.Set = Answer, s
			return r
		case s.Type == dns.TypeCNAME:
			r.Kind, r.Set = CNAME, s
		case s.Type == TypeALIAS && address && !z.content.signed && r.Kind != CNAME:
			r.Kind, r.Set = Alias, s
		}
	}
	return r
}

// occludedResult returns the Referral or DNAME for a name whose closest encloser is this node.
func (n *Node) occludedResult(z *Zone, rule *RRset) Result {
	if rule.Type == dns.TypeDNAME {
		return Result{Kind: DNAME, Zone: z, Set: rule}
	}
	return Result{Kind: Referral, Zone: z, Set: rule, Below: !n.isCut}
}

// MaxChain is the maximum number of CNAME, DNAME and ALIAS records that an answer follows, as in resolvers.
const MaxChain = 12
