package update

import (
	"encoding/binary"
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/internal/blocks"
)

// rrset is a dynamic RRset. It is immutable.
type rrset struct {
	typ  uint16
	tag  uint8 // length of the name of its source
	ttl  uint32
	data string // that name, and all records: each rdata follows its length in two octets
}

// all returns the rdata of all records.
func (s rrset) all() iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := s.data[s.tag:]; len(rest) > 0; {
			end := 2 + (int(rest[0])<<8 | int(rest[1]))
			if !yield(rest[2:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// count returns the number of records.
func (s rrset) count() (count int) {
	for range s.all() {
		count++
	}
	return count
}

// appendRecords appends the records of the RRset, with this owner.
func (s rrset) appendRecords(to []zones.Record, owner zones.Name) []zones.Record {
	for rdata := range s.all() {
		to = append(to, zones.Record{Owner: owner, Type: s.typ, TTL: s.ttl, RData: rdata})
	}
	return to
}

// has reports whether the RRset has a record.
func (s rrset) has(rdata string) bool {
	for have := range s.all() {
		if same(s.typ, have, rdata) {
			return true
		}
	}
	return false
}

// with returns the RRset with one more record. All records get its TTL, because an RRset has only one (RFC 2181 5.2).
// BIND does the same. Knot keeps the old TTL if the record exists already.
func (s rrset) with(rdata string, ttl uint32) rrset {
	if !s.has(rdata) {
		s = s.filter(func(have string) bool { return !replaces(s.typ, rdata, have) })
		s.data = string(binary.BigEndian.AppendUint16([]byte(s.data), uint16(len(rdata)))) + rdata
	}
	s.ttl = ttl
	return s
}

// without returns the RRset without a record.
func (s rrset) without(rdata string) rrset {
	return s.filter(func(have string) bool { return !same(s.typ, have, rdata) })
}

func (s rrset) filter(keep func(rdata string) bool) rrset {
	var kept strings.Builder
	kept.WriteString(s.source())
	rest := s.data[s.tag:]
	for rdata := range s.all() {
		if keep(rdata) {
			kept.WriteString(rest[:2+len(rdata)])
		}
		rest = rest[2+len(rdata):]
	}

	s.data = kept.String()
	return s
}

// replaces reports whether a new record replaces another one of its RRset.
//
//	type                   replaces
//	CNAME, DNAME, ALIAS    any, because a name can have only one (RFC 2136 3.4.2.2, RFC 6672 5.2)
//	WKS                    those with the same address and protocol (RFC 2136 1.1.5)
//	any other              none
func replaces(typ uint16, rdata, have string) bool {
	const key = 4 + 1 // octets of the address and the protocol
	switch typ {
	case dns.TypeCNAME, dns.TypeDNAME, zones.TypeALIAS:
		return true
	case typeWKS:
		return len(rdata) >= key && len(have) >= key && rdata[:key] == have[:key]
	}
	return false
}

const typeWKS = 11 // RFC 1035 3.4.2

// same reports whether two records of a type are equal, ignoring the case of names in their data.
func same(typ uint16, a, b string) bool {
	return a == b || len(a) == len(b) && strings.EqualFold(a, b) && zones.Canonical(typ, a) == zones.Canonical(typ, b)
}

// node has the dynamic RRsets of a name, sorted by type. It is immutable.
type node struct {
	name zones.Name // in lower case
	sets []rrset
}

func (n *node) Compare(other *node) int { return compare(n.name, other.name) }

func (n *node) Empty() bool { return len(n.sets) == 0 }

// names is an immutable list of nodes, sorted by name. See package blocks.
type names [][]*node

// compare compares two names from their ends, so that each name is followed by all names below it.
func compare(a, b zones.Name) int {
	i, j := len(a)-1, len(b)-1
	for i >= 7 && j >= 7 && a[i-7:][:8] == b[j-7:][:8] { // names share at least their origin
		i, j = i-8, j-8
	}
	for ; i >= 0 && j >= 0; i, j = i-1, j-1 {
		if a[i] != b[j] {
			return int(a[i]) - int(b[j])
		}
	}
	return i - j
}

// block returns the index of the block that a name belongs to.
func (n names) block(name zones.Name) int {
	return max(0, sort.Search(len(n), func(i int) bool { return compare(n[i][0].name, name) > 0 })-1)
}

// at returns the index of a name in a block, and whether the name is there.
func at(block []*node, name zones.Name) (int, bool) {
	return slices.BinarySearchFunc(block, name, func(n *node, name zones.Name) int { return compare(n.name, name) })
}

// get returns the RRsets of a name.
func (n names) get(name zones.Name) []rrset {
	if len(n) == 0 {
		return nil
	}
	block := n[n.block(name)]
	if i, there := at(block, name); there {
		return block[i].sets
	}
	return nil
}

// with returns the list with these nodes, which are sorted and replace earlier ones. Nodes without RRsets are removed.
func (n names) with(edits []*node) names { return blocks.With(n, edits) }

// all returns all nodes.
func (n names) all() iter.Seq[*node] { return blocks.All(n) }

// list returns the names of all nodes.
func (n names) list() (list []zones.Name) {
	for one := range n.all() {
		list = append(list, one.name)
	}
	return list
}

// differences returns the names whose nodes differ between two lists, with their RRsets in both. It skips blocks that
// the lists share.
func differences(before, after names) iter.Seq2[*node, *node] {
	return func(yield func(was, is *node) bool) {
		for was, is := range blocks.Pairs(before, after) {
			if was == nil {
				was = &node{name: is.name}
			} else if is == nil {
				is = &node{name: was.name}
			}
			if was != is && !slices.Equal(was.sets, is.sets) && !yield(was, is) {
				return
			}
		}
	}
}
