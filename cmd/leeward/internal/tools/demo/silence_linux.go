package demo

import (
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// setSilent makes the kernel drop all packets for a listener, as a failed upstream does, or accept them again.
func setSilent(l *net.TCPListener, isSilent bool) error {
	conn, err := l.SyscallConn()
	if err != nil {
		return err
	}

	keep := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K} // K is the number of bytes to keep
	if !isSilent {
		keep.K = ^uint32(0)
	}

	var refusal error
	err = conn.Control(func(fd uintptr) {
		program := &unix.SockFprog{Len: 1, Filter: &keep}
		refusal = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program)
	})
	return errors.Join(err, refusal)
}
