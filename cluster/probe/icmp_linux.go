package probe

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
)

// icmpErrors finds out who sent the ICMP error that ended a connection attempt. Packet filters often reject with "port
// unreachable", which looks like a refusal by the host itself.
//
// The kernel stores such errors with the socket (IP_RECVERR), but package net closes a socket that failed to connect.
// So icmpErrors keeps a duplicate of the descriptor. The zero value has none.
type icmpErrors struct{ fd int }

// control returns a control function for a dialer, which keeps the socket open. The control function first calls next,
// unless next is nil.
func (i *icmpErrors) control(
	next func(network, address string, c syscall.RawConn) error,
) func(network, address string, c syscall.RawConn) error {
	return func(network, address string, c syscall.RawConn) error {
		if next != nil {
			if err := next(network, address, c); err != nil {
				return err
			}
		}

		var failed error
		err := c.Control(func(fd uintptr) { failed = i.watch(int(fd), network) })
		return errors.Join(err, failed)
	}
}

func (i *icmpErrors) watch(fd int, network string) (err error) {
	// If these options cannot be set, the sender stays unknown, and every refusal counts as a refusal by the target's
	// host.
	if network == "tcp6" {
		_ = syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_RECVERR, 1)
	} else {
		_ = syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, syscall.IP_RECVERR, 1)
	}

	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if i.fd, err = syscall.Dup(fd); err == nil {
		syscall.CloseOnExec(i.fd)
	}
	return err
}

func (i *icmpErrors) close() {
	if i.fd > 0 {
		_ = syscall.Close(i.fd) // nothing was written
	}
}

// senderOf returns the sender of the ICMP error, or the zero address.
func (i *icmpErrors) senderOf() netip.Addr {
	if i.fd <= 0 {
		return netip.Addr{}
	}

	oob := make([]byte, 512)
	_, n, _, _, err := syscall.Recvmsg(i.fd, nil, oob, syscall.MSG_ERRQUEUE|syscall.MSG_DONTWAIT)
	if err != nil {
		return netip.Addr{}
	}

	messages, err := syscall.ParseSocketControlMessage(oob[:n])
	if err != nil {
		return netip.Addr{}
	}

	for _, m := range messages {
		if m.Header.Level == syscall.IPPROTO_IP && m.Header.Type == syscall.IP_RECVERR ||
			m.Header.Level == syscall.IPPROTO_IPV6 && m.Header.Type == syscall.IPV6_RECVERR {
			return offender(m.Data)
		}
	}
	return netip.Addr{}
}

// offender returns the sender of an ICMP error. Its address follows the 16 octets of a struct sock_extended_err.
func offender(b []byte) netip.Addr {
	const origin, icmp, icmp6, address = 4, 2, 3, 16
	if len(b) < address+16 || b[origin] != icmp && b[origin] != icmp6 {
		return netip.Addr{}
	}

	b = b[address:]
	switch family := binary.NativeEndian.Uint16(b); {
	case family == syscall.AF_INET:
		return netip.AddrFrom4([4]byte(b[4:8]))
	case family == syscall.AF_INET6 && len(b) >= 24:
		return netip.AddrFrom16([16]byte(b[8:24])).Unmap()
	}
	return netip.Addr{}
}

// dialEcho opens an unprivileged ICMP socket. The process needs no capability for it, only a group in
// net.ipv4.ping_group_range.
func (d *dialer) dialEcho(addr netip.Addr) (net.Conn, error) {
	network, family, protocol := "ip4", syscall.AF_INET, syscall.IPPROTO_ICMP
	var to syscall.Sockaddr
	if addr.Is4() {
		to = &syscall.SockaddrInet4{Addr: addr.As4()}
	} else {
		network, family, protocol = "ip6", syscall.AF_INET6, syscall.IPPROTO_ICMPV6
		to = &syscall.SockaddrInet6{Addr: addr.As16()}
	}

	fd, err := syscall.Socket(family, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, protocol)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	file := os.NewFile(uintptr(fd), "icmp")
	defer file.Close() // the connection has a copy

	if d.control != nil {
		raw, _ := file.SyscallConn() // fails only for a nil file
		if err := d.control(network, addr.String(), raw); err != nil {
			return nil, err
		}
	}

	if err := syscall.Connect(fd, to); err != nil {
		return nil, os.NewSyscallError("connect", err)
	}
	return net.FileConn(file)
}
