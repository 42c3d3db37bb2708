package manage

import (
	"net/netip"
	"os"
	"testing"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
)

// An old node that would stay in the cluster must be stopped before its successor joins.
func TestDismissesNode(t *testing.T) {
	for _, row := range []struct {
		name, state, version string
		obstacle             error
		want                 bool
	}{
		{name: "running", state: "alive", version: "0.7.0", want: true},
		{name: "dead", state: "dead", version: "0.7.0"},
		{name: "old release", state: "alive", version: "0.6.0"},
		{name: "read-only key", state: "alive", version: "0.7.0", obstacle: os.ErrPermission},
	} {
		cfg := &config.Config{Cluster: &config.Cluster{Key: make([]byte, 32)}}
		old := api.Member{Name: "ns2", State: row.state, Version: row.version}
		j := job{
			node:    &node{cfg: cfg, status: api.Status{Members: []api.Member{old}}},
			removed: &server{Name: old.Name, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.2")}},
			keys:    keyPlan{obstacle: row.obstacle},
		}

		if got := j.dismissesNode(); got != row.want {
			t.Errorf("%s: got %t, want %t", row.name, got, row.want)
		}
	}
}
