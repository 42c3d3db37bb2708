//go:build !linux

package cluster

import (
	"net"
	"time"
)

// limitUnconfirmed does nothing: only Linux has such a limit.
func limitUnconfirmed(*net.TCPConn, time.Duration) {}
