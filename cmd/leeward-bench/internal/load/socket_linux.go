package load

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"leeward/cmd/leeward-bench/internal/wire"
)

// source returns the address of the i-th client. All clients have different addresses, so the server must locate each one.
func (o Options) source(i int) netip.Addr {
	network := o.Server.Addr().As4()[0] // of loopback
	if o.Wire != nil {
		network = wire.Clients.Addr().As4()[0]
	}
	return netip.AddrFrom4([4]byte{network, byte(1 + i*37%250), byte(i * 91), byte(1 + i)})
}

// open creates a socket, binds it to the client's address, and connects it to the server. Only connecting may block, for a moment.
func open(kind int, server netip.AddrPort, from netip.Addr) (int, error) {
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("socket: %w", err)
	}
	// Let connect choose the port, not bind: with many connections, bind would run out of ports.
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	const space = 4 << 20
	if kind == unix.SOCK_DGRAM && unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, space) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, space)
	}
	err = unix.Bind(fd, &unix.SockaddrInet4{Addr: from.As4()})
	if err == nil {
		err = unix.Connect(fd, &unix.SockaddrInet4{Addr: server.Addr().As4(), Port: int(server.Port())})
	}
	if err == nil {
		err = unix.SetNonblock(fd, true)
	}
	if err != nil {
		unix.Close(fd)
		return 0, fmt.Errorf("connection from %s to %s: %w", from, server, err)
	}
	return fd, nil
}

// poller waits for data on several sockets.
type poller struct {
	fd     int
	events [64]unix.EpollEvent
}

func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll: %w", err)
	}
	return &poller{fd: fd}, nil
}

func (p *poller) close() { unix.Close(p.fd) }

// add makes wait() return i when fd is readable.
func (p *poller) add(fd, i int) error {
	return unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)})
}

// wait returns the readable sockets, or none after the timeout. The slice is valid until the next call.
func (p *poller) wait(milliseconds int) ([]unix.EpollEvent, error) {
	n, err := unix.EpollWait(p.fd, p.events[:], milliseconds)
	if err == unix.EINTR {
		return nil, nil
	}
	return p.events[:max(n, 0)], err
}

// run runs work() on a new thread that is bound to one processor, in the network of the clients.
func (o Options) run(work func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with its goroutine
		var set unix.CPUSet
		set.Set(o.CPU)
		if err := unix.SchedSetaffinity(0, &set); err != nil {
			done <- err
			return
		}
		done <- o.Wire.AtClients(work)
	}()
	return <-done
}

// clock measures the time since its creation.
type clock time.Time

func newClock() clock { return clock(time.Now()) }

func (c clock) now() time.Duration { return time.Since(time.Time(c)) }

// batchSize is the maximum number of packets per system call.
const batchSize = 32

// packetSize is the size of a receive buffer: more than any UDP response in a benchmark.
const packetSize = 4096

// header is struct mmsghdr of recvmmsg(2) and sendmmsg(2).
type header struct {
	unix.Msghdr
	size uint32
}

// batch contains the packets of one system call.
type batch struct {
	headers [batchSize]header
	vectors [batchSize]unix.Iovec
	buffers [batchSize][]byte
	control [batchSize][stampSize]byte // arrival time; see enableTimestamps
}

func newBatch() *batch {
	b := new(batch)
	for i := range b.headers {
		b.buffers[i] = make([]byte, packetSize)
		b.vectors[i].Base = &b.buffers[i][0]
		b.headers[i].Iov = &b.vectors[i]
		b.headers[i].SetIovlen(1)
	}
	return b
}

// receive reads the waiting packets of a socket and returns their number.
func (b *batch) receive(fd int) (int, error) {
	for i := range b.vectors {
		b.vectors[i].SetLen(packetSize)
		b.headers[i].SetControllen(stampSize)
		b.headers[i].Control = &b.control[i][0]
	}
	n, err := call(unix.SYS_RECVMMSG, fd, &b.headers[0], batchSize)
	if err == unix.EAGAIN || err == unix.EINTR || err == unix.ECONNREFUSED {
		return 0, nil // ECONNREFUSED: if the server has exited, its queries time out
	}
	return n, err
}

// packet returns the i-th received packet.
func (b *batch) packet(i int) []byte { return b.buffers[i][:b.headers[i].size] }

// set copies a query with an ID into the i-th packet to send.
func (b *batch) set(i int, wire []byte, id uint16) {
	n := copy(b.buffers[i], wire)
	b.buffers[i][0], b.buffers[i][1] = byte(id>>8), byte(id)
	b.vectors[i].SetLen(n)
}

// send sends the first n packets. Packets that the kernel rejects count as lost.
func (b *batch) send(fd, n int) error {
	for at := 0; at < n; {
		sent, err := call(unix.SYS_SENDMMSG, fd, &b.headers[at], n-at)
		switch err {
		case nil:
			at += sent
		case unix.EINTR, unix.ECONNREFUSED: // the error belongs to an earlier packet: try again
		case unix.EAGAIN, unix.ENOBUFS:
			return nil
		default:
			return err
		}
	}
	return nil
}

// call calls recvmmsg or sendmmsg. It never blocks, so it can bypass the Go scheduler.
func call(which uintptr, fd int, first *header, n int) (int, error) {
	r, _, errno := unix.RawSyscall6(which, uintptr(fd), uintptr(unsafe.Pointer(first)), uintptr(n), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(r), nil
}

// stampSize is the buffer size for a control message with a timestamp.
const stampSize = 64

// enableTimestamps makes the kernel record the arrival time of each packet, so that it does not matter when the generator reads the
// socket.
func enableTimestamps(fd int) error {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1)
}

// arrivalTime returns the arrival time of the i-th received packet as wall clock time. Without a timestamp, ok is false.
func (b *batch) arrivalTime(i int) (at time.Time, ok bool) {
	control := b.control[i][:]
	const header = unix.SizeofCmsghdr
	if int(b.headers[i].Controllen) < header+16 || binary.NativeEndian.Uint32(control[header-4:]) != unix.SCM_TIMESTAMPNS {
		return time.Time{}, false
	}
	return time.Unix(int64(binary.NativeEndian.Uint64(control[header:])), int64(binary.NativeEndian.Uint64(control[header+8:]))), true
}
