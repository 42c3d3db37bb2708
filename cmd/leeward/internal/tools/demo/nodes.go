package demo

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/node/daemon"
	"leeward/steering"
)

// node is a name server that can be stopped and started.
type node struct {
	number int
	load   func() (*config.Config, error)
	log    *slog.Logger
	opts   Options

	mu      sync.Mutex
	service *daemon.Service // nil while stopped
	stop    context.CancelFunc
	ended   chan error
}

func newNode(n int, dir string, o Options, log *slog.Logger) *node {
	file := filepath.Join(dir, world[n-1].name+".yaml")
	return &node{number: n, opts: o, log: log.With("node", nodeName(n)),
		load: func() (*config.Config, error) { return o.Load(file) }}
}

// start starts the node, and waits until it answers.
func (n *node) start(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.service != nil {
		return nil
	}
	cfg, err := n.load()
	if err != nil {
		return err
	}
	start := settings.Start{Config: cfg, Source: settings.Source{Read: n.load}}
	s := daemon.New(daemon.Options{Start: start, Version: n.opts.Version, Logger: n.log})
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	_, ready := wait(ctx, time.Minute, func() bool { return len(ended) > 0 || s.Ready() })
	if len(ended) > 0 || !ready {
		stop()
		if err := <-ended; err != nil {
			return fmt.Errorf("%s: %w", nodeName(n.number), err)
		}
		return fmt.Errorf("%s did not become ready", nodeName(n.number))
	}
	n.service, n.stop, n.ended = s, stop, ended
	return nil
}

// halt stops the node, and waits until it has ended.
func (n *node) halt() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.service == nil {
		return nil
	}
	n.stop()
	n.service = nil
	return <-n.ended
}

// runningService returns the node's service, nil while it is stopped.
func (n *node) runningService() *daemon.Service {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.service
}

// allVerdicts reports whether the node's verdicts pass a test. It tests the uplinks of one upstream, or all uplinks. For a stopped
// node, it always returns true.
func (n *node) allVerdicts(upstream string, is func(*steering.Verdict) bool) bool {
	s := n.runningService()
	if s == nil {
		return true
	}
	view := s.View()
	if view == nil {
		return false
	}
	uplinks := view.Network.Uplinks()
	for u := range uplinks {
		if (upstream == "" || slices.Contains(uplinks[u].Upstreams, upstream)) && !is(&view.Verdicts.Uplinks[u]) {
			return false
		}
	}
	return true
}
