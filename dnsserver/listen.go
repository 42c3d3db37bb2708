package dnsserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"leeward/internal/util"
)

// Sockets configures the UDP sockets of a Listener. The zero value has good defaults.
type Sockets struct {
	// Count is the number of UDP sockets that share the port, each with its own loop. 0 means one per processor. On
	// systems that cannot share ports, it is always 1.
	Count int

	// Batch is the maximum number of queries to receive with one system call. 0 means 32. On systems without such a
	// call, it is always 1.
	Batch int

	ReceiveBuffer int // receive buffer of each socket in octets; 0: 4 MiB, or less if the system does not permit that

	UDP, TCP []int // inherited descriptors of sockets bound to the address; none: Listen opens new sockets
}

// defaultBatch is the default of Sockets.Batch. Smaller batches need more system calls. Larger batches delay answers
// for so long that waiting clients go to sleep.
const defaultBatch = 32

// defaultReceiveBuffer is the default of Sockets.ReceiveBuffer. It holds about 7,000 queries, or 20 ms of full load.
// Linux's default holds only 190, and more than that arrive while a loop waits for a busy processor.
const defaultReceiveBuffer = 4 << 20

// Listener contains the UDP and TCP sockets of one address.
type Listener struct {
	addr    netip.AddrPort
	sockets Sockets
	udp     []*udpSocket
	tcp     *net.TCPListener

	transport Transport // protocol on the connections of tcp: TCP or TLS
}

// Addr returns the address. Its port is never 0.
func (l *Listener) Addr() netip.AddrPort { return l.addr }

// Listen opens the sockets of an address. Port 0 selects a port that is free for both UDP and TCP.
func Listen(addr netip.AddrPort, sockets Sockets) (*Listener, error) {
	const tries = 20 // a port that is free for TCP may be in use for UDP
	for try := 1; ; try++ {
		l, err := listen(addr, sockets)
		if err == nil || addr.Port() != 0 || try == tries {
			return l, err
		}
	}
}

func listen(addr netip.AddrPort, sockets Sockets) (*Listener, error) {
	l := &Listener{sockets: sockets, transport: TCP}
	if err := l.open(addr); err != nil {
		l.Close()
		return nil, listenError("dns.listen", addr, err)
	}
	return l, nil
}

// listenError explains an error to the operator. key is the configuration key that has the address.
func listenError(key string, addr netip.AddrPort, err error) error {
	var op *net.OpError
	switch {
	case errors.Is(err, syscall.EADDRINUSE) && errors.As(err, &op):
		return fmt.Errorf("%s: %s is in use by another program (%s)", key, addr, strings.ToUpper(op.Net[:3]))
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("%s: no permission to listen on %s (ports below 1024 require root or CAP_NET_BIND_SERVICE)",
			key, addr)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("%s: %s is not an address of this host", key, addr)
	case errors.Is(err, syscall.EAFNOSUPPORT):
		return fmt.Errorf("%s: this host does not support the address family of %s", key, addr)
	}
	return fmt.Errorf("%s: %s: %w", key, addr, err)
}

// familyOf returns "4" or "6", the suffix for "udp" or "tcp". "udp6" and "tcp6" also set IPV6_V6ONLY, so that 0.0.0.0
// and [::] can be used together.
func familyOf(addr netip.AddrPort) string {
	if addr.Addr().Is6() {
		return "6"
	}
	return "4"
}

func (l *Listener) open(addr netip.AddrPort) error {
	if err := l.openTCP(addr); err != nil {
		return err
	}

	if len(l.sockets.UDP) > 0 {
		return l.inheritUDP()
	}

	// Check first whether another program uses this port. Sockets with SO_REUSEPORT would not notice it.
	exclusive, err := net.ListenUDP("udp"+familyOf(addr), net.UDPAddrFromAddrPort(l.addr))
	if err != nil {
		return err
	}
	if !canSharePort {
		return l.addConn(exclusive)
	}
	if err := exclusive.Close(); err != nil {
		return err
	}

	config := net.ListenConfig{Control: socketOptions(addr.Addr())}
	for range cmp.Or(l.sockets.Count, runtime.GOMAXPROCS(0)) {
		conn, err := config.ListenPacket(context.Background(), "udp"+familyOf(addr), l.addr.String())
		if err != nil {
			return err
		}
		if err := l.addConn(conn.(*net.UDPConn)); err != nil {
			return err
		}
	}
	return nil
}

func (l *Listener) addConn(conn *net.UDPConn) (err error) {
	s, err := newUDPSocket(conn)
	return l.addSocket(s, err)
}

func (l *Listener) addSocket(s *udpSocket, err error) error {
	l.udp = append(l.udp, s)
	if err == nil {
		err = s.setReceiveBuffer(cmp.Or(l.sockets.ReceiveBuffer, defaultReceiveBuffer))
	}
	return err
}

