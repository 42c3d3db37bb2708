package benchmark

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// cost is a benchmark of processor time per query. All servers serve the same workload.
type cost struct {
	workload func(dir string, b *Bench) (workload.Workload, error)
	with     method
}

func (k cost) run(ctx context.Context, b *Bench) (Result, error) {
	w, err := k.workload(b.newDir("zones"), b)
	if err != nil {
		return Result{}, err
	}
	return b.compareCosts(ctx, b.ownAndRivals(w, peer.Names()...), k.with, nil)
}

// compareCosts runs a contest and compares the processor time.
func (b *Bench) compareCosts(
	ctx context.Context, contenders []*contender, with method, then func(),
) (r Result, err error) {
	if err := b.contest(ctx, contenders, with, then); err != nil {
		return r, err
	}

	r.Table.Heading = []string{"server", "CPU µs/query", "leeward ÷ server", "queries/s", "busy", "octets", "lost"}
	for _, c := range contenders {
		r.Table.Add(c.label, figure.Of(c.values(cpu)).Text(2), r.addRatio("time", contenders[0], c, cpu),
			c.median("%.0f", perSecond), c.median("%.0f %%", busyPercent), c.median("%.0f", octets), c.lostQueries())
	}
	r.addProblems(contenders)
	return r, nil
}

// median formats the median of all rounds.
func (c *contender) median(format string, of measure) string {
	s := figure.Of(c.values(of))
	if s.N == 0 {
		return ""
	}
	return fmt.Sprintf(format, s.Median)
}

// lostQueries returns the number of lost queries in all rounds.
func (c *contender) lostQueries() string {
	sum := 0
	for _, s := range c.samples {
		sum += s.Lost
	}
	return fmt.Sprint(sum)
}

// compareSigned compares servers that support signed zones, which gdnsd does not.
func compareSigned(ctx context.Context, b *Bench) (Result, error) {
	w, signed, err := workload.Signed(b.newDir("zones"), b.size(names))
	if err != nil {
		return Result{}, err
	}

	r, err := b.compareCosts(ctx, b.ownAndRivals(w, "nsd", knot, "bind", "pdns"), load.Flood, nil)
	if !signed {
		r.Figures = nil // the limits are for signed answers
		r.Notes = append(r.Notes, "The zone is not signed: ldns-signzone is not installed.")
	}
	return r, err
}

// signingStatic compares Leeward, which signs the zone itself, with servers whose zone file is signed.
func signingStatic(ctx context.Context, b *Bench) (Result, error) {
	own, err := b.signedHere(nil)
	if err != nil {
		return Result{}, err
	}
	file, signed, err := workload.Signed(b.newDir("zones"), b.size(names))
	if err == nil && !signed {
		err = errors.New("ldns-signzone is not installed")
	}
	if err != nil {
		return Result{}, err
	}
	contenders := append(b.own(own), &contender{label: "leeward, file", program: b.Leeward, workload: file})
	contenders = append(contenders, b.rivals(file, "nsd", "knot")...)
	return b.compareCosts(ctx, contenders, load.Flood, nil)
}

// signingSteered compares steered answers with other answers. Leeward signs both.
func signingSteered(ctx context.Context, b *Bench) (Result, error) {
	steer, probed, err := b.steering(networks)
	if err != nil {
		return Result{}, err
	}
	defer probed.close()
	plain, err := b.signedHere(nil)
	if err != nil {
		return Result{}, err
	}
	steered, err := b.signedHere(&steer)
	if err != nil {
		return Result{}, err
	}
	contenders := append(b.own(steered), &contender{label: static, program: b.Leeward, workload: plain})
	return b.compareCosts(ctx, contenders, load.Flood, nil)
}

// signedHere returns a zone that Leeward signs, steered if steer is not nil.
func (b *Bench) signedHere(steer *peer.Steer) (w workload.Workload, err error) {
	dir := b.newDir("zones")
	if steer == nil {
		w, err = workload.Static(dir, b.size(names))
	} else {
		w, err = workload.Steered(dir, b.size(names), *steer, workload.Steering{})
	}
	if err != nil {
		return w, err
	}
	return w, w.SignHere(b.size(names))
}

// steeredBenchmark is a benchmark of answers that depend on the client's location.
type steeredBenchmark struct {
	subnets bool // each query has a different client subnet
}

func (k steeredBenchmark) run(ctx context.Context, b *Bench) (Result, error) {
	steer, probed, err := b.steering(networks)
	if err != nil {
		return Result{}, err
	}
	defer probed.close()
	contenders, err := k.contenders(ctx, b, steer)
	if err != nil {
		return Result{}, err
	}
	var notes []string
	then := func() {
		if n := len(contenders); contenders[n-1].label == gdnsd {
			notes = agreement(contenders[0], contenders[n-1])
		}
	}
	result, err := b.compareCosts(ctx, contenders, load.Flood, then)
	result.Notes = append(result.Notes, notes...)
	return result, err
}

