package consensus

import (
	"testing"
	"time"
)

// TestPooled uses a stream again after the other node has restarted.
func TestPooled(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		w.startAll(abc...)
		w.leader()
		conn, err := w.nodes["a"].session.layer.Dial("b", 0)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		w.stop("b")
		w.start("b", abc...)
		w.leader()
		time.Sleep(2 * time.Second)
		conn.SetDeadline(time.Now().Add(time.Minute))
		if conn.(*pooled).ended() {
			t.Error("the stream has ended")
		}
	})
}
