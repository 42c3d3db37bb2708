package follow

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"leeward/cluster"
	"leeward/zones/tsig"
)

// A released node knows only its own names of keys, and must get no zone that needs a later release.
func TestKeysOfReleasesStay(t *testing.T) {
	node, err := cluster.New(cluster.Options{Name: "ns2"})
	if err != nil {
		t.Fatal(err)
	}
	f := New(Options{Node: "ns2", Cluster: node})
	all, earlier := f.Keys()

	for version, want := range map[string]struct {
		label string
		gets  int
	}{
		"0.1.0": {"follow", 0}, "0.2.0": {"follow", 0}, "0.3.0": {"follow3", 3},
		"0.4.0": {"follow4", 4}, "0.5.0": {"follow4", 4}, "0.6.0": {"follow6", 6},
	} {
		name := f.primariesOf(cluster.Member{Version: version, DNS: make([]netip.AddrPort, 1)})[0].Key.Name
		at := slices.IndexFunc(all, func(k *tsig.Key) bool { return k.Name == name })
		if at < 0 || !strings.HasSuffix(name.String(), "."+want.label+".leeward.invalid.") {
			t.Fatalf("%s: the key %s is unknown to one of the nodes", version, name)
		}

		gets, isLimited := earlier[all[at]]
		if !isLimited {
			gets = generationOf(1000)
		}
		if gets != want.gets {
			t.Errorf("%s gets the zones of release %d, want %d", version, gets, want.gets)
		}
	}
}
