package zones

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/miekg/dns"
)

// content contains the records of a zone version, before steering. It is immutable.
type content struct {
	origin    Name
	top       *layer   // all RRsets as in the file, without steering and without links to glue
	inOrder   []*RRset // the RRsets of all layers in the order of the file; nil: sets must merge the layers
	rrsets    int
	aliases   int // number of ALIAS records
	records   int
	size      int // octets of all records, without compression
	digest    Digest
	serial    uint32 // serial in the file
	signed    bool   // the SOA has a signature
	hasZONEMD bool   // the apex has a ZONEMD, which covers the whole zone
	anyAlias  bool   // see Assembly.TolerateAliases
}

// newContent returns the content with these RRsets, which must form a valid zone.
func newContent(mem *arena, origin Name, sets []*RRset) *content {
	data := mem.content(len(sets))
	*data = content{origin: origin, top: &layer{sets: sets}, rrsets: len(sets)}

	for _, s := range sets {
		data.records += s.Len()
		if s.Type == dns.TypeSOA {
			soa := s.record(0)
			data.serial = soa.Serial()
			data.signed = s.Signatures() != nil
		}

		if s.Type == TypeALIAS {
			data.aliases++
		}
		data.hasZONEMD = data.hasZONEMD || s.Type == dns.TypeZONEMD && s.Owner.Lower() == origin

		for rdata := range s.All() {
			data.size += len(s.Owner) + 10 + len(rdata)
			data.digest.add(s.Owner, s.Type, s.TTL, rdata)
		}
	}
	return data
}

// replace returns the content after an edit that replaces the RRsets in old by those in fresh.
func (c *content) replace(old, fresh *content) *content {
	next := &content{
		origin: c.origin, top: c.top.with(old.sets(), fresh.sets()), serial: fresh.serial,
		signed: fresh.signed, hasZONEMD: fresh.hasZONEMD, anyAlias: c.anyAlias,
		rrsets: c.rrsets - old.rrsets + fresh.rrsets, aliases: c.aliases - old.aliases + fresh.aliases,
		records: c.records - old.records + fresh.records, size: c.size - old.size + fresh.size,
	}

	for i := range next.digest {
		next.digest[i] = c.digest[i] - old.digest[i] + fresh.digest[i]
	}
	return next
}

// revised returns the content of an edited file, and the owners that the edit changed. sets are all RRsets of the file.
// revised hashes and indexes only those that differ from c. It modifies sets as reuseRRsets does.
func (c *content) revised(sets []*RRset) (_ *content, touched map[Name]bool) {
	d := reuseRRsets(c.origin, c.sets(), sets)
	next := c.replace(newContent(&arena{}, c.origin, d.old), newContent(&arena{}, c.origin, d.fresh))

	next.anyAlias = false // the strict rules apply to a file, even if they did not apply to the saved version
	if next.top.below == nil {
		next.top = &layer{sets: sets}
	} else {
		next.inOrder = sets
	}
	return next, d.touched
}

// soa returns the SOA RRset, with the serial of the file.
func (c *content) soa() *RRset { return c.apexSet(dns.TypeSOA) }

// apexSet returns an RRset of the apex, or nil. The RRsets of the apex are always in the top layer, because every
// change replaces the SOA.
func (c *content) apexSet(typ uint16) *RRset {
	at := slices.IndexFunc(c.top.sets, func(s *RRset) bool { return s.Type == typ && s.Owner.Lower() == c.origin })
	if at < 0 {
		return nil
	}
	return c.top.sets[at]
}

// layer is an immutable list of RRsets that replace some RRsets of the layers below it. A zone starts with one
// layer. Each change or edit adds a layer, so that the whole list need not be copied. Layers of similar size are
// merged, which keeps their number small.
type layer struct {
	sets     []*RRset
	replaced map[*RRset]bool // RRsets of the layers below that no longer count
	below    *layer
	index    atomic.Pointer[nameIndex] // nil until the first search
}

const (
	// smallLayer is the maximum size of a layer that is searched without an index, and copied for each change.
	smallLayer = 64

	// A layer must be more than layerRatio times as large as the layer above it. Otherwise the two are merged.
	layerRatio = 4
)

// with returns the layers after a change that replaces some RRsets by others.
func (l *layer) with(old, fresh []*RRset) *layer {
	top := &layer{sets: fresh, replaced: make(map[*RRset]bool, len(old)), below: l}
	for _, s := range old {
		top.replaced[s] = true
	}

	for top.below != nil && top.below.size() <= max(smallLayer, layerRatio*top.size()) {
		top = top.merged()
	}
	return top
}

func (l *layer) size() int { return len(l.sets) + len(l.replaced) }

// merged returns a layer that combines this layer and the one below it.
func (l *layer) merged() *layer {
	both := &layer{sets: make([]*RRset, 0, len(l.below.sets)+len(l.sets)), below: l.below.below}
	deeper := maps.Clone(l.replaced)
	for _, s := range l.below.sets {
		if deeper[s] {
			delete(deeper, s)
		} else {
			both.sets = append(both.sets, s)
		}
	}
	both.sets = append(both.sets, l.sets...)

	if both.below != nil {
		maps.Copy(deeper, l.below.replaced)
		both.replaced = deeper
	}
	return both
}

// sets returns all RRsets, in the order of the file. The RRsets of names that were changed later come last. The caller
// must not change the list.
func (c *content) sets() []*RRset {
	l := c.top
	if l == nil || c.inOrder != nil {
		return c.inOrder
	}

	for l.below != nil {
		l = l.merged()
	}
	return l.sets
}

