package benchmark

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/internal/tool"
	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/table"
	"leeward/cmd/leeward-bench/internal/wire"
	"leeward/internal/util"
)

const (
	probedNames   = 2000            // with two addresses each
	probeInterval = 2 * time.Second // the shortest that gdnsd allows
)

// probingServer is a server that probes addresses on the loopback of its own network namespace.
type probingServer struct {
	*peer.Server
	name       string
	probes     atomic.Int64
	cost, rate []float64 // of each round: µs per probe, and probes per second
}

// probes measures the processor time of the whole server for each TCP probe. The servers run at the same time.
func probes(ctx context.Context, b *Bench) (Result, error) {
	r := Result{
		Table: table.Table{Heading: []string{"server", "CPU µs/probe", "probes/s", "leeward ÷ server"}},
	}
	if err := wire.Permitted(); err != nil {
		r.Notes = []string{fmt.Sprintf("Not measured, because this needs root: %v.", err)}
		return r, nil
	}

	var servers []*probingServer
	for i, program := range append(b.leewards(), b.peers(gdnsd)...) {
		w, err := wire.New(i)
		if err != nil {
			return r, err
		}
		defer w.Close()

		s := &probingServer{name: program.Name}
		var l net.Listener
		if err := w.AtServer(func() (err error) { l, err = net.Listen("tcp4", fmt.Sprint(":", checkPort)); return err }); err != nil {
			return r, err
		}
		defer l.Close()
		go s.count(l)

		if s.Server, err = startProbing(b, program, w); err != nil {
			return r, err
		}
		defer b.stopServer(s.Server)
		if _, err := s.Ready(ctx, patience, peer.Question{Name: "probes.test", Qtype: dns.TypeSOA}); err != nil {
			return r, err
		}
		servers = append(servers, s)
	}

	if err := util.Sleep(ctx, 3*probeInterval); err != nil { // until all addresses have a verdict
		return r, err
	}
	for range b.Rounds {
		if err := util.InParallel(servers, func(s *probingServer) error { return s.measure(ctx, b.Duration) }); err != nil {
			return r, err
		}
	}

	for i, s := range servers {
		ratio := ""
		if i > 0 {
			ratio = r.addFigure("time ÷ "+s.name, figure.Ratios(servers[0].cost, s.cost))
		}
		r.Table.Add(s.name, figure.Of(s.cost).Text(1), figure.Of(s.rate).Text(0), ratio)
	}
	return r, nil
}

// startProbing starts a server with a zone whose addresses it probes.
func startProbing(b *Bench, program *peer.Program, w *wire.Wire) (*peer.Server, error) {
	var zone, resources strings.Builder
	zone.WriteString("$TTL 30\n@ SOA ns hostmaster 1 3600 600 86400 30\n@ NS ns\nns A 127.0.0.1\n")
	for i := range b.size(probedNames) {
		first := netip.AddrFrom4([4]byte{127, 1, byte(i >> 8), byte(i)})
		second := netip.AddrFrom4([4]byte{127, 2, byte(i >> 8), byte(i)})
		if program.Name == gdnsd {
			fmt.Fprintf(&zone, "h%d DYNA multifo!h%[1]d\n", i)
			fmt.Fprintf(&resources, "h%d => [%s, %s]\n", i, first, second)
		} else {
			fmt.Fprintf(&zone, "h%d A %s\n A %s\n_steer.h%[1]d TXT \"v=steer1; check=tcp://:%[4]d; interval=%s\"\n",
				i, first, second, checkPort, probeInterval)
		}
	}

	dir := b.newDir(program.Name)
	site := peer.Site{Zones: dir, Origins: []string{"probes.test"}, Gdnsd: fmt.Sprintf(
		"service_types => { port => { plugin => tcp_connect, port => %d, interval => %.0f, timeout => 1 } }\n"+
			"plugins => { multifo => { service_types => port\n%s} }", checkPort, probeInterval.Seconds(), &resources)}
	if err := tool.WriteFile(filepath.Join(dir, "probes.test.zone"), zone.String(), 0o644); err != nil {
		return nil, err
	}
	return peer.Start(program, site, peer.Place{Dir: dir + "-run", CPUs: b.ServerCPUs, Wire: w})
}

