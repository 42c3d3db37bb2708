package release

import "testing"

// Other releases, and the rules of owners, have their own copies of these words.
func TestWordsStay(t *testing.T) {
	for got, want := range map[string]string{
		SlowMark:      "slow: ",
		SeenByOneNode: " (seen by one node)",
		OneNodeDoubt:  "; one node cannot tell whether the server or the way to it fails",
		Product:       "leeward",
		UplinkCheck:   "uplink check",
	} {
		if got != want {
			t.Errorf("%q must stay %q", got, want)
		}
	}
}
