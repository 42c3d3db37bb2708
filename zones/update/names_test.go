package update

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"leeward/zones"
	"leeward/zones/internal/blocks"
)

// TestNames compares an immutable list of names with a map, through random changes.
func TestNames(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	randomName := func() zones.Name {
		labels := ""
		for range 1 + random.IntN(3) {
			label := strconv.Itoa(random.IntN(12))
			labels += string(rune(len(label))) + label
		}
		return zones.Name(labels + "\x01z\x00")
	}
	var list names
	want := map[zones.Name][]rrset{}
	for round := range 400 {
		before, had := list, maps.Clone(want)
		edits := map[zones.Name]*node{}
		for range 1 + random.IntN([]int{3, 400}[random.IntN(2)]) {
			n := &node{name: randomName()}
			if random.IntN(1000) < 500+[]int{400, -400}[round/100%2] { // grows, then shrinks
				n.sets = []rrset{{typ: 1, ttl: uint32(random.IntN(2)), data: "\x00\x01x"}}
			}
			edits[n.name] = n
			if want[n.name] = n.sets; n.sets == nil {
				delete(want, n.name)
			}
		}
		list = list.with(slices.SortedFunc(maps.Values(edits), func(a, b *node) int { return compare(a.name, b.name) }))

		all := slices.Collect(list.all())
		if len(all) != len(want) || !slices.IsSortedFunc(all, func(a, b *node) int { return compare(a.name, b.name) }) {
			t.Fatalf("round %d: %d names, want %d; or not sorted", round, len(all), len(want))
		}
		for i, block := range list {
			if len(block) == 0 || len(block) > blocks.MaxSize || i > 0 && len(list[i-1])+len(block) <= blocks.MaxSize/2 {
				t.Fatalf("round %d: a block with %d names", round, len(block))
			}
		}
		for range 20 {
			if name := randomName(); !slices.Equal(list.get(name), want[name]) {
				t.Fatalf("round %d: %s: %v, want %v", round, name, list.get(name), want[name])
			}
		}
		for was, is := range differences(before, list) {
			if was.name != is.name || !slices.Equal(was.sets, had[was.name]) || !slices.Equal(is.sets, want[is.name]) {
				t.Fatalf("round %d: the difference is %v and %v, want %v and %v", round, was, is, had[was.name], want[is.name])
			}
			if had[was.name] = is.sets; is.sets == nil {
				delete(had, was.name)
			}
		}
		if !maps.EqualFunc(had, want, slices.Equal) {
			t.Fatalf("round %d: the differences do not lead from one list to the other", round)
		}
	}
}
