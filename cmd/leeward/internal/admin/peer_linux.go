package admin

import (
	"net"

	"golang.org/x/sys/unix"

	"leeward/internal/util"
)

// credentials returns user and process of the peer (SO_PEERCRED in unix(7)).
func credentials(conn net.Conn) (uid uint32, pid int32, ok bool) {
	c, isUnix := conn.(*net.UnixConn)
	if !isUnix {
		return 0, 0, false
	}
	var cred *unix.Ucred
	err := util.WithDescriptor(c, func(fd int) (err error) {
		cred, err = unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
		return err
	})
	if err != nil {
		return 0, 0, false
	}
	return cred.Uid, cred.Pid, true
}

// hungUp reports whether the peer has closed a connection, even if there is unread data. On a Unix socket, the peer may have closed
// only its sending side, and still counts as connected. With TCP, both cases look the same, and the peer counts as gone.
func hungUp(fd int) bool {
	asked := []unix.PollFd{{Fd: int32(fd)}} // POLLHUP and POLLERR are always reported
	if domain, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN); err != nil || domain != unix.AF_UNIX {
		asked[0].Events = unix.POLLRDHUP
	}
	n, err := unix.Poll(asked, 0)
	return err == nil && n > 0
}