const (
	gdnsd   = "gdnsd"
	knot    = "knot"
	release = "release"
	static  = "leeward static"
)

// contenders returns Leeward and the release with steering, Leeward without steering, and gdnsd with its geoip plugin.
func (k steeredBenchmark) contenders(ctx context.Context, b *Bench, steer peer.Steer) ([]*contender, error) {
	dir := b.newDir("zones")
	n := b.size(names)
	w, err := workload.Steered(dir, n, steer, workload.Steering{Subnets: k.subnets})
	if err != nil {
		return nil, err
	}
	plain, err := workload.Static(filepath.Join(dir, "static"), n)
	if err != nil {
		return nil, err
	}
	list := append(b.own(w), &contender{label: static, program: b.Leeward, workload: plain})
	if k.subnets {
		withSubnets := plain
		withSubnets.Set = w.Set
		list = append(list, &contender{label: "leeward static, queries with subnet", program: b.Leeward, workload: withSubnets})
	}
	for _, p := range b.peers(gdnsd) {
		theirs, err := w.ForGdnsd(n, "geoip")
		if err != nil {
			return nil, err
		}
		list = append(list, &contender{label: gdnsd, program: p, workload: theirs})
	}
	return list, ctx.Err()
}

// networks is the number of networks in the city database for steered answers.
const networks = 200_000

// steering returns the settings for steering among the colos, with a city database of about this number of networks.
// The colos are up until the caller closes the targets.
func (b *Bench) steering(networks int) (peer.Steer, *checkTargets, error) {
	database, err := b.database(networks)
	if err != nil {
		return peer.Steer{}, nil, err
	}
	probed, err := listen()
	if err != nil {
		return peer.Steer{}, nil, err
	}
	return peer.Steer{Colos: workload.Colos(), Database: database, Port: probed.port}, probed, nil
}

// database returns the path of a city database. If none is configured, it generates one with about this number of networks.
func (b *Bench) database(networks int) (string, error) {
	if b.Database != "" {
		return b.Database, nil
	}
	path := filepath.Join(b.Dir, fmt.Sprintf("city-%d.mmdb", b.size(networks)))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	b.logf("  generating a city database of %d networks", b.size(networks))
	if err := workload.Database(path, b.size(networks)); err != nil {
		return "", fmt.Errorf("city database: %w", err)
	}
	return path, nil
}

// agreement reports for how many queries two servers answer with the same address.
func agreement(a, b *contender) []string {
	if a.problem != "" || b.problem != "" {
		return nil
	}
	const limit = 1000
	same, sum := 0, 0
	for _, q := range a.workload.Set[:min(limit, len(a.workload.Set))] {
		ours, err := addressFrom(a.server.Addr, q.Wire)
		theirs, err2 := addressFrom(b.server.Addr, q.Wire)
		if errors.Join(err, err2) != nil {
			continue
		}
		sum++
		if ours == theirs {
			same++
		}
	}
	return []string{fmt.Sprintf("Of %d queries, %d got the same address from %s and %s.", sum, same, a.label, b.label)}
}

func addressFrom(server netip.AddrPort, wire []byte) (string, error) {
	m := new(dns.Msg)
	if err := m.Unpack(wire); err != nil {
		return "", err
	}
	r, _, err := new(dns.Client).Exchange(m, server.String())
	if err != nil {
		return "", err
	}
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			return a.A.String(), nil
		}
	}
	return "", errors.New("no address")
}

// checkTargets listens on the addresses of all colos, so that checks succeed.
type checkTargets struct {
	port  uint16
	addrs []netip.Addr
	open  []net.Listener
}

// coloAddresses returns the address of each colo.
func coloAddresses() []netip.Addr {
	return util.Map(workload.Colos(), func(c peer.Colo) netip.Addr { return c.Address })
}

// listen chooses a port, and listens on this port of every colo's address.
func listen() (*checkTargets, error) {
	p := &checkTargets{addrs: coloAddresses()}
	var err error
	for range 20 { // a port that is free on one address may be in use on another
		p.port = 0
		if err = p.listenOnAll(); err == nil {
			return p, nil
		}
	}
	return nil, err
}

// listenOnAll listens on every address. The first call chooses a free port.
func (p *checkTargets) listenOnAll() error {
	for _, a := range p.addrs {
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(a, p.port)))
		if err != nil {
			p.close()
			return fmt.Errorf("listening for probes: %w", err)
		}
		p.port = uint16(l.Addr().(*net.TCPAddr).Port)
		p.open = append(p.open, l)
		go acceptAll(l)
	}
	return nil
}

// acceptAll accepts and closes connections until the listener is closed.
func acceptAll(l net.Listener) {
	for c, err := l.Accept(); err == nil; c, err = l.Accept() {
		c.Close()
	}
}

// close stops listening, so that all colos are down.
func (p *checkTargets) close() {
	for _, l := range p.open {
		l.Close()
	}
	p.open = nil
}
