//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// The pace of a flood. Every floodPause, each node gets floodBursts bursts of floodBurst queries.
const (
	floodPause   = 10 * time.Millisecond
	floodBursts  = 34
	floodBurst   = 64 // the most that Linux splits
	floodSources = 16 // number of addresses that query each address of a node

	floodedPercent = 10 // processor time of a node
)

// Flood sends far more queries to all name servers than they can answer, until ctx ends. Nobody reads the answers. From now on,
// each node gets only a part of a processor, so that it cannot starve the others, and the flood needs only the rest.
func (l *Lab) Flood(ctx context.Context) error {
	for colo, n := range l.Nodes {
		group, err := newQuota(colo, floodedPercent)
		if err != nil {
			return fmt.Errorf("limiting the processor time of a node: %w", err)
		}
		l.helpers = append(l.helpers, group)
		if err := group.limit(n.process); err != nil {
			return err
		}
	}
	conns := map[string][]net.Conn{} // by colo
	for source := range byte(floodSources) {
		for i, u := range l.World.Uplinks() {
			eye := l.World.Eyeballs[i%len(l.World.Eyeballs)]
			conn, err := l.namespaces[eye.Name].Dial(ctx, "udp4", eye.Host(plan.FloodHost+source).String(), netip.AddrPortFrom(l.World.Server(u), 53).String())
			if err != nil {
				return err
			}
			if err := prepareFlood(conn); err != nil {
				return fmt.Errorf("preparing a socket for the flood: %w", err)
			}
			conns[u.Colo] = append(conns[u.Colo], conn)
		}
	}
	l.tasks.Go(func() { flood(ctx, conns) })
	return nil
}

// flood writes bursts to the connections of each colo in turn.
func flood(ctx context.Context, conns map[string][]net.Conn) {
	n := 0
	for range util.NowAndEvery(ctx, floodPause) {
		burst := newBurst()
		for _, list := range conns {
			for i := range floodBursts {
				_, _ = list[(n+i)%len(list)].Write(burst) // fails while an upstream is broken
			}
		}
		n += floodBursts
	}
	for _, list := range conns {
		for _, c := range list {
			c.Close()
		}
	}
}

// prepareFlood makes the system split each written burst into queries, and drop all answers.
func prepareFlood(conn net.Conn) error {
	program, err := bpf.Assemble([]bpf.Instruction{bpf.RetConstant{Val: 0}})
	if err != nil {
		return err
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: program[0].Op, K: program[0].K}}
	return util.WithDescriptor(conn.(syscall.Conn), func(fd int) error {
		return errors.Join(unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll),
			unix.SetsockoptInt(fd, unix.SOL_UDP, unix.UDP_SEGMENT, len(newBurst())/floodBurst))
	})
}

// newBurst returns queries of equal size: half of them for a steered name, the others for random names.
func newBurst() (burst []byte) {
	query, err := newQuery("failover."+plan.Origin+".", dns.TypeA, netip.Prefix{}).Pack()
	if err != nil {
		panic(err) // the name is wrong
	}
	const label = 12 + 1 // octets before the first letter of the name
	for i := range floodBurst {
		burst = append(burst, query...)
		if i%2 == 0 {
			continue
		}
		name, random := burst[len(burst)-len(query)+label:], rand.Uint64()
		for k := range len("failover") {
			name[k] = 'a' + byte(random>>(8*k))%26
		}
	}
	return burst
}
