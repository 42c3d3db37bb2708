package control

import (
	"fmt"
	"testing"
)

// However many customers are greedy, the operator can record failovers, and a modest customer can after fifty of them.
func TestShareOfFailovers(t *testing.T) {
	counts, total := map[string]int{}, 0
	for i := range 1000 {
		for owner := fmt.Sprint("token ", i); mayRecord(owner, counts, total) == nil; total++ {
			counts[owner]++
		}
		if err := mayRecord("token modest", counts, total); err != nil && i < 50 {
			t.Errorf("after %d greedy customers: %v", i+1, err)
		}
	}
	if err := mayRecord("", counts, total); err != nil || counts["token 0"] != 300 {
		t.Errorf("the first customer has %d, and the operator gets %v", counts["token 0"], err)
	}
}
