package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// A node greets the others every second while there is no leader, and rarely while there is one.
const (
	greetSoon  = time.Second
	greetLater = 10 * time.Second
)

// greeting is what a node tells the others about its log.
type greeting = struct {
	Voters  []string // its list of voting nodes, sorted
	Cluster string   // the name of its cluster; a node with an empty log proposes one
	Index   uint64   // index of its last entry; 0: none; 1: only the list of voting nodes
	Leader  string   // empty if unknown
	Saved   uint64   // see Options
	Missing bool     // see Options; release 0.2 does not send it
}

// contact is the result of greeting another voting node.
type contact struct {
	greeting greeting
	greeted  bool      // false: this node has not tried yet
	time     time.Time // time of the last answer; zero: none yet
	problem  string    // what was wrong with the last greeting; empty: nothing
}

// Greet answers with this node's greeting.
func (s *service) Greet(_ string, g *greeting) error {
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()

	g.Voters, g.Leader = l.listed, l.leader
	g.Missing = l.Missing != nil && l.Missing() // before Saved, because the state may arrive between the two calls
	if l.Saved != nil {
		g.Saved = l.Saved()
	}

	switch {
	case l.session != nil:
		g.Cluster, g.Index = l.session.cluster, l.session.raft.LastIndex()
	case l.waiting != "":
		g.Cluster = l.waiting
	default:
		return errors.New("its log of dynamic zones is not in service")
	}
	return nil
}

// greetAll greets the other voting nodes until the context ends.
func (l *Log) greetAll(ctx context.Context) {
	for ctx.Err() == nil {
		l.mu.Lock()
		listed := l.listed
		l.mu.Unlock()

		var all sync.WaitGroup
		for _, name := range listed {
			if name != l.Self {
				all.Go(func() { l.greet(ctx, name) })
			}
		}
		all.Wait()

		l.rejoin(ctx)
		later, cancel := context.WithTimeout(ctx, greetLater)
		l.wait(later, func() bool { return l.leader == "" })
		cancel()
		select {
		case <-ctx.Done():
		case <-time.After(greetSoon):
		}
	}
}

// greet greets a node, and records the result if it is a voting node. It returns the Saved value of the node's
// greeting, or 0.
func (l *Log) greet(ctx context.Context, name string) (saved uint64) {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()

	g := new(greeting)
	_, err := l.streams.call(ctx, name, "Greet", l.Self, g)
	if err == nil {
		saved = g.Saved
	}

	l.update(func() {
		c := l.contacts[name]
		if c == nil {
			return // no longer listed
		}

		c.greeted = true
		if err != nil {
			c.problem = err.Error()
			return
		}
		c.greeting, c.time, c.problem = *g, time.Now(), l.compare(*g)
	})
	return saved
}

// allGreeted reports whether this node has tried to greet each other voting node. The caller has the lock.
func (l *Log) allGreeted() bool {
	for _, c := range l.contacts {
		if !c.greeted {
			return false
		}
	}
	return true
}

// outdatedAfter is how long a node must be without a leader before it gives up its log for a recovered one. This
// protects a working majority if an operator recovers the log on another node by mistake.
const outdatedAfter = time.Minute

var errOutdated = errors.New("the cluster has been recovered without this node")

// compare checks the greeting of another node, and returns the problem, or "". The caller has the lock.
//
//	this node                        the other node                      then
//	has had no leader for a minute   has the log after a recovery        this node's log is outdated: replace it
//	has a log                        has another one                     a problem: two logs cannot become one
//	-                                has another list of voting nodes    a problem
//	-                                anything else                       no problem
func (l *Log) compare(g greeting) string {
	if s := l.session; s != nil && g.Index > 0 && g.Cluster != s.cluster {
		if l.leader == "" && time.Since(l.lost) >= outdatedAfter && strings.HasPrefix(g.Cluster, s.cluster+"/") {
			s.store.fail(errOutdated)
		}
		return fmt.Sprintf("it has another log: stop one of the two nodes, and remove its directory (here %s)",
			l.Directory)
	}

	if !slices.Equal(g.Voters, l.listed) {
		return "its list of voting nodes is different: " + strings.Join(g.Voters, ", ")
	}
	return ""
}

// sameLine reports whether two names belong to the same cluster, before or after a recovery.
func sameLine(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+"/") || strings.HasPrefix(b, a+"/")
}
