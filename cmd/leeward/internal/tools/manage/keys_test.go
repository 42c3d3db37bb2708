package manage

import (
	"os"
	"testing"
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
		j := replacing(row.state)
		j.status.Members[0].Version = row.version
		j.keys.obstacle = row.obstacle

		if got := j.dismissesNode(); got != row.want {
			t.Errorf("%s: got %t, want %t", row.name, got, row.want)
		}
	}
}
