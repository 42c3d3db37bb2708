package cluster

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// Removed describes the servers that were taken out of the cluster, and may start again.
type Removed struct {
	Addrs []netip.Addr // see Node.Sighted
	Keys  [][]byte     // the gossip keys that they have; see Inquire

	// Barred has the addresses of those whose key is still valid. This node exchanges only inquiries with them, and
	// forgets them as members.
	Barred []netip.Addr
}

var errRemoved = errors.New("that server was removed")

// removedServers is what the transport knows of removed servers. The zero value knows none.
type removedServers struct {
	known atomic.Pointer[Removed]

	mu      sync.Mutex
	sighted map[netip.Addr]bool
}

func (r *removedServers) load() Removed {
	if r == nil || r.known.Load() == nil {
		return Removed{}
	}
	return *r.known.Load()
}

func (r *removedServers) bars(addr netip.Addr) bool { return slices.Contains(r.load().Barred, addr) }

// notice records that a removed server has sent something. It ignores other addresses.
func (r *removedServers) notice(addr netip.Addr) {
	if !slices.Contains(r.load().Addrs, addr) {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sighted == nil {
		r.sighted = map[netip.Addr]bool{}
	}
	r.sighted[addr] = true
}

func (r *removedServers) takeSighted() []netip.Addr {
	r.mu.Lock()
	defer r.mu.Unlock()

	list := slices.SortedFunc(maps.Keys(r.sighted), netip.Addr.Compare)
	clear(r.sighted)
	return list
}
