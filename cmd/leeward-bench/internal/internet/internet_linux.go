package internet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"leeward/cmd/internal/netns"
	"leeward/internal/util"
)

const mtu = 1500

// Host is a network namespace with one line to all others.
type Host struct {
	*netns.Namespace
	addrs []netip.Addr
	line  *os.File
}

// Internet is a set of hosts. The zero value has none.
type Internet struct {
	hosts []*Host

	mu      sync.Mutex
	traffic Traffic
	cut     []netip.Addr
}

// Add creates a host, before Run. Its name must be unique in this process. Each address is in a /24.
func (n *Internet) Add(name string, addrs []netip.Addr) (*Host, error) {
	spaces, err := netns.Create([]string{name})
	if err != nil {
		return nil, err
	}
	h := &Host{Namespace: spaces[name], addrs: addrs}
	n.hosts = append(n.hosts, h)

	h.line, err = netns.In(h.Namespace, func() (*os.File, error) { return netns.OpenTunnel("line") })
	if err != nil {
		return nil, fmt.Errorf("creating a TUN device: %w", err)
	}

	commands := fmt.Sprintf("link set lo up\nlink set line up mtu %d\n", mtu)
	for _, addr := range addrs {
		commands += fmt.Sprintf("addr add %s/24 dev line\n", addr)
	}
	return h, h.Batch(commands + "route add default dev line\n")
}

// Close removes all hosts.
func (n *Internet) Close() (err error) {
	for _, h := range n.hosts {
		if h.line != nil {
			err = errors.Join(err, h.line.Close())
		}
		h.Close()
		err = errors.Join(err, netns.Batch("netns del "+h.Name+"\n"))
	}
	return err
}

// Cut drops all packets from and to these addresses, and ends the previous cut.
func (n *Internet) Cut(addrs ...netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = addrs
}

// TakeTraffic returns what the hosts have sent to each other since the previous call.
func (n *Internet) TakeTraffic() Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()

	taken := n.traffic
	n.traffic = Traffic{}
	return taken
}

// path carries packets from one host to another, and keeps their order.
type path struct {
	to    *Host
	delay time.Duration
	queue chan delayed
}

type delayed struct {
	packet packet
	due    time.Time
}

// Run carries packets until the context ends. roundTrip gets the numbers of two hosts, in the order of Add.
func (n *Internet) Run(ctx context.Context, roundTrip func(a, b int) time.Duration) error {
	var tasks []func() error
	for a, from := range n.hosts {
		routes := map[netip.Addr]path{}
		for b, to := range n.hosts {
			p := path{to, roundTrip(a, b) / 2, make(chan delayed, 1024)}
			for _, addr := range to.addrs {
				routes[addr] = p
			}
			tasks = append(tasks, func() error { return p.deliver(ctx) })
		}

		interrupt := func() error {
			<-ctx.Done()
			return from.line.SetReadDeadline(time.Now())
		}
		tasks = append(tasks, interrupt, func() error { return n.route(ctx, from, routes) })
	}
	return util.InParallel(tasks, func(task func() error) error { return task() })
}

// route puts the packets of a host on their paths.
func (n *Internet) route(ctx context.Context, from *Host, routes map[netip.Addr]path) error {
	buffer := make(packet, mtu)
	for {
		size, err := from.line.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading from %s: %w", from.Name, err)
		}

		p := buffer[:size]
		if !p.isIPv4() {
			continue
		}
		next, known := routes[p.destination()]
		if !known || !n.admit(p) {
			continue
		}

		select {
		case next.queue <- delayed{slices.Clone(p), time.Now().Add(next.delay)}:
		case <-ctx.Done():
		}
	}
}

// admit reports whether a packet may pass, and counts it if so.
func (n *Internet) admit(p packet) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	if slices.Contains(n.cut, p.source()) || slices.Contains(n.cut, p.destination()) {
		return false
	}
	n.traffic.add(p)
	return true
}

func (p path) deliver(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case d := <-p.queue:
			time.Sleep(time.Until(d.due))
			if _, err := p.to.line.Write(d.packet); err != nil {
				return fmt.Errorf("writing to %s: %w", p.to.Name, err)
			}
		}
	}
}
