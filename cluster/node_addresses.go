package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

// listen opens the node's transport, and returns it with the addresses at which peers reach this node.
func (n *Node) listen(ctx context.Context) (*multipath, []netip.AddrPort, error) {
	g := newGate(n.options.Allow, len(n.options.Keys) > 0, &n.refused)
	t, err := n.options.open(ctx, n.options.Listen, g, n.options.Sockets)
	if err != nil {
		return nil, nil, n.listenError(err)
	}

	list := n.advertisedAddrs(ctx, t.bound())
	if len(list) == 0 {
		t.Shutdown()
		return nil, nil, errors.New("cluster.advertise: " +
			"cannot find an address of this host that peers could reach: set one")
	}

	p := &multipath{transport: n.demultiplex(t), peer: n.facts.addrsOf, allows: g.allows}
	if t.bound().Addr().IsUnspecified() {
		p.sources = list
	}
	return p, list, nil
}

// listenError explains why gossip cannot listen.
func (n *Node) listenError(err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("cluster.listen: %s is in use by another program", n.options.Listen)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("cluster.listen: %s is not an address of this host", n.options.Listen)
	}
	return fmt.Errorf("cluster.listen: %s: %w", n.options.Listen, err)
}

// advertisedAddrs returns the addresses at which peers reach this node. bound is the address on which this node
// listens.
func (n *Node) advertisedAddrs(ctx context.Context, bound netip.AddrPort) []netip.AddrPort {
	var list []netip.AddrPort
	for _, a := range n.options.Advertise {
		if a.Port() == 0 {
			a = netip.AddrPortFrom(a.Addr(), bound.Port())
		}
		list = append(list, netip.AddrPortFrom(a.Addr().Unmap(), a.Port()))
	}

	if len(list) > 0 {
		return list
	}

	addr := bound.Addr()
	if addr.IsUnspecified() {
		addr = n.outboundAddress(ctx, addr.Is4())
	}
	if !addr.IsValid() {
		return nil
	}
	return []netip.AddrPort{netip.AddrPortFrom(addr.Unmap(), bound.Port())}
}

// outboundAddress returns the source address of this host's packets to the first configured peer. Without peers, it
// returns the first global address of this host, or loopback.
func (n *Node) outboundAddress(ctx context.Context, v4 bool) netip.Addr {
	j := &joiner{Node: n, loggedUnresolved: map[string]bool{}}
	for _, peer := range j.resolve(ctx) {
		// Connecting a UDP socket chooses the source address and sends nothing.
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(peer))
		if err != nil {
			continue
		}

		addr := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		conn.Close()
		if addr != peer.Addr() && (addr.Is4() || !v4) {
			return addr.WithZone("")
		}
	}

	var loopback netip.Addr
	for _, addr := range localAddrs() {
		switch {
		case v4 && !addr.Is4():
		case addr.IsGlobalUnicast():
			return addr
		case addr.IsLoopback() && !loopback.IsValid():
			loopback = addr
		}
	}
	return loopback
}

func localAddrs() []netip.Addr {
	list, _ := net.InterfaceAddrs() // an error counts as no addresses
	var addrs []netip.Addr
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			addrs = append(addrs, p.Addr().Unmap())
		}
	}
	return addrs
}

func isLocal(addr netip.Addr) bool { return addr.IsLoopback() || slices.Contains(localAddrs(), addr) }
