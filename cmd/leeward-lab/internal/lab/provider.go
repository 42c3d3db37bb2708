//go:build linux

package lab

import (
	"cmp"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-lab/internal/plan"
)

// Provider is a running provider: a name server and some web servers.
type Provider struct {
	plan.Provider
	Webs  []*Web
	reply atomic.Pointer[func(dns.Question, netip.Addr) Reaction]
}

// Reaction is how a provider's name server reacts to a question. The zero value is an empty answer.
type Reaction struct {
	Addrs  []netip.Addr  // for type A
	TTL    time.Duration // 0: plan.ProviderTTL
	Rcode  int
	Silent bool
	Delay  time.Duration
}

// StartProviders starts all providers, and an unbound on the host of each node.
func (l *Lab) StartProviders() error {
	host := l.World.Eyeballs[0].Name
	for which := range plan.Provider(plan.Providers) {
		p := &Provider{Provider: which}
		l.Providers = append(l.Providers, p)
		for i := range plan.ProviderWebs {
			web, err := l.startWeb(host, p.Host(), p.Web(i))
			if err != nil {
				return err
			}
			p.Webs = append(p.Webs, web)
		}
		if err := l.serveDNS(p, l.namespaces[host], plan.Port53(p.Server())); err != nil {
			return err
		}
	}

	for _, colo := range l.World.Names() {
		unbound := l.World.ProviderResolver(plan.OwnResolver.Addr(), "")
		if err := l.startNameServer(colo, plan.OwnResolver, unbound); err != nil {
			return err
		}
	}
	return nil
}

// StartOwnResolver lets a provider's name server stand in for the resolver of the node in a colo, so that it sees each
// query of the node. It also accepts TCP probes of all loopback addresses there.
func (l *Lab) StartOwnResolver(colo string, reply func(dns.Question, netip.Addr) Reaction) error {
	listener, err := l.namespaces[colo].Listen(":81")
	if err != nil {
		return err
	}
	l.helpers = append(l.helpers, listener)
	l.tasks.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	})

	p := &Provider{}
	p.reply.Store(&reply)
	return l.serveDNS(p, l.namespaces[colo], plan.OwnResolver)
}

func (l *Lab) serveDNS(p *Provider, namespace *netns.Namespace, at netip.AddrPort) error {
	return namespace.Do(func() error {
		conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(at))
		if err != nil {
			return err
		}
		l.helpers = append(l.helpers, conn)
		l.tasks.Go(func() { _ = (&dns.Server{PacketConn: conn, Handler: p}).ActivateAndServe() }) // until conn is closed
		return conn.SetReadBuffer(1 << 20)
	})
}

// Replies changes how the name server reacts to all questions.
func (p *Provider) Replies(r Reaction) {
	reply := func(dns.Question, netip.Addr) Reaction { return r }
	p.reply.Store(&reply)
}

// Recover undoes Replies.
func (p *Provider) Recover() { p.reply.Store(nil) }

// ServeDNS answers a query.
func (p *Provider) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	question, from := query.Question[0], w.RemoteAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	r := Reaction{Addrs: p.Usual(from)}
	if reply := p.reply.Load(); reply != nil {
		r = (*reply)(question, from)
	}
	if time.Sleep(r.Delay); r.Silent {
		return
	}

	m := new(dns.Msg).SetRcode(query, r.Rcode)
	m.Authoritative = true
	ttl := cmp.Or(uint32(r.TTL/time.Second), plan.ProviderTTL)
	header := func(name string, rrtype uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
	}
	for _, addr := range r.Addrs {
		if question.Qtype == dns.TypeA {
			m.Answer = append(m.Answer, &dns.A{Hdr: header(question.Name, dns.TypeA), A: addr.AsSlice()})
		}
	}
	if m.Answer == nil && r.Rcode == dns.RcodeSuccess {
		m.Ns = []dns.RR{&dns.SOA{Hdr: header(p.Zone(), dns.TypeSOA), Ns: p.Zone(), Mbox: p.Zone(), Minttl: ttl}}
	}
	_ = w.WriteMsg(m) // the resolver asks again
}
