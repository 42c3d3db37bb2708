package benchmark

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/table"
	"leeward/cmd/leeward-bench/internal/wire"
	"leeward/internal/util"
)

const (
	probedNames   = 2000            // with two addresses each
	probeInterval = 2 * time.Second // the shortest that gdnsd allows
	probeLimit    = 1.5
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
		Table: table.Table{Heading: []string{"server", "CPU µs/probe", "probes/s", "leeward ÷ server", "limit", "met"}},
	}
	if err := wire.Permitted(); err != nil {
		r.Notes = []string{fmt.Sprintf("Not measured, because this needs root: %v.", err)}
		return r, nil
	}

	var servers []*probingServer
	for i, program := range append([]*peer.Program{b.Leeward}, b.peers(gdnsd)...) {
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
		cells := [3]string{}
		if ratio := figure.Ratios(servers[0].cost, s.cost); i > 0 {
			cells = [3]string{ratio.Text(2), fmt.Sprintf("%.2f", probeLimit), met(ratio.Median <= probeLimit)}
		}
		r.Table.Add(s.name, figure.Of(s.cost).Text(1), figure.Of(s.rate).Text(0), cells[0], cells[1], cells[2])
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

	dir, err := b.makeDir(program.Name)
	if err != nil {
		return nil, err
	}
	site := peer.Site{Zones: dir, Origins: []string{"probes.test"}, Gdnsd: fmt.Sprintf(
		"service_types => { port => { plugin => tcp_connect, port => %d, interval => %.0f, timeout => 1 } }\n"+
			"plugins => { multifo => { service_types => port\n%s} }", checkPort, probeInterval.Seconds(), &resources)}
	if err := os.WriteFile(filepath.Join(dir, "probes.test.zone"), []byte(zone.String()), 0o644); err != nil {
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
