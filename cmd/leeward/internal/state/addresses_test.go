package state

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/config"
)

// Each step is a restart with other addresses for ns1, ns2 and so on.
func TestFormerAddresses(t *testing.T) {
	d := Directory(t.TempDir())
	for _, step := range []struct{ nodes, want string }{
		{"192.0.2.1 192.0.2.2", "[]"},
		{"192.0.2.3 192.0.2.2", "[{ns1 192.0.2.1}]"},
		{"192.0.2.3 192.0.2.2", "[{ns1 192.0.2.1}]"},
		{"192.0.2.3 192.0.2.1", "[{ns2 192.0.2.2}]"}, // another node has the address
		{"192.0.2.3", "[]"},
		{"192.0.2.3 192.0.2.4", "[]"}, // a new node with the name of a removed one
	} {
		c := &config.Cluster{}
		for i, word := range strings.Fields(step.nodes) {
			addrs := []netip.Addr{netip.MustParseAddr(word)}
			c.Nodes = append(c.Nodes, config.ListedNode{Name: fmt.Sprint("ns", i+1), Addresses: addrs})
		}

		var a Addresses
		if err := a.Open(d); err != nil {
			t.Fatal(err)
		}
		if former, err := a.Update(c); err != nil || fmt.Sprint(former) != step.want {
			t.Errorf("%s: got %v, %v, want %s", step.nodes, former, err, step.want)
		}
	}
}
