package cluster

import (
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// Two nodes accept each other if each has the key that the other encrypts with.
func TestStreamKeys(t *testing.T) {
	node := func(key, next []byte, turned bool) *Node {
		n, err := New(Options{Name: "n", Listen: netip.MustParseAddrPort("127.0.0.1:0"), Keys: oneKey(key), Next: next})
		if err != nil {
			t.Fatal(err)
		}
		if turned {
			n.keys.useNext()
		}
		return n
	}
	old, prepared, turned, finished := node(testKey, nil, false), node(testKey, nextKey, false), node(testKey, nextKey, true), node(nextKey, nil, false)
	for _, row := range []struct {
		name string
		a, b *Node
		want bool
	}{
		{"the same key", old, old, true},
		{"one has the next key", old, prepared, true},
		{"one encrypts with it", prepared, turned, true},
		{"one has dropped the old key", turned, finished, true},
		{"one lacks the key in use", old, turned, false},
		{"no common key", old, finished, false},
	} {
		for _, ends := range [][]*Node{{row.a, row.b}, {row.b, row.a}} {
			near, far := net.Pipe()
			client, server := tls.Client(near, ends[0].tlsConfig()), tls.Server(far, ends[1].tlsConfig())
			go func() {
				server.Write([]byte("x"))
				far.Close()
			}()
			_, err := client.Read(make([]byte, 1))
			if (err == nil) != row.want || err != nil && !isOtherKey(err) {
				t.Errorf("%s: %v", row.name, err)
			}
			near.Close()
		}
	}
}

// Streams stay open during a rotation, and new ones can be opened between all nodes at any time.
func TestStreamsDuringRotation(t *testing.T) {
	inWorld(t, func(w *world) {
		nodes := w.cluster(3)
		for _, m := range nodes {
			go echo(m.Node)
		}
		old, err := nodes[0].Dial(w.Context(), "n2")
		if err != nil {
			w.Fatal(err)
		}
		defer old.Close()
		check := func(when string) {
			if err := exchange(old, 1000); err != nil {
				w.Errorf("%s: the old stream: %v", when, err)
			}
			for _, from := range nodes {
				for _, to := range nodes {
					if from == to {
						continue
					}
					conn, err := from.Dial(w.Context(), to.options.Name)
					if err != nil {
						w.Errorf("%s: %v", when, err)
						continue
					}
					conn.Close()
				}
			}
		}
		for _, keys := range [][2][]byte{{testKey, nextKey}, {nextKey, nil}} {
			for _, m := range nodes {
				if err := m.SetKeys(keys[0], keys[1]); err != nil {
					w.Fatal(err)
				}
				check("changed " + m.options.Name)
			}
			w.await("all encrypt with the next key", 5*time.Second, func() bool {
				if slices.ContainsFunc(nodes, func(m *member) bool { return m.Keys().InUse == FingerprintOf(nextKey) }) {
					check("turning")
				}
				return w.inUse(nextKey)()
			})
		}
		w.checkNoneRefused("finished")
	})
}
