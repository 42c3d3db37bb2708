package zones

import "strings"

// arena allocates the parts of a zone in large chunks, because allocating millions of small objects takes longer than
// parsing. Chunks also save a quarter of the memory, because freed objects leave no gaps.
//
// Zones that are parsed one after another share chunks. A chunk stays in memory while anything in it is used, so the
// old version of an edited zone keeps its memory while other zones use the same chunk.
type arena struct {
	// Each of these lists is the unused rest of its current chunk.
	sets     []RRset
	copies   []RRset
	builders []rrsetBuilder
	nodes    []Node
	zones    []Zone
	contents []content
	lists    []*RRset
	links    []links
	named    []namedNode
	inputs   []input

	buffer []byte // for reading a file again, to see whether it changed; the next file uses it too
	packed []byte // the current chunk of records
	names  strings.Builder
	last   *rrsetBuilder // the RRset at the end of packed, to which records can still be added
	made   int           // number of RRsets so far, which determines the size of chunks
}

// chunk returns the number of objects for the next chunk. perRRset is the number that a typical RRset needs. Chunks
// grow with the number of RRsets, up to a limit, so that small zones waste little memory.
func (a *arena) chunk(perRRset int) int { return perRRset * min(max(a.made, 4), 512) }

// rrsetBuilder returns a new rrsetBuilder with its RRset.
func (a *arena) rrsetBuilder() *rrsetBuilder {
	b := allocate(&a.builders, a.chunk(1))
	b.set = allocate(&a.sets, a.chunk(1))
	a.made++
	return b
}

// name returns a copy of a name.
func (a *arena) name(name []byte) Name {
	if a.names.Cap()-a.names.Len() < len(name) {
		a.names = strings.Builder{}
		a.names.Grow(max(len(name), a.chunk(16)))
	}

	a.names.Write(name) // never fails
	all := a.names.String()
	return Name(all[len(all)-len(name):])
}

// append appends a record to an RRset.
func (a *arena) append(b *rrsetBuilder, rdata []byte) {
	size := 2 + len(rdata)
	switch {
	case b.set.count == 0:
		if cap(a.packed)-len(a.packed) < size {
			a.packed = make([]byte, 0, max(size, a.chunk(24)))
		}
		at := len(a.packed)
		a.packed = appendRecord(a.packed, rdata)
		b.packed, a.last = a.packed[at:len(a.packed):len(a.packed)], b
	case a.last == b && cap(a.packed)-len(a.packed) >= size:
		at := len(a.packed) - len(b.packed)
		a.packed = appendRecord(a.packed, rdata)
		b.packed = a.packed[at:len(a.packed):len(a.packed)]
	default: // the records cannot grow in place, so they move to memory of their own
		if a.last == b {
			a.last = nil
		}
		b.packed = appendRecord(b.packed, rdata)
	}

	b.set.extend(b.packed, len(rdata))
}

// allocate returns an object from a chunk. If the chunk is used up, it starts a new chunk with room for
// chunkSize objects.
func allocate[T any](free *[]T, chunkSize int) *T {
	if len(*free) == 0 {
		*free = make([]T, max(1, chunkSize))
	}
	first := &(*free)[0]
	*free = (*free)[1:]
	return first
}

// allocateList returns an empty list with this capacity, from a chunk.
func allocateList[T any](free *[]T, size, chunkSize int) []T {
	if len(*free) < size {
		*free = make([]T, max(size, chunkSize))
	}
	empty := (*free)[:0:size]
	*free = (*free)[size:]
	return empty
}

// node returns a new node.
func (a *arena) node() *Node { return allocate(&a.nodes, a.chunk(1)) }

// zone returns a new Zone. sets is how many RRsets the zone has. A large zone gets its own memory. Otherwise a small
// zone in the same chunk could keep the data of the large one in memory.
func (a *arena) zone(sets int) *Zone {
	if sets > maxList {
		return &Zone{}
	}
	return allocate(&a.zones, a.chunk(1)/8)
}

// content returns new content. sets is how many RRsets it has. Large content gets its own memory, for the same reason
// as a large zone.
func (a *arena) content(sets int) *content {
	if sets > maxList {
		return &content{}
	}
	return allocate(&a.contents, a.chunk(1)/8)
}

// linksOf returns the links of an RRset, so that the caller can change them. It allocates them if necessary. No other
// version of the zone may use the RRset.
func (a *arena) linksOf(s *RRset) *links {
	if s.links == nil {
		s.links = allocate(&a.links, a.chunk(1)/8)
	}
	return s.links
}

// rrsetList returns an empty list of RRsets.
func (a *arena) rrsetList(size int) []*RRset { return allocateList(&a.lists, size, a.chunk(1)) }

// nodeList returns an empty list of nodes, with enough capacity for most small zones.
func (a *arena) nodeList() []namedNode { return allocateList(&a.named, 4, a.chunk(1)) }

// inputList returns an empty list of files. Most zones have one file.
func (a *arena) inputList() []input { return allocateList(&a.inputs, 1, a.chunk(1)/8) }

// copy returns a copy of an RRset. The links of the copy can be changed.
func (a *arena) copy(s *RRset) *RRset { return s.copyTo(allocate(&a.copies, a.chunk(1)/4)) }