// openTCP opens the TCP socket, or uses an inherited one. Connections of an inherited socket may have keepalives, which
// cost a little.
func (l *Listener) openTCP(addr netip.AddrPort) (err error) {
	switch len(l.sockets.TCP) {
	case 0:
		l.tcp, err = listenTCP("tcp"+familyOf(addr), addr)
	case 1:
		l.tcp, err = inheritTCPListener(l.sockets.TCP[0])
	default:
		err = errors.New("more than one inherited TCP socket")
	}
	if err != nil {
		return err
	}

	l.addr = netip.AddrPortFrom(addr.Addr(), addrOf(l.tcp.Addr()).Port())
	return limitBuffers(l.tcp)
}

// tcpBufferSize is roughly how many octets the system buffers for a TCP connection, in each direction. The system's
// default is megabytes, even for clients that do not read.
const tcpBufferSize = 64 << 10

// limitBuffers sets the buffer sizes of a listener. New connections inherit them.
func limitBuffers(listener *net.TCPListener) error {
	return util.WithDescriptor(listener, func(fd int) (err error) {
		for _, option := range []int{unix.SO_SNDBUF, unix.SO_RCVBUF} {
			err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_SOCKET, option, tcpBufferSize))
		}
		return err
	})
}

// listenTCP opens a TCP socket without keepalives, which would need four more system calls for each connection. They
// are not useful, because idle connections are closed soon. Multipath TCP is off, because it makes all connections
// slower.
func listenTCP(network string, addr netip.AddrPort) (*net.TCPListener, error) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	l, err := config.Listen(context.Background(), network, addr.String())
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil
}

func inheritTCPListener(fd int) (*net.TCPListener, error) {
	listener, err := util.Inherit(fd, "tcp", net.FileListener)
	if err != nil {
		return nil, fmt.Errorf("taking over an open socket: %w", err)

	}
	tcp, ok := listener.(*net.TCPListener)
	if !ok {
		return nil, errors.Join(errors.New("an inherited socket is not a TCP socket"), listener.Close())
	}
	return tcp, nil
}

// inheritUDP uses the inherited UDP sockets. It opens no new sockets: they would take some of the queries, and the
// inherited sockets may not permit sharing the port.
func (l *Listener) inheritUDP() error {
	for _, fd := range l.sockets.UDP {
		s, err := inheritUDPSocket(fd, l.addr.Addr())
		if err := l.addSocket(s, err); err != nil {
			return fmt.Errorf("taking over an open socket: %w", err)
		}
	}
	return nil
}

// Duplicates returns new descriptors of the sockets for another process. That process also receives the data that is
// already in the buffers. The caller must close the descriptors, even if Duplicates returns an error.
func (l *Listener) Duplicates() (udp, tcp []int, err error) {
	for _, s := range l.udp {
		fd, err := s.duplicateFD()
		if err != nil {
			return udp, tcp, err
		}
		udp = append(udp, fd)
	}

	tcp, err = util.AppendDuplicate(nil, l.tcp)
	return udp, tcp, err
}

// dupFD duplicates a descriptor. Child processes do not inherit the new descriptor.
func dupFD(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

// ReceiveBuffer returns the size of the receive buffer of a UDP socket in octets, which may be smaller than requested.
// It is 0 if the system does not report it. The listener must not be for TLS.
func (l *Listener) ReceiveBuffer() int { return l.udp[0].receiveBuffer() }

// Overflowed returns the number of datagrams that the system dropped because a receive buffer was full.
func (l *Listener) Overflowed() (count uint64) {
	for _, s := range l.udp {
		count += s.countOverflows()
	}
	return count
}

// LoopCounts says how often each UDP loop of a listener has run. A working loop runs several times a second, even
// without queries.
type LoopCounts []uint32

// LoopCounts returns the current counts.
func (l *Listener) LoopCounts() LoopCounts {
	counts := make(LoopCounts, len(l.udp))
	for i, s := range l.udp {
		counts[i] = s.loops.Load()
	}
	return counts
}

// Advanced reports whether every loop has run since the counts in before were taken.
func (c LoopCounts) Advanced(before LoopCounts) bool {
	for i := range c {
		if i >= len(before) || c[i] == before[i] {
			return false
		}
	}
	return true
}

// Close closes all sockets.
func (l *Listener) Close() {
	for _, s := range l.udp {
		s.close()
	}
	if l.tcp != nil {
		_ = l.tcp.Close()
	}
}

// ListenTLS opens the socket of an address for DNS over TLS (RFC 7858), or uses an inherited one. The listener has no
// UDP sockets.
func ListenTLS(addr netip.AddrPort, inherited []int) (*Listener, error) {
	l := &Listener{transport: TLS, sockets: Sockets{TCP: inherited}}
	if err := l.openTCP(addr); err != nil {
		l.Close()
		return nil, listenError("dns.tls.listen", addr, err)
	}
	return l, nil
}

// addrOf converts the local or remote address of a TCP connection. It unmaps IPv4-mapped addresses.
func addrOf(end net.Addr) netip.AddrPort {
	tcp, _ := end.(*net.TCPAddr)
	return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
}
