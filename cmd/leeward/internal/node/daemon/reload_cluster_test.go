package daemon

import (
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/api"
)

// Until its restart, a node has no gossip key to derive the keys of transfers from, so anybody could compute them.
func TestClusterAddedByReloadAllowsNoTransfers(t *testing.T) {
	p := newFixture(t)
	s, stop := p.start(t)
	defer func() { _ = stop() }()

	p.write(t, "gossip.key", strings.Repeat("Ab3d", 10)+"Ab0=\n")
	p.appendConfig(t, "cluster: {key_file: gossip.key}\n")
	result, err := s.Reload(api.ReloadRequest{ConfigToo: true})
	if err != nil || !strings.HasSuffix(result.Config, "restart: cluster") {
		t.Fatalf("reload: %+v, %v", result, err)
	}

	if rules := s.View().Access.Transfer; len(rules) > 0 {
		t.Errorf("transfers are allowed: %+v", rules)
	}
}
