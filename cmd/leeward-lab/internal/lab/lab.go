//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"leeward/cmd/internal/netns"
	"leeward/cmd/internal/tool"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// Options describe a laboratory.
type Options struct {
	World     plan.World
	Leeward   string                   // path of the program
	TTL       int                      // TTL of the steered name in seconds
	Interval  time.Duration            // time between the queries of a querier for plan.Name, and between the attempts of a client
	Settings  map[string]plan.Settings // settings of the nodes, by colo; nil: defaults
	Directory string                   // directory for files and logs; New creates it, and Close does not remove it
	Bare      bool                     // there are no resolvers, queriers and clients, and New does not wait for the nodes
	Before    func(*Lab) error         // starts what the nodes need at their start; may be nil
	Files     map[string]string        // files that replace the usual ones on all nodes, by name
}

// Lab is a running laboratory.
type Lab struct {
	World      plan.World
	Names      []plan.Steered
	Record     *Record
	Nodes      map[string]*Node // by colo
	Providers  []*Provider      // by plan.Provider, after StartProviders
	Dir        string
	opts       Options
	namespaces map[string]*netns.Namespace
	broken     plan.Fault
	tunnels    int // that delay packets
	webs       map[plan.Uplink]*Web
	helpers    []io.Closer // web servers, resolvers
	stop       context.CancelFunc
	tasks      sync.WaitGroup
}

// New builds a laboratory and waits until everything runs. Always call Close, even after an error.
func New(ctx context.Context, opts Options) (*Lab, error) {
	ctx, stop := context.WithCancel(ctx)
	names := opts.World.Steered()
	l := &Lab{World: opts.World, Names: names, Record: newRecord(opts.World, names), Nodes: map[string]*Node{}, Dir: opts.Directory,
		opts: opts, webs: map[plan.Uplink]*Web{}, broken: plan.Fault{}, stop: stop}
	if err := l.buildNetwork(); err != nil {
		return l, fmt.Errorf("building the network: %w", err)
	}
	if err := l.startWebServers(); err != nil {
		return l, fmt.Errorf("starting web servers: %w", err)
	}
	if opts.Before != nil {
		if err := opts.Before(l); err != nil {
			return l, err
		}
	}
	if err := l.startNodes(); err != nil {
		return l, fmt.Errorf("starting nodes: %w", err)
	}
	if opts.Bare {
		return l, nil
	}
	if err := l.startResolvers(); err != nil {
		return l, fmt.Errorf("starting resolvers: %w", err)
	}
	if err := l.startQueries(ctx); err != nil {
		return l, fmt.Errorf("starting queries: %w", err)
	}
	return l, l.AwaitReady(ctx)
}

// Close stops all processes and removes the network. The files stay.
func (l *Lab) Close() error {
	l.stop()
	var errs []error
	for _, n := range l.Nodes {
		errs = append(errs, n.Kill())
	}
	errs = append(errs, util.Map(l.helpers, io.Closer.Close)...)
	l.tasks.Wait()
	for _, s := range l.namespaces {
		s.Close()
	}
	return errors.Join(append(errs, netns.RemoveOwn())...)
}

// Init runs "leeward init" for some servers, and returns its files by name. Call it in Options.Before: all nodes start
// with these files, including the caller's changes. If they follow each other, only the first gets the zone.
func (l *Lab) Init(servers []string) (map[string]string, error) {
	dir := filepath.Join(l.Dir, "init")
	const resolver = "--resolver=127.0.0.9" // not those of this host
	args := append([]string{"init", resolver, "--out", dir, plan.Origin}, servers...)
	if _, err := l.namespaces[l.World.Colos[0].Name].Run("", l.opts.Leeward, args...); err != nil {
		return nil, err
	}

	l.opts.Files = map[string]string{}
	for _, name := range []string{Configuration, ZoneFile, "gossip.key"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		l.opts.Files[name] = string(text)
	}
	return l.opts.Files, nil
}

// startNodes starts a node in every colo.
func (l *Lab) startNodes() error {
	key, signingKey := newKey(), newKey()
	for _, c := range l.World.Colos {
		dir := filepath.Join(l.Dir, c.Name)
		files := map[string]string{
			Configuration:   l.World.Configuration(c.Name, l.opts.Settings[c.Name]),
			Nets:            l.World.Nets(),
			"gossip.key":    key,
			plan.SigningKey: signingKey,
			ZoneFile:        l.World.Zone(l.opts.TTL, l.Names),
		}
		maps.Copy(files, l.opts.Files)
		if strings.Contains(l.opts.Files[Configuration], "follow:") && c.Name != l.World.Colos[0].Name {
			delete(files, ZoneFile)
			if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, ZoneFile)), 0o755); err != nil {
				return err
			}
		}
		for name, text := range files {
			if err := write(filepath.Join(dir, name), text); err != nil {
				return err
			}
		}
		n := &Node{Colo: c.Name, Name: l.World.NodeName(c.Name), dir: dir, program: l.opts.Leeward,
			namespace: l.namespaces[c.Name], record: l.Record}
		l.Nodes[c.Name] = n
		if size := l.opts.Settings[c.Name].DiskSize; size > 0 {
			unmount, err := n.mountDisk(size)
			if err != nil {
				return err
			}
			l.helpers = append(l.helpers, unmount)
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return nil
}

