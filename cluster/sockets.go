package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"leeward/internal/util"
	"leeward/internal/virtual"
)

// sockets is the real transport: a UDP socket and a TCP listener at one address. It replaces memberlist's transport,
// which allocates 64 KiB for every packet, hides the cause of errors, and does not limit streams.
type sockets struct {
	gate      *gate
	localAddr netip.AddrPort // local address
	udp       virtual.PacketConn
	tcp       net.Listener
	host      virtual.Host // nil: the sockets are real
	packets   chan *memberlist.Packet
	conns     chan net.Conn
	ctx       context.Context // ends when the transport is closed, which aborts dialling
	stop      context.CancelFunc
	all       sync.WaitGroup

	mu         sync.Mutex
	streams    map[*stream]bool // streams that are open
	lastStream uint64           // number of the newest stream
	budget     int              // octets that all incoming streams together may still read
}

// openSockets opens a transport. If it gets a UDP and a TCP socket that are already open, it uses them.
func openSockets(ctx context.Context, listen netip.AddrPort, g *gate, open Sockets) (transport, error) {
	t := &sockets{
		host:    virtual.HostOf(ctx),
		gate:    g,
		packets: make(chan *memberlist.Packet, 64),
		conns:   make(chan net.Conn),
		streams: map[*stream]bool{},
		budget:  maxStreamed,
	}

	var err error
	if len(open.UDP)+len(open.TCP) > 0 {
		err = t.inherit(open)
	} else {
		err = t.listen(listen)
	}
	for range 9 { // a port that is free for TCP may be in use for UDP
		if listen.Port() != 0 || !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
		err = t.listen(listen)
	}
	if err != nil {
		return nil, err
	}

	at := t.udp.LocalAddr().(*net.UDPAddr).AddrPort()
	t.localAddr = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	t.udp.SetReadBuffer(2 << 20) // the system may grant less

	t.ctx, t.stop = context.WithCancel(context.Background())
	t.all.Go(t.readPackets)
	t.all.Go(t.acceptStreams)
	return t, nil
}

func (t *sockets) listen(at netip.AddrPort) (err error) {
	if t.host != nil {
		t.udp, t.tcp, err = t.host.Listen(at)
		return err
	}

	family := "" // both families if the address is ::
	if at.Addr().Is4() {
		family = "4" // otherwise 0.0.0.0 would mean both families
	}

	if t.tcp, err = net.ListenTCP("tcp"+family, net.TCPAddrFromAddrPort(at)); err != nil {
		return err
	}

	port := t.tcp.Addr().(*net.TCPAddr).AddrPort().Port()
	udpAddr := net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), port))
	if t.udp, err = net.ListenUDP("udp"+family, udpAddr); err != nil {
		t.tcp.Close()
	}
	return err
}

func (t *sockets) bound() netip.AddrPort { return t.localAddr }

func (t *sockets) readPackets() {
	buf := make([]byte, maxPacket+1)
	for {
		size, from, err := t.udp.ReadFromUDPAddrPort(buf)
		if err != nil {
			if t.backOff(err) {
				return
			}
			continue
		}

		from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
		if !t.gate.admits(buf[:size], from.Addr()) {
			continue
		}

		p := &memberlist.Packet{
			Buf:       slices.Clone(buf[:size]),
			From:      net.UDPAddrFromAddrPort(from),
			Timestamp: time.Now(),
		}
		select {
		case t.packets <- p:
		case <-t.ctx.Done():
			return
		}
	}
}

func (t *sockets) acceptStreams() {
	for {
		conn, err := t.tcp.Accept()
		if err != nil {
			if t.backOff(err) {
				return
			}
			continue
		}

		from := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		s := t.admit(conn, from)
		if s == nil {
			conn.Close()
			continue
		}

		select {
		case t.conns <- s:
		case <-t.ctx.Done():
			s.Close()
			return
		}
	}
}

// backOff waits briefly after a socket error, such as too many open files, and reports whether the transport is closed.
func (t *sockets) backOff(err error) bool {
	if errors.Is(err, net.ErrClosed) {
		return true
	}
	select {
	case <-time.After(10 * time.Millisecond):
		return false
	case <-t.ctx.Done():
		return true
	}
}

func (t *sockets) send(packet []byte, p path) error {
	var control []byte
	switch {
	case !p.from.IsValid():
	case p.from.Is4():
		control = (&ipv4.ControlMessage{Src: p.from.AsSlice()}).Marshal()
	default:
		control = (&ipv6.ControlMessage{Src: p.from.AsSlice()}).Marshal()
	}

	_, _, err := t.udp.WriteMsgUDPAddrPort(packet, control, p.to)
	return err
}

func (t *sockets) PacketCh() <-chan *memberlist.Packet { return t.packets }

func (t *sockets) StreamCh() <-chan net.Conn { return t.conns }

func (t *sockets) dial(ctx context.Context, p path) (net.Conn, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(t.ctx, stop)()

	from := p.from
	if !from.IsValid() && !t.localAddr.Addr().IsUnspecified() {
		from = t.localAddr.Addr() // the same source as for packets
	}
	var d net.Dialer
	if from.IsValid() {
		d.LocalAddr = &net.TCPAddr{IP: from.AsSlice()}
	}

	conn, err := virtual.Dial(virtual.With(ctx, t.host), &d, "tcp", p.to.String())
	if err != nil {
		return nil, err
	}

	if s := t.track(conn, false, p.to.Addr()); s != nil {
		return s, nil
	}
	conn.Close()
	return nil, net.ErrClosed
}

// Shutdown closes all sockets and waits for the goroutines.
func (t *sockets) Shutdown() error {
	t.mu.Lock()
	t.stop()
	open := make([]*stream, 0, len(t.streams))
	for s := range t.streams {
		open = append(open, s)
	}
	t.mu.Unlock()

	t.tcp.Close()
	t.udp.Close()
	for _, s := range open {
		s.Close()
	}

	t.all.Wait()
	return nil
}

// Sockets has the descriptors of the gossip sockets: one UDP socket, and one listening TCP socket.
type Sockets struct{ UDP, TCP []int }

// close closes descriptors that are not needed.
func (s Sockets) close() {
	for _, fd := range slices.Concat(s.UDP, s.TCP) {
		_ = syscall.Close(fd) // an error cannot lose data
	}
}

// inherit takes over open sockets.
func (t *sockets) inherit(open Sockets) error {
	udp, tcp := open.UDP, open.TCP
	if len(udp) != 1 || len(tcp) != 1 {
		return fmt.Errorf("inherited %d UDP and %d TCP sockets, expected one of each", len(udp), len(tcp))
	}

	listener, err := util.Inherit(tcp[0], "gossip", net.FileListener)
	if err != nil {
		return err
	}
	conn, err := util.Inherit(udp[0], "gossip", net.FilePacketConn)
	if err != nil {
		return errors.Join(err, listener.Close())
	}

	var isTCP, isUDP bool
	t.tcp, isTCP = listener.(*net.TCPListener)
	t.udp, isUDP = conn.(*net.UDPConn)
	if !isTCP || !isUDP {
		err := errors.New("the inherited sockets are not a UDP and a listening TCP socket")
		return errors.Join(err, listener.Close(), conn.Close())
	}
	return nil
}

// duplicates returns new descriptors of the same sockets. No waiting data is lost.
func (t *sockets) duplicates() (copied Sockets, err error) {
	if copied.UDP, err = util.AppendDuplicate(nil, t.udp.(syscall.Conn)); err == nil {
		copied.TCP, err = util.AppendDuplicate(nil, t.tcp.(syscall.Conn))
	}
	return copied, err
}
