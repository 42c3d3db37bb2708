package cluster

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// nameConflict is another node with the same name as this node. The other node may be running, or other nodes may only
// remember it.
type nameConflict struct {
	addr        netip.AddrPort
	incarnation uint64
}

// resolveConflict decides which of two nodes with the same name keeps the name. If taken is true, this node must join
// its peers again until they forget the other node.
//
//	the other started    and answers    then
//	later                -              this node continues, and logs the conflict once
//	earlier              yes            the session ends with a *NameError
//	earlier              no             this node continues, and taken is true
//
// The last row applies to a node that was killed and came back at another address. For some seconds the other nodes
// still count the killed node as alive, and refuse the new one as a member. They accept the new node's heartbeats as
// soon as the killed node has been silent for long enough. If both started at the same time, their addresses decide.
func (j *joiner) resolveConflict(ctx context.Context, c nameConflict) (taken bool, err error) {
	f := j.facts
	if c.incarnation > f.incarnation || c.incarnation == f.incarnation && j.Addr().Compare(c.addr) < 0 {
		if !j.loggedConflicts[c] {
			if len(j.loggedConflicts) >= maxPeers {
				clear(j.loggedConflicts)
			}
			j.loggedConflicts[c] = true
			j.logger.Warn("another node uses this node's name (node.name); it started later and is refused",
				"address", c.addr)
		}
		return false, nil
	}

	const tries = 3 // each takes at most half a second, the probe timeout of memberlist
	for range tries {
		if ctx.Err() != nil {
			return false, nil
		}
		if _, err := j.list.Ping(f.name, net.UDPAddrFromAddrPort(c.addr)); err == nil {
			return false, &NameError{Name: f.name, Addr: c.addr}
		}
	}
	return true, nil
}

// resolveConflicts resolves all conflicts reported so far.
func (j *joiner) resolveConflicts(ctx context.Context) error {
	j.nameTaken = false
	seen := map[nameConflict]bool{}

	for {
		select {
		case c := <-j.conflicts:
			if seen[c] {
				continue
			}
			seen[c] = true
			taken, err := j.resolveConflict(ctx, c)
			if err != nil {
				return err
			}
			j.nameTaken = j.nameTaken || taken
		default:
			return nil
		}
	}
}

func isNameTaken(err error) bool {
	var taken *NameError
	return errors.As(err, &taken)
}

// nameRetry is how long a node stays out of the cluster if another node turns out to have its name.
const nameRetry = time.Minute

// awaitName waits until this node should try to rejoin the cluster after a name conflict. It returns false if the
// context ends.
//
// The node must keep running. Somebody may have connected a copy of the cluster, for example from backups. If the copy
// started earlier, every node of the real cluster loses its name.
func (n *Node) awaitName(ctx context.Context) bool {
	n.options.Sockets = Sockets{} // the session has closed them
	select {
	case <-time.After(nameRetry):
		return true
	case request := <-n.suspend:
		request.result <- suspendResult{handover: n.exportHandover()}
		return n.awaitResume(ctx)
	case <-ctx.Done():
		return false
	}
}

// reportConflict reports a node with this node's name, unless it is this node itself.
func (n *Node) reportConflict(other *memberlist.Node) {
	addr := addrPort(other.Addr, other.Port)
	m, err := readMeta(other.Meta)
	if err != nil || slices.Contains(n.ownAddrs(), addr) {
		return
	}

	select {
	case n.conflicts <- nameConflict{addr, m.Incarnation}:
	default: // the conflict will be reported again
	}
}

func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name == d.n.options.Name {
		d.n.reportConflict(other)
	}
}

// NotifyMerge receives all nodes that a peer knows, whenever this node or the peer joins the other. Unlike
// NotifyConflict, it also receives a suspect or dead node with this node's name.
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	for _, node := range nodes {
		if node.Name == d.n.options.Name && node.State != memberlist.StateLeft {
			d.n.reportConflict(node)
		}
	}
	return nil
}
