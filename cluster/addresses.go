package cluster

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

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

func isLocal(addr netip.Addr) bool {
	if addr.IsLoopback() {
		return true
	}
	for _, a := range localAddrs() {
		if a == addr {
			return true
		}
	}
	return false
}

// resolveTimeout limits how long it may take to resolve the names of all peers.
const resolveTimeout = 2 * time.Second

// resolver returns the addresses of a host name.
type resolver func(ctx context.Context, host string) ([]netip.Addr, error)

// resolve returns the addresses of the configured peers.
func (j *joiner) resolve(ctx context.Context) []netip.AddrPort {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()

	var peers []netip.AddrPort
	for _, peer := range j.options.Join {
		host, port, _ := splitPeer(peer) // cannot fail: New() has checked each peer
		if addr, err := netip.ParseAddr(host); err == nil {
			peers = append(peers, netip.AddrPortFrom(addr.Unmap(), port))
			continue
		}

		addrs, err := j.options.lookup(ctx, host)
		if err != nil && !j.loggedUnresolved[host] {
			j.logger.Warn("cannot resolve the name of a peer",
				"peer", host, "again_every", j.options.Rejoin, "error", err)
		}
		j.loggedUnresolved[host] = err != nil

		for _, addr := range addrs {
			if addr = addr.Unmap(); j.options.Listen.Addr().Is6() || addr.Is4() {
				peers = append(peers, netip.AddrPortFrom(addr, port))
			}
		}
	}
	return peers
}

// isSelf reports whether an address is this node's own. The configured list of peers may include this node.
func (j *joiner) isSelf(peer netip.AddrPort) bool {
	own, listen := j.ownAddrs(), j.options.Listen.Addr()
	if slices.Contains(own, peer) {
		return true
	}

	ownPort := slices.ContainsFunc(own, func(a netip.AddrPort) bool { return a.Port() == peer.Port() })
	return ownPort && (peer.Addr() == listen || listen.IsUnspecified() && isLocal(peer.Addr()))
}

// splitPeer splits "host:port", "host", "2001:db8::1" or "[2001:db8::1]:port".
func splitPeer(peer string) (host string, port uint16, err error) {
	if addr, err := netip.ParseAddr(strings.Trim(peer, "[]")); err == nil {
		return addr.String(), DefaultPort, nil
	}

	host, text, err := net.SplitHostPort(peer)
	if err != nil {
		if peer == "" || strings.ContainsAny(peer, "[]: /") {
			return "", 0, errors.New("cluster.join: " + strconv.Quote(peer) + " is neither a host nor host:port")
		}
		return peer, DefaultPort, nil
	}

	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n == 0 || host == "" {
		return "", 0, errors.New("cluster.join: " + strconv.Quote(peer) + " is neither a host nor host:port")
	}
	return host, uint16(n), nil
}