// relation says what a name is to an RRset, for example its owner or its target.
type relation uint8

const (
	ownedBy  relation = iota // the name is its owner
	servedBy                 // the name is a target of its NS, MX, SRV, SVCB or HTTPS records
	aliasFor                 // the name is the target of its CNAME or ALIAS

	anyBelow relation = 4 // a flag for the values above: they apply to any name below the given one
)

// eachRelation visits the lower-case names to which an RRset relates. It visits a name outside the zone only if that
// name is the target of an alias. It does not report that the owner is below the apex, because this is true for
// nearly all RRsets.
func (s *RRset) eachRelation(origin Name, buffer []byte, visit func(relation, []byte)) {
	withAncestors := func(r relation, name []byte) {
		inside := within(name, origin)
		if inside || r == aliasFor {
			visit(r, name)
		}
		for inside && len(name) > len(origin) {
			if name = skipLabels(name, 1); r != ownedBy || len(name) > len(origin) {
				visit(r|anyBelow, name)
			}
		}
	}

	withAncestors(ownedBy, appendLower(buffer[:0], s.Owner))
	eachTarget(s, func(target []byte) { withAncestors(servedBy, target) })
	if s.isAlias() {
		withAncestors(aliasFor, toLower(s.RData(0)))
	}
}

// find returns the RRsets that have a relation to a lower-case name. It takes time in proportion to their number.
func (c *content) find(r relation, name Name) (found []*RRset) {
	if r == ownedBy|anyBelow && name == c.origin {
		return slices.DeleteFunc(slices.Clone(c.sets()), func(s *RRset) bool { return len(s.Owner) == len(name) })
	}

	buffer := make([]byte, 0, len(name)+32)
	for l := c.top; l != nil; l = l.below {
		for s := range l.candidates(c.origin, r, name) {
			related := false
			s.eachRelation(c.origin, buffer, func(is relation, to []byte) {
				related = related || is == r && Name(to) == name
			})
			if related && !c.top.replaces(s, l) {
				found = append(found, s)
			}
		}
	}
	return found
}

// replaces reports whether s, an RRset of a lower layer, is replaced by this layer or by a layer between the two.
func (l *layer) replaces(s *RRset, lower *layer) bool {
	for ; l != lower; l = l.below {
		if l.replaced[s] {
			return true
		}
	}
	return false
}

// candidates returns the RRsets of the layer that have a relation to a name, and a few others.
func (l *layer) candidates(origin Name, r relation, name Name) iter.Seq[*RRset] {
	return func(yield func(*RRset) bool) {
		if len(l.sets) <= smallLayer {
			slices.Values(l.sets)(yield)
			return
		}

		x := l.index.Load()
		if x == nil { // no lock is needed: concurrent calls build equivalent indexes
			x = newNameIndex(origin, l.sets)
			l.index.Store(x)
		}

		bucket, last := x.bucket(r, []byte(name)), -1
		for i := x.starts[bucket]; i < x.starts[bucket+1]; i++ {
			if at := int(x.positions[i]); x.relations[i] == r && at != last {
				if last = at; !yield(l.sets[at]) {
					return
				}
			}
		}
	}
}

// nameIndex is a hash table of the RRsets in a list, by their relations to names. It has no pointers, and needs about
// ten octets for an RRset.
type nameIndex struct {
	seed      maphash.Seed
	starts    []uint32   // where each bucket begins in positions, and where the last one ends
	positions []uint32   // indices in the list, rising within a bucket
	relations []relation // beside each position, so that a search need not read the RRsets of other relations
}

func newNameIndex(origin Name, sets []*RRset) *nameIndex {
	x := &nameIndex{seed: maphash.MakeSeed(), starts: make([]uint32, len(sets)+1)}
	type entry struct {
		bucket, position uint32
		relation         relation
	}
	entries, buffer := make([]entry, 0, len(sets)), make([]byte, 0, maxName)
	for i, s := range sets {
		s.eachRelation(origin, buffer, func(r relation, name []byte) {
			entries = append(entries, entry{x.bucket(r, name), uint32(i), r})
		})
	}

	// Find the end of each bucket, and fill the bucket from there.
	for _, e := range entries {
		x.starts[e.bucket]++
	}
	for i := range len(sets) {
		x.starts[i+1] += x.starts[i]
	}

	x.positions, x.relations = make([]uint32, len(entries)), make([]relation, len(entries))
	for _, e := range slices.Backward(entries) {
		x.starts[e.bucket]--
		x.positions[x.starts[e.bucket]], x.relations[x.starts[e.bucket]] = e.position, e.relation
	}
	return x
}

func (x *nameIndex) bucket(r relation, name []byte) uint32 {
	return uint32((maphash.Bytes(x.seed, name) + uint64(r)) % uint64(len(x.starts)-1))
}

// delegates reports whether a lower-case name is at or below a delegation.
func (c *content) delegates(name Name) bool {
	for ; len(name) > len(c.origin); name = name.parent() {
		if slices.ContainsFunc(c.find(ownedBy, name), func(s *RRset) bool { return s.Type == dns.TypeNS }) {
			return true
		}
	}
	return false
}

// coversSerial reports whether signatures or a digest cover the serial. Then no other serial can be served.
func (c *content) coversSerial() bool { return c.signed || c.hasZONEMD }
