//go:build !linux

package dnsserver

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"

	"leeward/internal/util"
)

type udpSocket struct {
	conn  *net.UDPConn
	loops atomic.Uint32 // iterations of the loop that reads the socket
}

// newUDPSocket takes over a connection.
func newUDPSocket(conn *net.UDPConn) (*udpSocket, error) { return &udpSocket{conn: conn}, nil }

// inheritUDPSocket uses an inherited socket.
func inheritUDPSocket(fd int, _ netip.Addr) (*udpSocket, error) {
	conn, err := util.Inherit(fd, "udp", net.FilePacketConn)
	if err != nil {
		return &udpSocket{conn: new(net.UDPConn)}, err
	}
	udp, ok := conn.(*net.UDPConn)
	if !ok {
		err := errors.Join(errors.New("an inherited socket is not a UDP socket"), conn.Close())
		return &udpSocket{conn: new(net.UDPConn)}, err
	}
	return &udpSocket{conn: udp}, nil
}

// canSharePort is false, because only Linux distributes queries over sockets that share a UDP port.
const canSharePort = false

// socketOptions sets nothing on this system.
func socketOptions(netip.Addr) func(network, address string, c syscall.RawConn) error { return nil }

// duplicateFD returns a new descriptor of the socket.
func (s *udpSocket) duplicateFD() (copied int, err error) {
	err = util.WithDescriptor(s.conn, func(fd int) error {
		copied, err = dupFD(fd)
		return err
	})
	return copied, err
}

// wake does nothing: on this system, the loop runs after each receiveTimeout anyway.
func (s *udpSocket) wake() {}

func (s *udpSocket) close() { _ = s.conn.Close() }

// setReceiveBuffer sets the size of the receive buffer. It keeps the old size if the system does not permit the new
// one.
func (s *udpSocket) setReceiveBuffer(size int) error {
	_ = s.conn.SetReadBuffer(size)
	return nil
}

// receiveBuffer returns 0: unknown on this system.
func (s *udpSocket) receiveBuffer() int { return 0 }

// countOverflows returns 0: unknown on this system.
func (s *udpSocket) countOverflows() uint64 { return 0 }
