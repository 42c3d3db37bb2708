//go:build linux

package scenario

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestPlanBlows(t *testing.T) {
	colos, voters := []string{"ams", "iad", "nrt", "sjc"}, []string{"ams", "iad", "nrt"}
	plan := func(seed uint64) []blow { return planBlows(rand.New(rand.NewPCG(seed, 1)), colos, voters, 100) }
	blows := plan(1)
	if !reflect.DeepEqual(blows, plan(1)) || reflect.DeepEqual(blows, plan(2)) {
		t.Error("the seed does not decide")
	}
	sizes, splits, single := map[int]int{}, 0, map[string]bool{}
	for i, b := range blows {
		sizes[len(b.victims)]++
		if b.split != nil {
			splits++
		}
		if len(b.victims) == 1 {
			single[b.victims[0]] = true
		}
		if b.wait > longestWait || b.down > longestDown || len(b.split) == len(colos) || len(b.victims) > 1 && i < 99 && slices.Contains(b.victims, "sjc") {
			t.Errorf("blow %d: %+v", i, b)
		}
	}
	if want := map[int]int{1: 79, 2: 10, 3: 10, 4: 1}; !reflect.DeepEqual(sizes, want) || splits != 40 || len(single) != 4 {
		t.Errorf("numbers of victims %v, %d blows during splits, single victims %v", sizes, splits, single)
	}
}
