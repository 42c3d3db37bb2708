package cluster

import (
	"testing"
	"time"
)

// A copy of a cluster has run for longer than the real one when both get connected. No node ends, not even after an upgrade that failed.
// The nodes of the real cluster return when the copy is gone.
func TestCopyOfACluster(t *testing.T) {
	inWorld(t, func(w *world) {
		copied := []*member{w.start(5, func(o *Options) { o.Name = "n1" }), w.start(6, func(o *Options) { o.Name, o.Join = "n2", []string{at(5).String()} })}
		w.net.split(at(5), at(6))
		time.Sleep(2 * time.Minute)
		nodes := []*member{w.start(1), w.start(2), w.start(3)}
		knowAll := func() bool {
			return len(nodes[0].Alive()) == 3 && len(nodes[1].Alive()) == 3 && len(nodes[2].Alive()) == 3
		}
		w.await("the real cluster is complete", 20*time.Second, knowAll)
		w.net.heal()
		left := func(m *member) func() bool {
			return func() bool { return m.log.count("this node has left the cluster") > 0 }
		}
		w.await("n1 has left", time.Minute, left(nodes[0]))
		w.await("n2 has left", time.Minute, left(nodes[1]))
		time.Sleep(3 * time.Minute) // they try again
		if _, err := nodes[0].Suspend(w.Context()); err != nil {
			w.Error(err)
		}
		nodes[0].Resume()
		for _, m := range nodes {
			select {
			case <-m.done:
				w.Errorf("%s has ended: %v", m.options.Name, m.err)
			default:
			}
		}
		for _, m := range copied {
			m.kill()
		}
		w.await("the real cluster is complete again", 2*time.Minute, knowAll)
	})
}
