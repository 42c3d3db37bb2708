package internet

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

const gossipPort = 7946 // Leeward's default

// Traffic counts the octets of IP packets, with their headers.
type Traffic struct {
	GossipUDP, GossipTCP int
	Other                int // mostly probes
}

func (t *Traffic) add(p packet) {
	switch {
	case p.isLaterFragment(): // it has no ports, but only gossip sends such large datagrams
		t.GossipUDP += len(p)
	case p.protocol() == unix.IPPROTO_UDP && p.hasPort(gossipPort):
		t.GossipUDP += len(p)
	case p.protocol() == unix.IPPROTO_TCP && p.hasPort(gossipPort):
		t.GossipTCP += len(p)
	default:
		t.Other += len(p)
	}
}

// packet is an IP packet from the kernel, so its headers are complete.
type packet []byte

func (p packet) isIPv4() bool            { return p[0]>>4 == 4 }
func (p packet) isLaterFragment() bool   { return binary.BigEndian.Uint16(p[6:])&0x1fff != 0 }
func (p packet) protocol() byte          { return p[9] }
func (p packet) source() netip.Addr      { return netip.AddrFrom4([4]byte(p[12:])) }
func (p packet) destination() netip.Addr { return netip.AddrFrom4([4]byte(p[16:])) }

func (p packet) hasPort(port uint16) bool {
	ports := p[4*(p[0]&0x0f):]
	return binary.BigEndian.Uint16(ports) == port || binary.BigEndian.Uint16(ports[2:]) == port
}
