package dnsserver

import (
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// udpSocket is a blocking UDP socket that bypasses the runtime's network poller while it is busy. The poller would wake
// up for every datagram, which costs more than the answer.
type udpSocket struct {
	mu           sync.Mutex    // locked to close the socket, and for calls from outside the loop
	fd           int           // -1: closed
	dropsAtClose uint64        // result of socketDrops when the socket was closed
	loops        atomic.Uint32 // iterations of the loop that reads the socket
	idle         *idleWaiter   // nil: the socket could not be prepared
}

// newUDPSocket takes the socket from a connection and closes the connection.
func newUDPSocket(conn *net.UDPConn) (*udpSocket, error) {
	s := &udpSocket{fd: -1}
	raw, err := conn.SyscallConn()
	if err == nil {
		err = s.takeFD(raw)
	}
	if err == nil {
		s.idle, err = newIdleWaiter(s.fd)
	}
	return s, errors.Join(err, conn.Close())
}

// inheritUDPSocket uses an inherited socket, which is bound to the address at.
func inheritUDPSocket(fd int, at netip.Addr) (*udpSocket, error) {
	s := &udpSocket{fd: fd}
	if err := setOptions(fd, at); err != nil {
		return s, err
	}

	idle, err := newIdleWaiter(fd)
	if err != nil {
		return s, err
	}
	s.idle = idle
	return s, unix.SetNonblock(fd, false)
}

// wake makes the loop of the socket run soon, even without a query.
func (s *udpSocket) wake() { s.idle.interrupt() }

// canSharePort is true because Linux distributes queries over the sockets that share a UDP port (SO_REUSEPORT).
const canSharePort = true

// socketOptions prepares a UDP socket to share its port.
func socketOptions(addr netip.Addr) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		var err error
		ctlErr := c.Control(func(fd uintptr) {
			if err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1); err == nil {
				err = setOptions(int(fd), addr)
			}
		})
		if ctlErr != nil {
			return ctlErr
		}
		return err
	}
}

// ignorePathMTU makes a socket ignore ICMP messages about the path MTU. With a forged message, an attacker could force
// answers into fragments, and then poison a resolver with a forged second fragment. ignorePathMTU ignores errors, so
// that the server also starts in a sandbox that lacks this option.
//
// IPv6 needs no such protection for answers of up to 1,232 octets, which fit every path. Larger answers need the ICMP
// messages, because IPv6 routers do not fragment.
func ignorePathMTU(fd int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_OMIT) // IPv6 may carry IPv4, too
}

// setOptions prepares a new or inherited socket. A socket on a wildcard address must report the destination of each
// packet, because the reply must come from that address.
func setOptions(fd int, addr netip.Addr) error {
	ignorePathMTU(fd)

	switch {
	case !addr.IsUnspecified():
		return nil
	case addr.Is4():
		return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
	default:
		return unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1)
	}
}

// duplicateFD returns a new descriptor of the socket.
func (s *udpSocket) duplicateFD() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return dupFD(s.fd)
}

func (s *udpSocket) takeFD(raw syscall.RawConn) (err error) {
	controlErr := raw.Control(func(fd uintptr) {
		if s.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0); err == nil {
			err = unix.SetNonblock(s.fd, false)
		}
	})
	return errors.Join(controlErr, err)
}

// close closes the socket. Its loop must have ended.
func (s *udpSocket) close() {
	s.mu.Lock()

	defer s.mu.Unlock()
	if s.fd >= 0 {
		s.dropsAtClose = socketDrops(s.fd)
		_ = unix.Close(s.fd)
	}
	s.fd = -1
	if s.idle != nil {
		_ = s.idle.file.Close()
	}
}

// setReceiveBuffer sets the size of the receive buffer. Root may exceed net.core.rmem_max.
func (s *udpSocket) setReceiveBuffer(size int) error {
	if unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, size) == nil {
		return nil
	}
	return unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, size)
}

// receiveBuffer returns the size of the receive buffer. The system reports twice the size, because it adds the memory
// for its own data (socket(7)).
func (s *udpSocket) receiveBuffer() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	size, err := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUF)
	if err != nil {
		return 0
	}
	return size / 2
}

// memInfo has the counters of SO_MEMINFO. The constants are indexes (SK_MEMINFO_* in linux/sock_diag.h).
type memInfo [9]uint32

const (
	memReceived      = 0 // memory of waiting datagrams
	memReceiveBuffer = 1 // limit of memReceived
	memDrops         = 8
)

// countOverflows returns the number of datagrams that were dropped because the receive buffer was full.
func (s *udpSocket) countOverflows() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return s.dropsAtClose
	}
	return socketDrops(s.fd)
}

func socketDrops(fd int) uint64 { return uint64(readMemInfo(uintptr(fd))[memDrops]) }

// readMemInfo returns the counters of a socket, or zeros if the system does not have them.
func readMemInfo(fd uintptr) (info memInfo) {
	size := uint32(unsafe.Sizeof(info))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return info
}
