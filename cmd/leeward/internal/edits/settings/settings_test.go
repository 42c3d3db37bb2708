package settings

import (
	"testing"

	"leeward/cmd/leeward/internal/config"
)

func TestListOfNodesNeedsRestart(t *testing.T) {
	with := func(nodes ...config.ListedNode) *config.Config {
		cfg := &config.Config{Cluster: &config.Cluster{Nodes: nodes}}
		cfg.Node.Name = "a"
		for _, n := range nodes {
			cfg.Cluster.Join = append(cfg.Cluster.Join, n.Name+":7946")
		}
		return cfg
	}

	a, b, c := config.ListedNode{Name: "a"}, config.ListedNode{Name: "b"}, config.ListedNode{Name: "c"}
	for _, row := range []struct {
		change string
		now    *config.Config
		want   bool
	}{
		{"one more node", with(c, a, b), false},
		{"another node", with(a, c), false},
		{"the colo of another", with(a, config.ListedNode{Name: "b", Colo: "ams"}), false},
		{"its own colo", with(config.ListedNode{Name: "a", Colo: "ams"}, b), true},
		{"no own entry", with(b, c), true},
		{"no other node", with(a), true},
	} {
		if got := NeedRestart(with(a, b), row.now); (got != nil) != row.want {
			t.Errorf("%s: got %v", row.change, got)
		}
	}
}
