package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Handover is the state with which another process can continue as this node, so that other nodes notice nothing.
// Everything except the sockets can be encoded as JSON.
type Handover struct {
	Sockets Sockets          `json:"-"` // empty without gossip; the receiver owns them
	State   []byte           `json:"state"`
	Peers   []netip.AddrPort `json:"peers"` // addresses of living members

	Bulletin []byte `json:"bulletin,omitempty"`
}

// suspendRequest asks the session to end for a handover.
type suspendRequest struct{ result chan suspendResult }

type suspendResult struct {
	handover Handover
	err      error
}

// errSuspended ends a session so that another process can continue it.
var errSuspended = errors.New("gossip was handed over")

// Suspend stops gossip without telling the other nodes, and returns the state with which another process can continue.
// Data that arrives in the meantime waits in the sockets. This node sends and receives nothing until Resume is called.
func (n *Node) Suspend(ctx context.Context) (Handover, error) {
	if n.options.isStandalone() {
		return n.exportHandover(), nil
	}

	request := suspendRequest{make(chan suspendResult, 1)}
	select {
	case n.suspend <- request:
	case <-ctx.Done():
		return Handover{}, ctx.Err()
	}

	select {
	case s := <-request.result:
		return s.handover, s.err
	case <-ctx.Done():
		return Handover{}, ctx.Err()
	}
}

// Resume starts gossip again after Suspend, if no other process has taken over.
func (n *Node) Resume() {
	if n.options.isStandalone() {
		return
	}
	n.facts.skipNumbers()
	util.Signal(n.resume)
}

// exportHandover returns the state to hand over, without the sockets.
func (n *Node) exportHandover() Handover {
	h := Handover{
		State:    putSnapshot(header(kindSnapshot), n.facts.ownSnapshot(n.now())),
		Bulletin: n.bulletins.export(),
	}

	living, _ := n.facts.livingAndLost(n.now())
	for _, m := range living {
		h.Peers = append(h.Peers, m.addr)
	}
	return h
}

// endSession ends a session for a handover. It makes two copies of the sockets: one for the other process, and one for
// a later session of this process.
func (n *Node) endSession(t transport, end func()) suspendResult {
	keep, err := t.duplicates()
	give, err2 := t.duplicates()
	if err := errors.Join(err, err2); err != nil {
		keep.close()
		give.close()
		return suspendResult{err: fmt.Errorf("handing over gossip: %w", err)}
	}

	end()
	n.options.Sockets = keep
	h := n.exportHandover()
	n.previousPeers = h.Peers
	h.Sockets = give
	return suspendResult{handover: h}
}

// awaitResume waits until Resume is called. It returns false if the context ends first.
func (n *Node) awaitResume(ctx context.Context) bool {
	select {
	case <-n.resume:
		return true
	case <-ctx.Done():
		n.options.Sockets.close()
		return false
	}
}

// ownSnapshot returns this node's heartbeat and sheet, and all overrides and notes, because other nodes may lack some
// of them.
func (f *facts) ownSnapshot(now time.Time) *snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.overrides.forget(f.clusterTime(now))
	f.forgetNotes(now)
	return &snapshot{
		Beats:     []agedBeat{{Beat: f.currentBeat(now)}},
		Sheets:    []*steering.Sheet{f.sheet},
		Overrides: f.overrides.list,
		Notes:     f.notes.sortedNotes(),
	}
}

// resume restores the state of the previous process of this node: incarnation, sheet, overrides and notes. It returns
// an error if the state comes from another node or has another format. The node then starts without that state.
func (f *facts) resume(msg []byte, now time.Time) error {
	if msg == nil {
		return nil
	}

	k, r, err := splitHeader(msg)
	if err != nil {
		return err
	}
	if k != kindSnapshot {
		return errBounds
	}

	s := r.snapshot()
	if err := r.end(); err != nil {
		return err
	}
	if len(s.Beats) != 1 || len(s.Sheets) != 1 || s.Beats[0].Beat.Name != f.name {
		return errors.New("it belongs to another node")
	}

	beat, sheet := &s.Beats[0].Beat, s.Sheets[0]
	f.incarnation, f.counter, f.inService = beat.Incarnation, beat.Counter, beat.Ready
	f.sheet = sheet
	f.sheet.Colo = f.colo
	f.overrides.merge(s.Overrides, now)
	f.notes.restore(s.Notes, now)
	return nil
}

// skipNumbers skips the numbers of heartbeats and sheets that another process may have used for this node.
func (f *facts) skipNumbers() {
	const far = 1 << 20
	f.mu.Lock()
	defer f.mu.Unlock()

	f.counter += far
	next := *f.sheet
	next.Number += far
	f.sheet = &next
}
