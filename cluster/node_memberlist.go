package cluster

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// Sizes in octets. packetSize is the largest UDP payload that an IPv6 path never fragments: the minimum MTU is 1280.
// overhead is what memberlist adds to a message: a checksum, the header and length field of a compound message, the
// type octet, and encryption. Memberlist's own limit does not include the checksum.
const (
	packetSize = 1232
	checksum   = 5
	overhead   = checksum + 2 + 2 + 1 + 29
)

// delegate receives memberlist's callbacks. The callbacks only copy data and signal channels. They must not call
// memberlist, because memberlist holds its lock during some of them.
type delegate struct{ n *Node }

// config returns memberlist's configuration. It is faster than the LAN defaults: a change reaches tens of nodes in 0.2
// to 0.3 s, and a killed node is declared dead after about 5 s.
func (n *Node) config(t *multipath, self netip.AddrPort) *memberlist.Config {
	d := delegate{n}
	c := memberlist.DefaultLANConfig()
	c.Name = n.options.Name
	c.Transport = t
	c.BindAddr, c.BindPort = n.options.Listen.Addr().String(), int(self.Port())
	c.AdvertiseAddr, c.AdvertisePort = self.Addr().String(), int(self.Port())
	c.Delegate, c.Events, c.Conflict, c.Merge, c.Alive = d, d, d, d, d
	c.Logger = n.memberlistLogger()

	c.UDPBufferSize = packetSize - checksum
	c.EnableCompression = false // allocates 64 KiB per packet, and makes sizes unpredictable
	c.GossipInterval = n.options.Gossip
	c.ProbeInterval -= time.Nanosecond // never at the same instant as gossip: see virtual.Stagger
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = 3, 3
	c.TCPTimeout = streamTimeout
	// This lets a killed node return at another address as soon as the others have declared it dead.
	c.DeadNodeReclaimTime = time.Nanosecond

	c.Keyring = n.keys.memberlist
	if len(n.options.Allow) > 0 {
		c.CIDRsAllowed = append(c.CIDRsAllowed, ipNet(netip.PrefixFrom(self.Addr(), self.Addr().BitLen())))
	}
	for _, p := range n.options.Allow {
		c.CIDRsAllowed = append(c.CIDRsAllowed, ipNet(p))
	}
	return c
}

// streamTimeout limits every exchange over TCP.
const streamTimeout = 2 * time.Second

func ipNet(p netip.Prefix) net.IPNet {
	return net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func (d delegate) NodeMeta(int) []byte {
	f := d.n.facts
	return putMeta(nil, &meta{
		Incarnation: f.incarnation,
		Colo:        f.colo,
		Version:     f.version,
		Addrs:       d.n.ownAddrs(),
		DNS:         d.n.options.DNS,
	})
}

func (d delegate) LocalState(bool) []byte {
	return putSnapshot(header(kindSnapshot), d.n.facts.snapshot(d.n.now()))
}

func (d delegate) MergeRemoteState(msg []byte, _ bool) {
	k, r, err := splitHeader(msg)
	if err == nil && k == kindSnapshot {
		s := r.snapshot()
		if err = r.end(); err == nil {
			d.n.facts.mergeSnapshot(s, d.n.now())
			return
		}
	}

	d.n.dropped.Add(1)
}

func (d delegate) NotifyMsg(msg []byte) {
	if err := d.n.receive(msg); err != nil {
		d.n.dropped.Add(1)
	}
}

func (d delegate) NotifyJoin(node *memberlist.Node) { d.n.memberAlive(node) }

func (d delegate) NotifyUpdate(node *memberlist.Node) { d.n.memberAlive(node) }

func (d delegate) NotifyLeave(node *memberlist.Node) {
	if node.Name != d.n.options.Name {
		d.n.facts.memberGone(node.Name, d.n.now())
	}
}

func (n *Node) memberAlive(node *memberlist.Node) {
	if node.Name == n.options.Name {
		return
	}

	m, err := readMeta(node.Meta)
	if err != nil {
		m = meta{unreadable: true}
		n.dropped.Add(1)
	}
	n.facts.memberAlive(node.Name, addrPort(node.Addr, node.Port), m, n.now())
}

// NotifyAlive refuses new members when the member table is full, because memberlist itself has no limit.
func (d delegate) NotifyAlive(node *memberlist.Node) error {
	if node.Name == d.n.options.Name || d.n.facts.hasCapacity(node.Name, d.n.now()) {
		return nil
	}
	return errTooManyMembers
}

var errTooManyMembers = errors.New("the cluster has too many members")

func addrPort(ip net.IP, port uint16) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(addr.Unmap(), port)
}

func recipient(name string, addr netip.AddrPort) *memberlist.Node {
	return &memberlist.Node{Name: name, Addr: net.IP(addr.Addr().AsSlice()), Port: addr.Port()}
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
