package consensus

import (
	"context"
	"errors"
	"net/rpc"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// Peer is what a node says about its log, and about its state outside the log.
type Peer struct {
	Name  string
	Votes bool
	Err   error // why it has not answered; nil: it has

	Closed  bool   // its log is not in service, so the following fields are unknown. StateOf still works
	Index   uint64 // its last entry; 0: none; 1: only the list of voting nodes
	Saved   uint64 // see Options
	Missing bool   // see Options
	Related bool   // its state can replace that of this node: both have the same log, or this node has none that it can use
}

// Peers asks the voting nodes, and also all living nodes if all is set. It needs no leader. The first result is about this node.
func (l *Log) Peers(ctx context.Context, all bool) []Peer {
	var own greeting
	closed := (&service{log: l}).Greet("", &own) != nil
	l.mu.Lock()
	listed := l.listed
	failed := closed && l.problem != "" && l.problem != notStarted && !strings.HasSuffix(l.problem, errLocked.Error())
	l.mu.Unlock()

	names := slices.Clone(listed)
	if all && l.Members != nil {
		names = append(names, l.Members()...)
	}
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == l.Self })

	peers := make([]Peer, 1+len(names))
	peers[0] = peerOf(l.Self, own)
	peers[0].Closed = closed
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() {
			p, g := &peers[1+i], new(greeting)
			switch _, err := l.streams.call(ctx, name, "Greet", l.Self, g); {
			case err == nil:
				*p = peerOf(name, *g)
				p.Related = failed || !closed && (own.Index == 0 || own.Cluster == g.Cluster)
			case errors.As(err, new(rpc.ServerError)):
				*p = Peer{Name: name, Closed: true}
			default:
				*p = Peer{Name: name, Err: err}
			}
		})
	}
	asking.Wait()

	for i := range peers {
		peers[i].Votes = slices.Contains(listed, peers[i].Name)
	}
	return peers
}

func peerOf(name string, g greeting) Peer {
	return Peer{Name: name, Index: g.Index, Saved: g.Saved, Missing: g.Missing}
}

// StateOf returns the state that another node has outside the log: see Options.
func (l *Log) StateOf(ctx context.Context, name string) ([]byte, error) {
	state := new([]byte)
	if _, err := l.streams.call(ctx, name, "State", l.Self, state); err != nil {
		return nil, err
	}
	return *state, nil
}

// isUnused reports whether there is a log, and none of its entries is for the Machine.
func (s *session) isUnused() bool {
	if snapshots, err := s.snapshots.List(); err != nil || len(snapshots) > 0 {
		return false
	}
	last, err := s.store.LastIndex()
	for i := last; i > 0 && err == nil; i-- {
		var entry raft.Log
		if err = s.store.read(i, &entry); entry.Type == raft.LogCommand {
			return false
		}
	}
	return last > 0 && err == nil
}