// count accepts probes until the listener is closed.
func (s *probingServer) count(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		s.probes.Add(1)
		conn.Close()
	}
}

// measure adds a round. It lasts for whole intervals, so that it has each address equally often.
func (s *probingServer) measure(ctx context.Context, d time.Duration) error {
	began, before := time.Now(), s.probes.Load()
	first, err := s.CPU()
	if err != nil {
		return err
	}
	if err := util.Sleep(ctx, max(d.Round(probeInterval), probeInterval)); err != nil {
		return err
	}

	last, err := s.CPU()
	made := float64(s.probes.Load() - before)
	if made == 0 {
		return fmt.Errorf("%s does not probe: see its log with --keep", s.name)
	}
	s.cost = append(s.cost, float64((last-first).Microseconds())/made)
	s.rate = append(s.rate, made/time.Since(began).Seconds())
	return err
}

const (
	checkingNodes = 3
	longInterval  = time.Minute
	failInterval  = 10 * time.Second // of the run in which an address dies
)

// checkingCluster is a cluster that probes addresses on the loopback of its own network namespace. It gossips over
// IPv6, and does all else over IPv4, so the kernel counts the octets of gossip.
type checkingCluster struct {
	probingServer // counts the probes of all nodes
	wire          *wire.Wire
	nodes         []*peer.Server
	victim        net.Listener // one of the two addresses of victim.z0.test
}

// manyAddresses measures what checked addresses cost, and how soon one of many leaves the answers.
func manyAddresses(ctx context.Context, b *Bench) (Result, error) {
	r := Result{
		Table: table.Table{Heading: []string{"addresses", "probes/s", "CPU ms/s", "memory MiB", "gossip octets/s"}},
	}
	if err := wire.Permitted(); err != nil {
		r.Notes = []string{fmt.Sprintf("Not measured, because this needs root: %v.", err)}
		return r, nil
	}

	for _, n := range []int{1000, 10_000, 100_000} {
		err := withCluster(ctx, b, b.size(n), longInterval, func(c *checkingCluster) error {
			cells, err := c.costs(ctx, 2*b.Duration)
			r.Table.Add(append([]string{fmt.Sprint(b.size(n))}, cells...)...)
			return err
		})
		if err != nil {
			return r, err
		}
	}

	n := b.size(20_000)
	err := withCluster(ctx, b, n, failInterval, func(c *checkingCluster) error {
		took, err := c.timeToLeave(ctx)
		r.Notes = []string{
			fmt.Sprintf("The figures are for each of %d nodes, with an interval of %v.", checkingNodes, longInterval),
			fmt.Sprintf("One of %d addresses with an interval of %v left the answers of all nodes after %.1f s.",
				n, failInterval, took.Seconds()),
		}
		r.addFigure("time to leave ÷ interval", figure.Of([]float64{took.Seconds() / failInterval.Seconds()}))
		return err
	})
	return r, err
}

