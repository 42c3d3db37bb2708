package zones

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// chain is an immutable list of links, sorted by key. It is a circle: the last link comes before the first (RFC 5155
// section 3.1.7). It consists of blocks, none of them empty, so that a new version copies only the blocks that change.
type chain [][]denialLink

// linksPerBlock is the size of a new block. A block is split when it has grown to twice this size.
const linksPerBlock = 128

// chainOf returns the chain of sorted links.
func chainOf(links []denialLink) chain { return slices.Collect(slices.Chunk(links, linksPerBlock)) }

// all returns the links in order.
func (c chain) all() iter.Seq[denialLink] {
	return func(yield func(denialLink) bool) {
		for _, block := range c {
			for _, l := range block {
				if !yield(l) {
					return
				}
			}
		}
	}
}

// len returns the number of links.
func (c chain) len() (count int) {
	for _, block := range c {
		count += len(block)
	}
	return count
}

// chainPosition is the position of a link in a chain.
type chainPosition struct{ block, index int }

func (c chain) at(p chainPosition) *denialLink { return &c[p.block][p.index] }

// find returns the position of the link with this key, or else of the one before it. It does not allocate.
func (c chain) find(key []byte) chainPosition {
	block := sort.Search(len(c), func(i int) bool { return c[i][0].key > string(key) }) - 1
	if block < 0 {
		return c.previous(chainPosition{})
	}
	links := c[block]
	return chainPosition{block, sort.Search(len(links), func(i int) bool { return links[i].key > string(key) }) - 1}
}

func (c chain) previous(p chainPosition) chainPosition {
	if p.index > 0 {
		return chainPosition{p.block, p.index - 1}
	}
	block := (p.block + len(c) - 1) % len(c)
	return chainPosition{block, len(c[block]) - 1}
}

func (c chain) next(p chainPosition) chainPosition {
	if p.index+1 < len(c[p.block]) {
		return chainPosition{p.block, p.index + 1}
	}
	return chainPosition{(p.block + 1) % len(c), 0}
}

// with returns the chain with these links, which replace those with the same keys. A link without an RRset only
// removes. with sorts the edits.
func (c chain) with(edits []denialLink) chain {
	slices.SortFunc(edits, func(x, y denialLink) int { return strings.Compare(x.key, y.key) })
	edits = slices.CompactFunc(edits, func(x, y denialLink) bool { return x.key == y.key })

	next := make(chain, 0, len(c)+1)
	for i, block := range c {
		count := 0
		for count < len(edits) && (i+1 == len(c) || edits[count].key < c[i+1][0].key) {
			count++
		}
		if count > 0 {
			block, edits = mergeLinks(block, edits[:count]), edits[count:]
		}

		if len(block) >= 2*linksPerBlock {
			next = append(next, chainOf(block)...)
		} else if len(block) > 0 {
			next = append(next, block)
		}
	}
	return next
}

// mergeLinks returns a copy of a block with sorted edits.
func mergeLinks(block, edits []denialLink) []denialLink {
	merged := make([]denialLink, 0, len(block)+len(edits))
	for _, edit := range edits {
		at, known := slices.BinarySearchFunc(block, edit.key, func(l denialLink, key string) int {
			return strings.Compare(l.key, key)
		})
		merged = append(merged, block[:at]...)
		if edit.set != nil {
			merged = append(merged, edit)
		}
		if known {
			at++
		}
		block = block[at:]
	}
	return append(merged, block...)
}

// without returns the links that another version of the chain does not share. It skips the blocks that both share.
func (c chain) without(other chain) (links []denialLink) {
	rest := other
	for _, block := range c {
		for len(rest) > 1 && rest[1][0].key <= block[0].key {
			rest = rest[1:]
		}
		if &rest[0][0] == &block[0] && len(rest[0]) == len(block) {
			continue
		}

		at := other.find([]byte(block[0].key))
		for _, l := range block {
			if other.at(at).set != l.set { // mostly it is the next one
				at = other.find([]byte(l.key))
			}
			if other.at(at).set != l.set {
				links = append(links, l)
			}
			at = other.next(at)
		}
	}
	return links
}
