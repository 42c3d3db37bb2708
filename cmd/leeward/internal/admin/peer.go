package admin

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// peers is a listener for a Unix socket. The remote address of a connection is the process at the other end, so that HTTP handlers can
// see it.
type peers struct{ net.Listener }

func (l peers) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return peerConn{conn}, nil
}

type peerConn struct{ net.Conn }

// RemoteAddr asks the system for the peer. The server calls this method once for each connection.
func (c peerConn) RemoteAddr() net.Addr {
	uid, pid, ok := credentials(c.Conn)
	if !ok {
		return peerAddr("")
	}
	return peerAddr(fmt.Sprintf("%d %d", uid, pid))
}

// peerAddr is "UID PID", or "".
type peerAddr string

func (a peerAddr) Network() string { return "unix" }
func (a peerAddr) String() string  { return string(a) }

// socketCaller returns the system user at a peerAddr, who has all roles.
func socketCaller(addr string) Caller {
	uid, pid, ok := strings.Cut(addr, " ")
	if _, err := strconv.ParseUint(uid, 10, 32); !ok || err != nil {
		return Caller{Role: RoleAdmin, Way: BySocket, From: "socket"}
	}

	who := Caller{Name: "uid " + uid, Role: RoleAdmin, Way: BySocket, From: "uid " + uid + ", pid " + pid}
	if u, err := user.LookupId(uid); err == nil {
		who.Name = u.Username
	}
	return who
}

// withConnection lets api.StillWanted check the connection of a request.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	return api.WithClient(ctx, func() bool { return closedByPeer(conn) })
}

// closedByPeer reports whether the other side has closed a connection.
func closedByPeer(conn net.Conn) (closed bool) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if local, ok := conn.(peerConn); ok {
		conn = local.Conn
	}
	c, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	err := util.WithDescriptor(c, func(fd int) error {
		closed = hungUp(fd)
		return nil
	})
	return closed || err != nil // after an error, this side has closed the connection
}
