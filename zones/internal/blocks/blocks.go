// Package blocks edits and compares immutable sorted lists. Such a list consists of blocks, none of them empty, so that
// a new version copies only the blocks that change, and differences are found without a search.
package blocks

import (
	"iter"
	"slices"
)

// Element is an element of a list.
type Element[E any] interface {
	Compare(E) int
	Empty() bool // as an edit, it removes the element that compares equal
}

// MaxSize is the maximum number of elements in a block. New blocks are half full, so that the next changes fit.
const MaxSize = 256

// With returns a list with these edits, which are sorted and replace equal elements.
func With[L ~[][]E, E Element[E]](list L, edits []E) L {
	next := make(L, 0, len(list)+1)
	for i := range max(1, len(list)) {
		var block []E
		if len(list) > 0 {
			block = list[i]
		}

		count := len(edits)
		if i+1 < len(list) {
			count, _ = slices.BinarySearchFunc(edits, list[i+1][0], E.Compare)
		}
		if count > 0 {
			block = merge(block, edits[:count])
			edits = edits[count:]
		}

		// Join the small blocks that deletions leave.
		if last := len(next) - 1; last >= 0 && len(next[last])+len(block) <= MaxSize/2 {
			next[last] = slices.Concat(next[last], block)
			continue
		}

		for len(block) > MaxSize {
			next = append(next, block[:MaxSize/2:MaxSize/2])
			block = block[MaxSize/2:]
		}
		if len(block) > 0 {
			next = append(next, block)
		}
	}
	return next
}

// merge returns a block with some elements replaced, added and removed.
func merge[E Element[E]](block, edits []E) []E {
	merged := make([]E, 0, len(block)+len(edits))
	for _, e := range edits {
		i, there := slices.BinarySearchFunc(block, e, E.Compare)
		merged = append(merged, block[:i]...)
		if there {
			i++
		}

		block = block[i:]
		if !e.Empty() {
			merged = append(merged, e)
		}
	}
	return append(merged, block...)
}

// All returns the elements in order.
func All[E any](list [][]E) iter.Seq[E] {
	return func(yield func(E) bool) {
		for _, block := range list {
			for _, e := range block {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Pairs returns the elements of two lists side by side, in order. If a list lacks an element, it has the zero value
// there. Pairs skips the blocks that the lists share.
func Pairs[E Element[E]](before, after [][]E) iter.Seq2[E, E] {
	return func(yield func(was, is E) bool) {
		a, b := cursor[E]{rest: before}, cursor[E]{rest: after}
		for a.more() || b.more() {
			var was, is E
			switch {
			case a.sharesBlock(b):
				a.skipBlock()
				b.skipBlock()
				continue
			case !b.more() || a.more() && a.peek().Compare(b.peek()) < 0:
				was = a.next()
			case !a.more() || b.peek().Compare(a.peek()) < 0:
				is = b.next()
			default:
				was, is = a.next(), b.next()
			}

			if !yield(was, is) {
				return
			}
		}
	}
}

// cursor is a position in a list.
type cursor[E any] struct {
	rest [][]E // the first block is the current one
	at   int   // index in the current block
}

func (c *cursor[E]) more() bool { return len(c.rest) > 0 }

func (c *cursor[E]) peek() E { return c.rest[0][c.at] }

func (c *cursor[E]) next() E {
	e := c.peek()
	if c.at++; c.at == len(c.rest[0]) {
		c.skipBlock()
	}
	return e
}

func (c *cursor[E]) skipBlock() { c.rest, c.at = c.rest[1:], 0 }

// sharesBlock reports whether both positions are at the start of the same block.
func (c *cursor[E]) sharesBlock(other cursor[E]) bool {
	return c.more() && other.more() && c.at == 0 && other.at == 0 && len(c.rest[0]) == len(other.rest[0]) &&
		&c.rest[0][0] == &other.rest[0][0]
}
