package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// world is a network of nodes in memory. Its time passes only while all nodes wait.
type world struct {
	t       testing.TB
	dir     string
	log     io.Writer
	machine Machine              // of the next node; nil: values
	decide  func(request string) // called before an entry is appended; may be nil
	latency time.Duration        // that data needs from one node to another

	mu      sync.Mutex
	pace    time.Duration    // that new connections need for each octet
	nodes   map[string]*node // that run
	links   map[*link]bool
	cut     fault // connections that are closed
	stalled fault // connections that carry nothing
}

// node is a running node. It is the listener of its log.
type node struct {
	*Log
	world    *world
	name     string
	incoming chan net.Conn
	closed   chan struct{}
	once     sync.Once
	values   *values
	end      context.CancelFunc
	ended    chan struct{}
}

// run runs a test in a world.
func run(t *testing.T, f func(t *testing.T, w *world)) {
	t.Helper()
	if memory := "/dev/shm"; isDirectory(memory) {
		t.Setenv("TMPDIR", memory) // does not wait for a busy disk
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dir, 100*time.Millisecond)
		defer w.end()
		f(t, w)
	})
}

func newWorld(t testing.TB, dir string, latency time.Duration) *world {
	return &world{t: t, dir: dir, latency: latency, nodes: map[string]*node{}, links: map[*link]bool{}, log: t.Output()}
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// start starts a node with a list of voters.
func (w *world) start(name string, voters ...string) *node {
	w.t.Helper()
	n := &node{
		world: w, name: name, incoming: make(chan net.Conn), closed: make(chan struct{}), values: &values{}, ended: make(chan struct{}),
	}
	machine := w.machine
	if machine == nil {
		machine = n.values
	}
	var err error
	n.Log, err = New(Options{
		Self: name, Voters: voters, Directory: filepath.Join(w.dir, name), Machine: machine, Handle: n.handle,
		Dial: n.dial, Listener: n, Members: w.living,
		Logger: slog.New(slog.NewTextHandler(w.log, nil)).With("node", name),
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.mu.Lock()
	w.nodes[name] = n
	w.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	n.end = cancel
	go func() {
		defer close(n.ended)
		if err := n.Run(ctx); err != nil {
			w.t.Error(err)
		}
	}()
	return n
}

// startAll starts nodes that are all voters.
func (w *world) startAll(names ...string) {
	for _, name := range names {
		w.start(name, names...)
	}
}

// stop stops a node and waits for it.
func (w *world) stop(name string) {
	n := w.nodes[name]
	n.end()
	<-n.ended
	w.mu.Lock()
	delete(w.nodes, name)
	w.mu.Unlock()
}

// end stops all nodes, and waits until all goroutines have ended.
func (w *world) end() {
	w.split(nil)
	w.stall(nil)
	for _, name := range w.living() {
		w.nodes[name].end()
	}
	for _, name := range w.living() {
		w.stop(name)
	}
	time.Sleep(time.Minute)
}

func (w *world) living() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Keys(w.nodes))
}

// until waits for a state.
func (w *world) until(what string, state func() bool) {
	w.t.Helper()
	for range 6000 {
		if state() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	for _, name := range w.living() {
		w.t.Logf("%s: %+v %q", name, w.nodes[name].Status(), w.nodes[name].values.list())
	}
	w.t.Fatalf("not within a minute: %s", what)
}

// leader waits until all living nodes agree who leads, and returns its name.
func (w *world) leader() (leader string) {
	w.t.Helper()
	w.until("all agree who leads", func() bool {
		names := map[string]bool{}
		for _, name := range w.living() {
			leader = w.nodes[name].Status().Leader
			names[leader] = true
		}
		return len(names) == 1 && w.nodes[leader] != nil
	})
	return leader
}

// lastingLeader waits until the election is over, and returns the name of the winner.
func (w *world) lastingLeader() (leader string) {
	w.t.Helper()
	w.until("the election is over", func() bool {
		leader = w.leader()
		return w.isUnopposed(leader)
	})
	return leader
}

// isUnopposed reports whether a leader accepts requests, and no node has a later term. A candidate that already names
// the leader can still get a pre-vote that was on its way. It then raises its term, which deposes the leader. Such a
// pre-vote arrives before the leader has committed its first entry.
func (w *world) isUnopposed(leader string) bool {
	term, accepts := w.nodes[leader].election()
	return accepts && !slices.ContainsFunc(w.living(), func(name string) bool {
		other, _ := w.nodes[name].election()
		return other > term
	})
}

// election returns the node's term, and whether it accepts requests as the leader.
func (n *node) election() (term uint64, accepts bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.session == nil {
		return 0, false
	}
	return n.session.raft.CurrentTerm(), n.lead != nil && n.lead.accepts
}

// awaitLeader waits until a node knows the leader, and returns its name.
func (n *node) awaitLeader() string {
	n.world.t.Helper()
	n.world.until(n.name+" has a leader", func() bool { return n.Status().Majority })
	return n.Status().Leader
}

// ask sends a request from a node, and expects that another one handles it.
func (w *world) ask(from, request, leader string) {
	w.t.Helper()
	if reply, err := w.nodes[from].Ask(w.t.Context(), []byte(request)); err != nil || string(reply) != leader {
		w.t.Fatalf("%s asks %s: got %q, error %v", from, leader, reply, err)
	}
}

// same reports whether all living nodes have these entries.
func (w *world) same(entries []string) bool {
	for _, name := range w.living() {
		if !slices.Equal(w.nodes[name].values.list(), entries) {
			return false
		}
	}
	return true
}

func (n *node) Accept() (net.Conn, error) {
	select {
	case conn := <-n.incoming:
		return conn, nil
	case <-n.closed:
		return nil, net.ErrClosed
	}
}

func (n *node) Close() error   { n.once.Do(func() { close(n.closed) }); return nil }
func (n *node) Addr() net.Addr { return nodeAddr(n.name) }

// handle appends the request, and replies with the name of the node.
func (n *node) handle(ctx context.Context, request []byte) []byte {
	if n.world.decide != nil {
		n.world.decide(string(request))
	}
	if err := n.Append(ctx, request); err != nil {
		return []byte("error: " + err.Error())
	}
	return []byte(n.name)
}

// values is a machine that remembers all entries.
type values struct {
	mu     sync.Mutex
	all    []string
	refuse string // an entry that this machine does not understand
}

func (v *values) Apply(entry []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.refuse != "" && string(entry) == v.refuse {
		return errors.New("unknown entry")
	}
	v.all = append(v.all, string(entry))
	return nil
}

func (v *values) Snapshot() []byte {
	text, _ := json.Marshal(v.list())
	return text
}

func (v *values) Restore(text []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.refuse != "" && strings.Contains(string(text), v.refuse) {
		return errors.New("unknown entry")
	}
	v.all = nil
	return json.Unmarshal(text, &v.all)
}

func (v *values) list() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.all)
}
