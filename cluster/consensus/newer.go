package consensus

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// statelessKey is a key in the store. Its value lists the other voting nodes that had no saved state when this node
// began or joined the log. These nodes can get a state only from the log.
var statelessKey = []byte("Stateless")

// enter stores the name of the cluster whose log this node begins or joins. It also stores which other voting nodes
// have no saved state.
func (s *session) enter(cluster string) error {
	var names []string
	s.log.mu.Lock()
	for name, c := range s.log.contacts {
		if !c.time.IsZero() && c.greeting.Saved == 0 {
			names = append(names, name)
		}
	}
	s.log.mu.Unlock()

	if err := s.store.Set(statelessKey, []byte(strings.Join(names, "\n"))); err != nil {
		return err
	}
	return s.rename(cluster)
}

// stateless returns the names that enter has stored.
func (l *Log) stateless() []string {
	l.mu.Lock()
	s := l.session
	l.mu.Unlock()
	if s == nil {
		return nil
	}

	names, _ := s.store.Get(statelessKey) // after an error, all voting nodes must answer
	return strings.Split(string(names), "\n")
}

// State answers with this node's saved state.
func (s *service) State(_ string, state *[]byte) error {
	*state = s.log.State()
	return nil
}

// NewerState returns the newest saved state of any other node, or nil if none is newer than this node's. An empty log
// should begin with that state, because all nodes may have lost an earlier log.
//
//	another node                                              then
//	votes, and has not answered since this node started       an error: it may have the newest state
//	the same, but it had no state when the log began          ignore it
//	votes or lives, and said that it has the newest state     ask it for the state; an error if it does not answer
//	any other                                                 ignore it
func (l *Log) NewerState(ctx context.Context) ([]byte, error) {
	newest, node := l.Saved(), ""
	compare := func(name string, saved uint64) {
		if saved > newest {
			newest, node = saved, name
		}
	}

	if l.Members != nil {
		var all sync.WaitGroup
		for _, name := range l.Members() {
			all.Go(func() {
				saved := l.greet(ctx, name)
				l.update(func() { compare(name, saved) })
			})
		}
		all.Wait()
	}

	stateless, unknown := l.stateless(), ""
	l.mu.Lock()
	for name, c := range l.contacts {
		if c.time.IsZero() && !slices.Contains(stateless, name) {
			unknown = name
		}
		compare(name, c.greeting.Saved)
	}
	l.mu.Unlock()

	if unknown != "" {
		return nil, fmt.Errorf("%s has not answered yet: start that node, or remove it from cluster.voters", unknown)
	}
	if node == "" {
		return nil, nil
	}

	state, err := l.StateOf(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("%s has it: start that node, or remove it from cluster.voters: %w", node, err)
	}
	return state, nil
}
