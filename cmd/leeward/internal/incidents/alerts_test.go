package incidents

import (
	"testing"
	"time"

	"leeward/cluster"
)

// Only keys that a sender notes after a delivery count as one.
func TestLastSent(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)
	first := cluster.Note{Key: "chat i0 open 1a2b", Issuer: "ns1", Until: at.Add(sentKept)}
	for key, node := range map[string]string{
		"chat i1 open 1a2b":     "ns2",
		"chat i1 ended":         "ns2",
		"chat i1 open unsure 0": "ns1",
		"chat included-i2-1 i1": "ns1",
		"pager i1 ended":        "ns1",
	} {
		later := cluster.Note{Key: key, Issuer: "ns2", Until: first.Until.Add(time.Minute)}
		got := lastSent([]cluster.Note{later, first}, "chat")
		if got.Node != node || got.At.Equal(at) != (node == "ns1") {
			t.Errorf("%s: got %+v, want %s", key, got, node)
		}
	}
}
