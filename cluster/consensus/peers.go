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

// Peer describes the log and the saved state of a node, as that node reports them.
type Peer struct {
	Name  string
	Votes bool
	Err   error // why the node has not answered; nil: it has answered

	Closed  bool   // its log is not in service, so the following fields are unknown. StateOf still works
	Index   uint64 // index of its last entry; 0: none; 1: only the list of voting nodes
	Saved   uint64 // see Options
	Missing bool   // see Options
	// Related is true if the node's state can replace this node's state: both have the same log, or this node has no
	// usable log.
	Related bool
}

// Peers asks the voting nodes about their logs. If all is set, it also asks all other living nodes. It needs no leader.
// The first result describes this node.
func (l *Log) Peers(ctx context.Context, all bool) []Peer {
	var own greeting
	closed := (&service{log: l}).Greet("", &own) != nil

	l.mu.Lock()
	listed := l.listed
	locked := strings.HasSuffix(l.problem, errLocked.Error())
	failed := closed && l.problem != "" && l.problem != notStarted && !locked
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

// StateOf returns the saved state of another node: see Options.State.
func (l *Log) StateOf(ctx context.Context, name string) ([]byte, error) {
	state := new([]byte)
	if _, err := l.streams.call(ctx, name, "State", l.Self, state); err != nil {
		return nil, err
	}
	return *state, nil
}

// isUnused reports whether a log exists but has no entry for the Machine.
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
