package evidence

import "testing"

func TestDecisionsFollowTheirColos(t *testing.T) {
	for _, row := range []struct {
		before func(*world) *clients
		colos  []string
		want   string
	}{
		{(*world).cut, []string{"new", "lon", "fra", "ams"}, "AS1 ams script"},
		{(*world).cut, []string{"fra", "lon"}, ""},
		{(*world).overtake, []string{"lon", "new", "ams", "fra"}, "AS1 prefers fra lon ams"},
		{(*world).overtake, []string{"lon", "ams"}, "AS1 prefers lon ams"},
	} {
		w := newWorld(t, 0)
		row.before(w)
		memo := w.nodes[0].verdicts.Memo(w.network, w.now)

		w.network = newNetwork(t, row.colos...)
		w.start(0)
		n := w.nodes[0]
		n.table.Recall(memo, w.now)
		n.verdicts = Judge(Facts{Table: n.table, MaxShare: 1, Now: w.now})
		if got := w.summary(n); got != row.want {
			t.Errorf("with %v: got %q, want %q", row.colos, got, row.want)
		}
	}
}
