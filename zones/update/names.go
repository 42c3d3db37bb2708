package update

import (
	"iter"
	"slices"
	"sort"

	"leeward/zones"
)

// node has the dynamic RRsets of a name, sorted by type. It is immutable.
type node struct {
	name zones.Name // in lower case
	sets []rrset
}

// names is an immutable list of nodes, sorted by name. It consists of blocks, so that a new version copies only the
// blocks that change, and differences are found without a search.
type names [][]*node

// maxBlock is the maximum number of nodes in a block.
const maxBlock = 256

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
func (n names) with(edits []*node) names {
	next := make(names, 0, len(n)+1)
	for i := 0; i < max(1, len(n)); i++ {
		var block []*node
		if len(n) > 0 {
			block = n[i]
		}

		count := len(edits)
		if i+1 < len(n) {
			count, _ = at(edits, n[i+1][0].name)
		}
		if count > 0 {
			block = merge(block, edits[:count])
			edits = edits[count:]
		}

		// Join the small blocks that deletions leave.
		if last := len(next) - 1; last >= 0 && len(next[last])+len(block) <= maxBlock/2 {
			next[last] = slices.Concat(next[last], block)
			continue
		}

		for len(block) > maxBlock { // half full, so that the next changes fit
			next = append(next, block[:maxBlock/2:maxBlock/2])
			block = block[maxBlock/2:]
		}
		if len(block) > 0 {
			next = append(next, block)
		}
	}
	return next
}

// merge returns a block with some nodes replaced, added and removed.
func merge(block, edits []*node) []*node {
	merged := make([]*node, 0, len(block)+len(edits))
	for _, e := range edits {
		i, there := at(block, e.name)
		merged = append(merged, block[:i]...)
		if there {
			i++
		}

		block = block[i:]
		if len(e.sets) > 0 {
			merged = append(merged, e)
		}
	}
	return append(merged, block...)
}

// all returns all nodes.
func (n names) all() iter.Seq[*node] {
	return func(yield func(*node) bool) {
		for _, block := range n {
			for _, one := range block {
				if !yield(one) {
					return
				}
			}
		}
	}
}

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
		a, b := cursor{rest: before}, cursor{rest: after}
		for a.more() || b.more() {
			if a.sharesBlock(b) {
				a.skipBlock()
				b.skipBlock()
				continue
			}

			was, is := a.node(), b.node()
			switch {
			case is == nil || was != nil && compare(was.name, is.name) < 0:
				is = &node{name: was.name}
				a.next()
			case was == nil || compare(is.name, was.name) < 0:
				was = &node{name: is.name}
				b.next()
			default:
				a.next()
				b.next()
			}

			if was != is && !slices.Equal(was.sets, is.sets) && !yield(was, is) {
				return
			}
		}
	}
}

// cursor is a position in a list.
type cursor struct {
	rest names // the first block is the current one
	at   int   // index in the current block
}

func (c *cursor) more() bool { return len(c.rest) > 0 }

func (c *cursor) node() *node {
	if !c.more() {
		return nil
	}
	return c.rest[0][c.at]
}

func (c *cursor) next() {
	if c.at++; c.at == len(c.rest[0]) {
		c.skipBlock()
	}
}

func (c *cursor) skipBlock() { c.rest, c.at = c.rest[1:], 0 }

// sharesBlock reports whether both positions are at the start of the same block.
func (c *cursor) sharesBlock(other cursor) bool {
	return c.more() && other.more() && c.at == 0 && other.at == 0 && len(c.rest[0]) == len(other.rest[0]) &&
		&c.rest[0][0] == &other.rest[0][0]
}
