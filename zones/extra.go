package zones

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Bars returns why the zone cannot answer with an additional record at a name, or nil if it can. The name is in lower
// case, at or below the origin.
//
//	the zone         the name                               result
//	is not ready     any                                    error, for the same reason
//	is hidden        any                                    error
//	is signed        any                                    error: without a signature the record is bogus (RFC 4035 section 5)
//	any other        is at or below a zone cut              error: other servers answer
//	any other        is below a DNAME, or has a CNAME       error: clients ask for another name
//	any other        any other                              nil
func (z *Zone) Bars(name Name) error {
	switch {
	case z.unready != "":
		return fmt.Errorf("zone %s is not ready: %s", z.origin.Bare(), z.unready)
	case z.hidden:
		return fmt.Errorf("zone %s is only for transfers to other servers", z.origin.Bare())
	case z.content.signed:
		return fmt.Errorf("zone %s is signed in its file: a record without a signature would be bogus; add it to the zone file, and sign it", z.origin.Bare())
	}
	r := z.Lookup([]byte(name), dns.TypeTXT)
	switch {
	case r.Kind == Referral:
		return fmt.Errorf("%s is delegated to %s: ask there", r.Set.Owner.Bare(), targets(r.Set))
	case r.Kind == DNAME:
		return fmt.Errorf("%s has a DNAME to %s: clients look up %s there", r.Set.Owner.Bare(), targets(r.Set), name.Bare())
	case r.Kind == CNAME && !r.Wildcard:
		return fmt.Errorf("%s has a CNAME to %s: clients look it up there", name.Bare(), targets(r.Set))
	}
	return nil
}

// targets returns the names in an NS, CNAME or DNAME RRset.
func targets(s *RRset) string {
	var names []string
	for rdata := range s.All() {
		names = append(names, Name(rdata).Bare())
	}
	return strings.Join(names, ", ")
}

// With returns the same version with additional records in its answers. Their types must not refer to other names, and Bars must permit
// their owners. Transfers, files, digests and counts do not have these records.
//
// A new name has only the additional records. It may create empty non-terminals above it. If a wildcard covered them before, it still
// answers for them and for other names below them. RFC 4592 would not apply the wildcard any more.
func (z *Zone) With(records []Record) *Zone {
	fresh := *z
	fresh.nodes, fresh.withoutAdded = z.nodes.clone(), z
	b := newEdit(&fresh)
	sets := map[Name]map[uint16][]Record{}
	for _, r := range records {
		owner := r.Owner.Lower()
		if sets[owner] == nil {
			sets[owner] = map[uint16][]Record{}
		}
		sets[owner][r.Type] = append(sets[owner][r.Type], r)
	}
	fresh.extraNames = make(map[Name]bool, len(sets))
	for owner, of := range sets {
		fresh.extraNames[owner] = true
		b.nodeOf(owner)
		n := b.ownNode(owner)
		for _, list := range of {
			n.addRecords(list)
		}
	}
	for name, n := range b.edit.newNodes {
		b.findOccluder(name, n)
	}
	for name, n := range maps.Clone(b.edit.newNodes) {
		r := z.Lookup([]byte(name), dns.TypeANY)
		switch {
		case !r.Wildcard || sets[name] != nil:
		case fresh.signer != nil: // signatures of a wildcard prove only answers for names that do not exist
			n.sets = withOwner(r.Node.sets, name)
			below := "\x01*" + name
			b.nodeOf(below)
			b.ownNode(below).sets = withOwner(r.Node.sets, below)
		default:
			n.sets, n.ownExtras().wildcard = r.Node.sets, r.Node
		}
	}
	if fresh.signer != nil {
		fresh.denial = z.denial.withNames(&fresh, func(yield func(Name) bool) {
			for name := range b.edit.newNodes {
				if sets[name] == nil && !yield(name) {
					return
				}
			}
			for name := range sets {
				if !yield(name) {
					return
				}
			}
		})
	}
	return &fresh
}

// withOwner returns copies of these RRsets with another owner.
func withOwner(sets []*RRset, owner Name) []*RRset {
	list := make([]*RRset, len(sets))
	for i, s := range sets {
		list[i] = s.copyTo(&RRset{})
		list[i].Owner = owner
	}
	return list
}

// WithoutAdded returns the zone as it was before With added records.
func (z *Zone) WithoutAdded() *Zone {
	for z.withoutAdded != nil {
		z = z.withoutAdded
	}
	return z
}

// Adds reports whether With added records at a lower-case name.
func (z *Zone) Adds(name Name) bool { return z.extraNames[name] }

// addRecords adds records of one type to a node that only this version uses. All get the lowest TTL (RFC 2181 section 5.2).
func (n *Node) addRecords(records []Record) {
	set := &RRset{Owner: records[0].Owner, Type: records[0].Type, TTL: records[0].TTL}
	var octets []byte
	if old := n.rrset(set.Type); old != nil {
		set.TTL = min(set.TTL, old.TTL)
		octets = slices.Clone(old.octets())
		set.records = old.records
	}
	for _, r := range records {
		set.TTL = min(set.TTL, r.TTL)
		if !slices.ContainsFunc(slices.Collect(set.All()), func(have []byte) bool { return bytes.Equal(have, []byte(r.RData)) }) {
			octets = appendRecord(octets, []byte(r.RData))
			set.records = pack(octets)
		}
	}
	n.sets = slices.DeleteFunc(slices.Clone(n.sets), func(s *RRset) bool { return s.Type == set.Type })
	at, _ := slices.BinarySearchFunc(n.sets, set, func(a, b *RRset) int { return int(a.Type) - int(b.Type) })
	n.sets = slices.Insert(n.sets, at, set)
}

// Contains reports whether a lower-case name is at or below the origin.
func (z *Zone) Contains(name Name) bool { return name.isWithin(z.origin) }

// SetAt returns the RRset of this type at a lower-case name, or nil. It also finds RRsets below a zone cut, and ignores
// wildcards.
func (z *Zone) SetAt(name Name, typ uint16) *RRset {
	if n := z.nodes.findName(name); n != nil {
		return n.rrset(typ)
	}
	return nil
}

// NodeAt returns the node of a lower-case name, or nil. Like SetAt, it finds every name with records, and the empty non-terminals.
func (z *Zone) NodeAt(name Name) *Node { return z.nodes.findName(name) }

// NamesBelow returns the names below a lower-case name, in no order. It omits those that With added.
func (z *Zone) NamesBelow(name Name) iter.Seq[Name] {
	return func(yield func(Name) bool) {
		if n := z.nodes.findName(name); n == nil || !n.HasBelow() {
			return
		}
		seen := map[Name]bool{name: true}
		for _, s := range z.content.find(ownedBy|anyBelow, name) {
			for below := s.Owner.Lower(); !seen[below]; below = below.parent() {
				if seen[below] = true; z.nodes.findName(below) != nil && !yield(below) {
					return
				}
			}
		}
	}
}

// InUse reports whether a lower-case name has any records.
func (z *Zone) InUse(name Name) bool {
	n := z.nodes.findName(name)
	return n != nil && len(n.sets) > 0
}

// Is reports whether the RRset has exactly these records, which may contain duplicates.
func (s *RRset) Is(rdata iter.Seq[string]) bool {
	want := map[string]bool{}
	for r := range rdata {
		want[canonical(s.Type, []byte(r))] = true
	}
	for have := range s.All() {
		if !want[canonical(s.Type, have)] {
			return false
		}
	}
	return len(want) == s.Len()
}
