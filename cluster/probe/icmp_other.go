//go:build !linux

package probe

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
)

// icmpErrors cannot find the sender of an error on this system. So every refusal counts as a refusal by the target's
// host.
type icmpErrors struct{}

func (icmpErrors) control(
	next func(network, address string, c syscall.RawConn) error,
) func(network, address string, c syscall.RawConn) error {
	return next
}

func (icmpErrors) close() {}

func (icmpErrors) senderOf() netip.Addr { return netip.Addr{} }

// dialEcho fails, because only raw sockets are used on this system.
func (*dialer) dialEcho(netip.Addr) (net.Conn, error) { return nil, errors.ErrUnsupported }
