package geo

import (
	"cmp"
	"net/netip"
	"slices"
	"sort"

	"leeward/internal/util"
)

// prefixList is the sorted list of a file's prefixes in one family. A prefix comes before the prefixes that it
// contains. The list consists of flat arrays without pointers, with 17 bytes for an IPv4 prefix and 25 for IPv6.
type prefixList struct {
	hi, lo []uint64 // address bits; lo is nil for IPv4
	length []uint8
	line   []uint32 // first line about the prefix
	value  []uint32 // meaning depends on the file
}

// prefixLists contains the prefixes of both families.
type prefixLists struct{ v4, v6 prefixList }

// forAddr returns the list for the family of an address.
func (l *prefixLists) forAddr(addr netip.Addr) *prefixList {
	if addr.Is4() {
		return &l.v4
	}
	return &l.v6
}

func (l *prefixList) bits(i uint32) bits {
	b := bits{hi: l.hi[i]}
	if l.lo != nil {
		b.lo = l.lo[i]
	}
	return b
}

// span says which entries of a prefix list overlap one given prefix.
type span struct {
	from, to uint32 // positions of the listed prefixes that are within this prefix
	covering uint32 // 1 + position of the longest listed prefix that contains this prefix; 0: none
}

// wholeSpan returns the span of the whole address space.
func (l *prefixList) wholeSpan() span { return span{to: uint32(len(l.hi))} }

func (s span) empty() bool { return s.from == s.to }

// enter updates a span when a walk reaches its prefix, whose length is depth. If the list contains exactly this prefix,
// it becomes the covering prefix.
func (l *prefixList) enter(s span, depth int) span {
	if !s.empty() && int(l.length[s.from]) == depth {
		s.from++
		s.covering = s.from
	}
	return s
}

// valueOf returns the value that applies to a whole span. If there is none, it is 0, and ok is false.
func (l *prefixList) valueOf(s span) (value uint32, ok bool) {
	if s.covering == 0 {
		return 0, false
	}
	return l.value[s.covering-1], true
}

// split returns the spans of both halves of a prefix. Call enter for the prefix first.
func (l *prefixList) split(s span, depth int) [2]span {
	if s.empty() {
		return [2]span{s, s}
	}

	inUpperHalf := func(i int) bool { return l.bits(s.from+uint32(i)).bitAt(depth) == 1 }
	middle := s.from + uint32(sort.Search(int(s.to-s.from), inUpperHalf))
	return [2]span{{s.from, middle, s.covering}, {middle, s.to, s.covering}}
}

// longestMatch returns the position of the longest prefix that contains an address.
func (l *prefixList) longestMatch(addr netip.Addr) (i uint32, ok bool) {
	a, s := bitsOf(addr), l.wholeSpan()
	for depth := 0; ; depth++ {
		if s = l.enter(s, depth); s.empty() {
			return s.covering - 1, s.covering > 0
		}
		s = l.split(s, depth)[a.bitAt(depth)]
	}
}

// prefixLine is a line about a prefix, as read from a file.
type prefixLine struct {
	addr   bits
	line   uint32
	value  uint32
	length uint8
	is4    bool
}

func newPrefixLine(p netip.Prefix, line, value uint32) prefixLine {
	return prefixLine{
		addr:   bitsOf(p.Addr()),
		line:   line,
		value:  value,
		length: uint8(p.Bits()),
		is4:    p.Addr().Is4(),
	}
}

func (d *prefixLine) prefix() netip.Prefix {
	if d.is4 {
		return d.addr.prefix(int(d.length), 32)
	}
	return d.addr.prefix(int(d.length), 128)
}

// samePrefix reports whether two lines have the same prefix.
func (d *prefixLine) samePrefix(other *prefixLine) bool {
	return d.is4 == other.is4 && d.addr == other.addr && d.length == other.length
}

// sortLines sorts lines as in a prefixList, IPv4 first. Lines that have the same prefix are sorted by the given
// function.
func sortLines(lines []prefixLine, also func(a, b prefixLine) int) {
	slices.SortFunc(lines, func(a, b prefixLine) int {
		if a.is4 != b.is4 {
			if a.is4 {
				return -1
			}
			return 1
		}

		if !a.samePrefix(&b) {
			byAddress := cmp.Or(cmp.Compare(a.addr.hi, b.addr.hi), cmp.Compare(a.addr.lo, b.addr.lo))
			return cmp.Or(byAddress, cmp.Compare(a.length, b.length))
		}
		return cmp.Or(also(a, b), cmp.Compare(a.line, b.line))
	})
}

// findDuplicate finds the first line that repeats an earlier one. The lines must be sorted.
func findDuplicate(lines []prefixLine, same func(a, b *prefixLine) bool) (before, again prefixLine, found bool) {
	for i := 1; i < len(lines); i++ {
		a, b := &lines[i-1], &lines[i]
		if same(a, b) && (!found || b.line < again.line) {
			before, again, found = *a, *b, true
		}
	}
	return before, again, found
}

// newPrefixLists builds the lists from sorted lines with distinct prefixes.
func newPrefixLists(lines []prefixLine) prefixLists {
	is4 := sort.Search(len(lines), func(i int) bool { return !lines[i].is4 })
	return prefixLists{v4: newPrefixList(lines[:is4]), v6: newPrefixList(lines[is4:])}
}

// newPrefixList builds the list from the lines of one family.
func newPrefixList(lines []prefixLine) prefixList {
	l := prefixList{
		hi:     util.Map(lines, func(d prefixLine) uint64 { return d.addr.hi }),
		length: util.Map(lines, func(d prefixLine) uint8 { return d.length }),
		line:   util.Map(lines, func(d prefixLine) uint32 { return d.line }),
		value:  util.Map(lines, func(d prefixLine) uint32 { return d.value }),
	}
	if len(lines) > 0 && !lines[0].is4 {
		l.lo = util.Map(lines, func(d prefixLine) uint64 { return d.addr.lo })
	}
	return l
}