// startTime limits how long a laboratory may take to start on a loaded host.
const startTime = 90 * time.Second

// AwaitReady waits until every node sees everything up, and all queriers and clients get correct answers.
func (l *Lab) AwaitReady(ctx context.Context) error {
	return l.Await(ctx, startTime, "everything to start", func() string {
		return cmp.Or(l.NotReady(ctx), l.notServed())
	})
}

// NotReady describes a node that does not see everything up, or returns "".
func (l *Lab) NotReady(ctx context.Context) string {
	for colo, n := range l.Nodes {
		if reason := n.notReady(ctx, len(l.Nodes)); reason != "" {
			return fmt.Sprintf("the node in %s is not ready: %s", colo, reason)
		}
	}
	return ""
}

// notServed describes a querier or client that does not get the correct answer yet, or returns "".
func (l *Lab) notServed() string {
	right := l.Right(nil)
	for _, q := range l.Record.Questions() {
		spans := l.Record.Spans(q)
		if len(spans) == 0 {
			return fmt.Sprintf("the name server at %s has not answered for %s", q.Server, q.Name)
		}
		if got := spans[len(spans)-1].Answer; !right(q)[got] {
			return fmt.Sprintf("%s %q, want %s", q, got, plan.Alternatives(right(q)))
		}
	}
	for _, client := range l.Record.Clients() {
		attempts := slices.DeleteFunc(l.Record.Attempts(client, time.Time{}), func(t Attempt) bool { return !t.Done })
		want := l.World.Expect(l.Names[0], plan.Client{Location: client.Location}, nil)
		if n := len(attempts); n == 0 || attempts[n-1].Answer != want || !attempts[n-1].Fetched {
			return fmt.Sprintf("a client in %s gets no page: %+v", client, attempts[max(0, n-1):])
		}
	}
	return ""
}

// Right returns a function that gives the correct answers to a question. There are several if nodes may see an uplink in several
// states. Results are cached.
func (l *Lab) Right(states plan.PossibleStates) func(Question) map[plan.Answer]bool {
	type cacheKey struct{ name, near string }
	known := map[cacheKey]map[plan.Answer]bool{}
	return func(q Question) map[plan.Answer]bool {
		key := cacheKey{q.Name, q.Near}
		if known[key] == nil {
			known[key] = l.World.Answers(q.Steered, l.World.Client(q.Near), states)
		}
		return known[key]
	}
}

// SetNSID changes dns.nsid in the configuration file of a node.
func (l *Lab) SetNSID(colo, id string) error {
	set := l.opts.Settings[colo]
	set.NSID = id
	return l.Nodes[colo].Replace(Configuration, l.World.Configuration(colo, set))
}

// Crashed returns an error if a node has exited by itself.
func (l *Lab) Crashed() error {
	var errs []error
	for _, n := range l.Nodes {
		if n.process.HasCrashed() {
			errs = append(errs, fmt.Errorf("the node in %s exited unexpectedly: %s", n.Colo, crashOutput(filepath.Join(n.dir, logFile))))
		}
	}
	return errors.Join(errs...)
}

// Await waits until missing() returns "". Until then, missing describes what to wait for. Await fails after the limit, or when a node
// crashes.
func (l *Lab) Await(ctx context.Context, limit time.Duration, what string, missing func() string) error {
	over := time.NewTimer(limit)
	defer over.Stop()
	next := time.NewTicker(20 * time.Millisecond)
	defer next.Stop()
	for {
		reason := missing()
		if reason == "" {
			return nil
		}
		if err := l.Crashed(); err != nil {
			return err
		}
		select {
		case <-next.C:
		case <-over.C:
			return fmt.Errorf("waited %s for %s: %s", limit, what, reason)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func write(file, text string) error { return tool.WriteFile(file, text, 0o600) }

// crashOutput returns the first lines of a log that are not JSON, such as a panic. If all lines are JSON, it returns the last one.
func crashOutput(file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if i := slices.IndexFunc(lines, func(l string) bool { return l != "" && l[0] != '{' }); i >= 0 {
		return strings.Join(lines[i:min(len(lines), i+5)], " | ")
	}
	return lines[len(lines)-1]
}
