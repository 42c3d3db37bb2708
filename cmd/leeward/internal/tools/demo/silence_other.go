//go:build !linux

package demo

import "net"

// setSilent does nothing, because only Linux has filters for sockets. Connections succeed, and only pages hang. Nodes
// take longer to find that.
func setSilent(*net.TCPListener, bool) error { return nil }
