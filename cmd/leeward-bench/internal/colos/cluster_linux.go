package colos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-bench/internal/internet"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/wire"
	"leeward/internal/util"
)

// Options describe a cluster.
type Options struct {
	Program     *peer.Program // a Leeward; clusters that run at the same time need programs with different names
	Dir         string        // a new directory
	Nearby      bool          // packets have no delay, which leaves a busy machine more time for each probe
	QuickReturn bool          // clients return to a colo without a hold and a ramp
}

// Cluster is a running cluster.
type Cluster struct {
	internet internet.Internet
	nodes    []*node
	pages    atomic.Int64 // notifications from all nodes
}

type node struct {
	colo
	dir        string
	host       *internet.Host
	server     *peer.Server
	web, pager *http.Server
}

// With starts a cluster, calls use when all nodes answer, and removes the cluster.
func With(ctx context.Context, opts Options, use func(*Cluster) error) (err error) {
	c := &Cluster{}
	defer func() { err = errors.Join(err, c.internet.Close()) }()
	if err := c.addHosts(opts); err != nil {
		return err
	}

	// The nodes need the network until they have stopped.
	carrying, stopCarrying := context.WithCancel(context.WithoutCancel(ctx))
	carried := make(chan error)
	go func() { carried <- c.internet.Run(carrying, opts.roundTrip) }()

	err = c.start(ctx, opts)
	if err == nil {
		err = use(c)
	}

	stopped := util.InParallel(c.nodes, (*node).stop)
	stopCarrying()
	return errors.Join(err, stopped, <-carried)
}

func (c *Cluster) addHosts(opts Options) error {
	for _, colo := range layout() {
		host, err := c.internet.Add(opts.Program.Name+"-"+colo.name, addresses(colo.uplinks))
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, &node{colo: colo, dir: filepath.Join(opts.Dir, colo.name), host: host})
	}

	// A witness needs no server, because a refused connection also shows that it is reachable.
	_, err := c.internet.Add(opts.Program.Name+"-witnesses", util.Map(upstreams(), upstream.witness))
	return err
}

func (c *Cluster) start(ctx context.Context, opts Options) (err error) {
	countPage := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { c.pages.Add(1) })
	for _, n := range c.nodes {
		n.pager, err = n.serve(pager, countPage)
		if err := errors.Join(err, n.startWeb(), n.writeFiles(n.dir, opts)); err != nil {
			return err
		}
	}
	return util.InParallel(c.nodes, func(n *node) error { return n.start(ctx, *opts.Program) })
}

func (n *node) start(ctx context.Context, program peer.Program) error {
	program.Configure = func(*peer.Site) ([]string, error) {
		return []string{"serve", "--config", filepath.Join(n.dir, "leeward.yaml")}, nil
	}
	at := peer.Place{Dir: n.dir, Wire: wire.Within(n.host.Namespace), Addr: n.uplinks[0].nameServer()}
	server, err := peer.Start(&program, peer.Site{}, at)
	if err != nil {
		return err
	}

	n.server = server
	_, err = server.Ready(ctx, patience, peer.Question{Name: site, Qtype: dns.TypeA})
	return err
}

func (n *node) stop() (err error) {
	if n.server != nil {
		err = n.server.Stop()
	}
	for _, s := range []*http.Server{n.web, n.pager} {
		if s != nil {
			err = errors.Join(err, s.Close())
		}
	}
	return err
}

func (n *node) startWeb() (err error) {
	n.web, err = n.serve(fmt.Sprint(":", webPort), http.NotFoundHandler())
	return err
}

// serve starts an HTTP server on the node's host.
func (n *node) serve(addr string, handler http.Handler) (*http.Server, error) {
	l, err := n.host.Listen(addr)
	if err != nil {
		return nil, err
	}

	s := &http.Server{Handler: handler, ReadHeaderTimeout: patience}
	go func() { _ = s.Serve(l) }() // returns when the server is closed
	return s, nil
}

// answer returns the addresses that the node gives to the visitors near a colo. The query stays on the node's host.
func (n *node) answer(near colo) (addrs []netip.Addr, err error) {
	query := new(dns.Msg).SetQuestion(site, dns.TypeA).SetEdns0(1232, false)
	query.IsEdns0().Option = []dns.EDNS0{
		&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: near.visitors.AsSlice()},
	}

	var response *dns.Msg
	err = n.host.Do(func() error {
		response, err = dns.Exchange(query, n.server.Addr.String())
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", n.name, err)
	}

	for _, rr := range response.Answer {
		if a, ok := rr.(*dns.A); ok {
			addrs = append(addrs, netip.AddrFrom4([net.IPv4len]byte(a.A.To4())))
		}
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("%s gives no address to the visitors of %s", n.name, near.name)
	}
	return addrs, nil
}

// patience is the time limit for a start, a failover and a recovery.
const patience = 2 * time.Minute

// await repeats a check until it passes. If the patience ends first, it returns the last error.
func await(ctx context.Context, interval time.Duration, check func() error) (err error) {
	util.Poll(ctx, patience, interval, func() bool {
		err = check()
		return err == nil
	})
	return errors.Join(err, ctx.Err())
}