// withCluster starts a cluster, and calls measure when all nodes have probed all addresses.
func withCluster(
	ctx context.Context, b *Bench, addresses int, interval time.Duration, measure func(*checkingCluster) error,
) (err error) {
	dir := b.newDir("addresses")
	if err := writeCheckedZones(dir, addresses, interval); err != nil {
		return err
	}

	c := &checkingCluster{}
	if c.wire, err = wire.New(0); err != nil {
		return err
	}
	defer c.wire.Close()
	for _, at := range []string{fmt.Sprint(":", checkPort), "127.200.0.2:81", "127.200.0.1:81"} {
		if err := c.wire.AtServer(func() (err error) { c.victim, err = net.Listen("tcp4", at); return err }); err != nil {
			return err
		}
		defer c.victim.Close()
		go c.count(c.victim)
	}

	for i := range checkingNodes {
		at := peer.Place{Dir: fmt.Sprint(dir, "-node", i), Wire: c.wire, Port: uint16(5300 + i)}
		node, err := peer.Start(peer.LeewardInCluster(b.Leeward.Path, i), peer.Site{Zones: dir}, at)
		if err != nil {
			return err
		}
		defer b.stopServer(node)
		if _, err := node.Ready(ctx, patience, peer.Question{Name: "z0.test", Qtype: dns.TypeSOA}); err != nil {
			return err
		}
		c.nodes = append(c.nodes, node)
	}

	// Each node makes its first probes faster than the interval asks.
	began := time.Now()
	for c.probes.Load() < int64(checkingNodes*addresses) || time.Since(began) < 6*time.Second {
		if time.Since(began) > 2*longInterval {
			return fmt.Errorf("only %d probes of %d addresses in %v", c.probes.Load(), addresses, 2*longInterval)
		}
		if err := util.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return measure(c)
}

// writeCheckedZones writes zones with 50 addresses each, two for each name.
func writeCheckedZones(dir string, addresses int, interval time.Duration) error {
	const perZone = 50
	for from := 0; from < addresses; from += perZone {
		var zone strings.Builder
		zone.WriteString("$TTL 30\n@ SOA ns.test. hostmaster 1 3600 600 86400 30\n@ NS ns.test.\n")
		fmt.Fprintf(&zone, "_steer TXT \"v=steer1; check=tcp://:%d; interval=%s\"\n", checkPort, interval)
		for i := from; i < min(from+perZone, addresses); i++ {
			fmt.Fprintf(&zone, "h%d A %s\n", i/2, netip.AddrFrom4([4]byte{127, byte(1 + i>>16), byte(i >> 8), byte(i)}))
		}
		if from == 0 {
			fmt.Fprintf(&zone, "victim A 127.200.0.1\n A 127.200.0.2\n_steer.victim TXT \"v=steer1; check=tcp://:81; interval=%s\"\n", interval)
		}

		file := filepath.Join(dir, fmt.Sprintf("z%d.test.zone", from/perZone))
		if err := tool.WriteFile(file, zone.String(), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// costs returns the cells of a row.
func (c *checkingCluster) costs(ctx context.Context, d time.Duration) ([]string, error) {
	began := time.Now()
	first, err1 := c.usage()
	err2 := util.Sleep(ctx, d)
	last, err3 := c.usage()

	rate := func(from, to float64) string {
		return fmt.Sprintf("%.0f", (to-from)/time.Since(began).Seconds()/checkingNodes)
	}
	return []string{rate(first.probes, last.probes), rate(first.ms, last.ms),
		fmt.Sprintf("%.0f", last.memory/checkingNodes),
		rate(first.octets, last.octets)}, errors.Join(err1, err2, err3)
}

// clusterUsage is what all nodes have used since their start.
type clusterUsage struct{ probes, ms, memory, octets float64 }

func (c *checkingCluster) usage() (u clusterUsage, err error) {
	u.probes = float64(c.probes.Load())
	for _, node := range c.nodes {
		cpu, err1 := node.CPU()
		memory, err2 := node.Memory()
		u.ms, u.memory, err = u.ms+cpu.Seconds()*1000, u.memory+memory, errors.Join(err, err1, err2)
	}

	return u, errors.Join(err, c.wire.AtServer(func() error {
		counters, err := os.ReadFile("/proc/thread-self/net/snmp6")
		if err == nil {
			_, rest, _ := strings.Cut(string(counters), "Ip6OutOctets")
			_, err = fmt.Sscan(rest, &u.octets)
		}
		return err
	}))
}

// timeToLeave closes the port of one address, and returns the time until no node gives it.
func (c *checkingCluster) timeToLeave(ctx context.Context) (time.Duration, error) {
	if err := c.awaitAnswers(ctx, 2); err != nil {
		return 0, err
	}
	c.victim.Close()
	began := time.Now()
	err := c.awaitAnswers(ctx, 1)
	return time.Since(began), err
}

// awaitAnswers waits until all nodes answer for the victim with a number of addresses.
func (c *checkingCluster) awaitAnswers(ctx context.Context, addresses int) error {
	ctx, cancel := context.WithTimeout(ctx, 4*failInterval)
	defer cancel()
	return c.wire.AtClients(func() error {
		for _, node := range c.nodes {
			for {
				if m, err := peer.Exchange(node.Addr, "victim.z0.test", dns.TypeA, time.Second); err == nil &&
					len(m.Answer) == addresses {
					break
				}
				if err := util.Sleep(ctx, 20*time.Millisecond); err != nil {
					return fmt.Errorf("%s does not answer with %d addresses: %w", node.Addr, addresses, err)
				}
			}
		}
		return nil
	})
}
