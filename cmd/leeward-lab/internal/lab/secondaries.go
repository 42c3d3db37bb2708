//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"

	"leeward/cmd/leeward-lab/internal/plan"
)

// StartSecondaries starts BIND and Knot. The laboratory must be bare, because they have the addresses of resolvers.
func (l *Lab) StartSecondaries() error {
	for _, s := range plan.Secondaries() {
		if _, err := exec.LookPath(s.Command[0]); err != nil {
			return fmt.Errorf("missing program %s: apt-get install bind9 knot", s.Command[0])
		}
		dir := filepath.Join(l.Dir, s.Name)
		file := filepath.Join(dir, s.Name+".conf")
		if err := write(file, s.Configuration(l.World, dir)); err != nil {
			return err
		}

		p, err := start(l.namespaces[s.Eyeball.Name], dir, logFile, nil, s.Command[0], append(s.Command[1:], file)...)
		if err != nil {
			return err
		}
		l.helpers = append(l.helpers, p)
	}
	return nil
}

// DialServer connects to a secondary, or to the node in a colo. It does so from the server's own network, so that no
// fault matters.
func (l *Lab) DialServer(ctx context.Context, server, network string) (net.Conn, error) {
	for _, s := range plan.Secondaries() {
		if s.Name == server {
			to := netip.AddrPortFrom(s.Addr(), 53)
			return l.namespaces[s.Eyeball.Name].Dial(ctx, network, s.Addr().String(), to.String())
		}
	}
	return l.dialInside(ctx, server, network)
}
