//go:build linux

package lab

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// querier repeatedly sends queries for several names and client subnets to one address of a name server.
type querier struct {
	questions []Question
	queries   [][]byte // encoded query for each question
	every     time.Duration
	conn      net.Conn
	record    *Record
}

// othersInterval is the time between queries for all names except plan.Name. It is long, because nobody measures exactly when their
// answers change.
const othersInterval = time.Second

// startQueries starts all queriers and clients. One eyeball network queries each address of a name server.
func (l *Lab) startQueries(ctx context.Context) error {
	for i, u := range l.World.Uplinks() {
		eye := l.World.Eyeballs[i%len(l.World.Eyeballs)]
		if err := l.startQuerier(ctx, eye, u, l.Names[:1], false, l.opts.Interval); err != nil {
			return err
		}
		if err := l.startQuerier(ctx, eye, u, l.Names[1:], false, max(othersInterval, l.opts.Interval)); err != nil {
			return err
		}
		if !l.World.V6 {
			continue
		}
		if err := l.startQuerier(ctx, eye, u, l.Names[:1], true, l.opts.Interval); err != nil {
			return err
		}
	}
	l.startClients(ctx)
	return nil
}

// startQuerier starts a querier for some names, with a client subnet near each colo.
func (l *Lab) startQuerier(ctx context.Context, eye plan.Eyeball, server plan.Uplink, names []plan.Steered, v6 bool, every time.Duration) error {
	q := &querier{record: l.Record, every: every}
	for _, name := range names {
		for _, near := range l.World.Names() {
			q.add(Question{server, name, near, v6}, name.Name, l.World.ClientPrefix(near))
		}
	}
	port := uint16(53)
	if l.opts.Settings[server.Colo].QuietPort {
		port = plan.QuietPort
	}
	return l.launch(ctx, q, eye, netip.AddrPortFrom(l.World.Server(server), port))
}

// Follow asks all name servers for plan.Name until ctx ends, with the client subnet of an address. It returns the
// questions under which the answers are recorded.
func (l *Lab) Follow(ctx context.Context, client netip.Addr) (questions []Question, err error) {
	subnet := netip.PrefixFrom(client, 24).Masked()
	for _, u := range l.World.Uplinks() {
		q := &querier{record: l.Record, every: l.opts.Interval}
		q.add(Question{Server: u, Steered: l.Names[0], Near: subnet.String()}, plan.Name, subnet)
		if err := l.launch(ctx, q, plan.Resolvers, plan.Port53(l.World.Server(u))); err != nil {
			return nil, err
		}
		questions = append(questions, q.questions...)
	}
	return questions, nil
}

// Watch asks a name server for plan.Name until ctx ends, from an eyeball network. The answers are recorded under the
// question.
func (l *Lab) Watch(ctx context.Context, question Question, server netip.Addr) error {
	q := &querier{record: l.Record, every: l.opts.Interval}
	q.add(question, plan.Name, netip.Prefix{})
	return l.launch(ctx, q, l.World.Eyeballs[0], plan.Port53(server))
}

// launch runs a querier in an eyeball network until ctx ends.
func (l *Lab) launch(ctx context.Context, q *querier, eye plan.Eyeball, server netip.AddrPort) (err error) {
	if q.conn, err = l.dialFrom(ctx, eye, plan.QuerierHost, "udp4", server); err != nil {
		return err
	}
	l.tasks.Go(q.listen)
	l.tasks.Go(func() { q.run(ctx) })
	return nil
}

// dialFrom connects from a host of an eyeball network.
func (l *Lab) dialFrom(ctx context.Context, e plan.Eyeball, host byte, network string,
	to netip.AddrPort) (net.Conn, error) {
	return l.namespaces[e.Name].Dial(ctx, network, e.Host(host).String(), to.String())
}

// add adds a query whose answers are recorded under a question.
func (q *querier) add(question Question, name string, subnet netip.Prefix) {
	query := mustPack(newQuery(name, addressType(question.V6), subnet))
	q.questions, q.queries = append(q.questions, question), append(q.queries, query)
}

// mustPack encodes a query of the laboratory.
func mustPack(query *dns.Msg) []byte {
	octets, err := query.Pack()
	if err != nil {
		panic(err) // a scenario has a wrong name
	}
	return octets
}

// addressType returns the record type for IPv4 or IPv6 addresses.
func addressType(v6 bool) uint16 {
	if v6 {
		return dns.TypeAAAA
	}
	return dns.TypeA
}

// newQuery returns a query for the addresses of a name. If subnet is valid, the query has this client subnet.
func newQuery(name string, of uint16, subnet netip.Prefix) *dns.Msg {
	m := new(dns.Msg).SetQuestion(name, of)
	m.RecursionDesired = false
	m.SetEdns0(1232, false)
	if opt := m.IsEdns0(); subnet.IsValid() {
		opt.Option = append(opt.Option, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1,
			SourceNetmask: uint8(subnet.Bits()), Address: net.IP(subnet.Addr().AsSlice())})
	}
	return m
}

// run repeats the queries. The index of a query is its ID modulo the number of queries. listen() uses this to find the question of an
// answer.
func (q *querier) run(ctx context.Context) {
	defer q.conn.Close()
	var id uint16
	for range util.NowAndEvery(ctx, q.every) {
		for i, query := range q.queries {
			binary.BigEndian.PutUint16(query, id+uint16(i))
			_, _ = q.conn.Write(query) // the error is an ICMP error for an earlier query
		}
		if id += uint16(len(q.queries)); int(id)+len(q.queries) > 1<<16 {
			id = 0
		}
	}
}

// listen records answers until the socket is closed.
func (q *querier) listen() {
	buffer := make([]byte, 4096)
	for {
		n, err := q.conn.Read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		var m dns.Msg
		if err != nil || m.Unpack(buffer[:n]) != nil {
			continue // an ICMP error for an earlier query, or garbage
		}
		// The ID modulo the number of queries is the index of the question: see run().
		q.record.recordAnswer(q.questions[int(m.Id)%len(q.questions)], answerOf(&m), time.Now())
	}
}

// answerOf returns the answer in a message, or the name of its error code.
func answerOf(m *dns.Msg) plan.Answer {
	if m.Rcode != dns.RcodeSuccess {
		return plan.Answer(dns.RcodeToString[m.Rcode])
	}
	return plan.AnswerOf(addresses(m)...)
}

// addresses returns the addresses in an answer. It converts IPv6 addresses to IPv4, see plan.V4.
func addresses(m *dns.Msg) []netip.Addr {
	var addrs []netip.Addr
	for _, rr := range m.Answer {
		switch a := rr.(type) {
		case *dns.A:
			addr, _ := netip.AddrFromSlice(a.A.To4())
			addrs = append(addrs, addr)
		case *dns.AAAA:
			addr, _ := netip.AddrFromSlice(a.AAAA)
			addrs = append(addrs, plan.V4(addr))
		}
	}
	return addrs
}

// Ask sends a name server one query for plan.Name, from this host and with this client subnet. With the zero prefix, the query has no
// client subnet.
func (l *Lab) Ask(ctx context.Context, host string, server netip.Addr, subnet netip.Prefix) (plan.Answer, error) {
	m, err := exchange(ctx, l.namespaces[host], "", server, newQuery(plan.Name, dns.TypeA, subnet))
	if err != nil {
		return "", fmt.Errorf("querying %s from %s: %w", server, host, err)
	}
	return answerOf(m), nil
}

// exchange queries a server over UDP from an address in a namespace. With "", the kernel chooses the address.
func exchange(ctx context.Context, namespace *netns.Namespace, from string, server netip.Addr,
	query *dns.Msg) (*dns.Msg, error) {
	conn, err := namespace.Dial(ctx, "udp4", from, plan.Port53(server).String())
	if err != nil {
		return nil, err
	}
	return exchangeOn(ctx, conn, &dns.Client{Timeout: resolveTime}, query) // the library would give up after 2 s
}

// exchangeOn sends a query on a connection, waits for the response, and closes the connection.
func exchangeOn(ctx context.Context, conn net.Conn, client *dns.Client, query *dns.Msg) (*dns.Msg, error) {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	m, _, err := client.ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: conn})
	return m, err
}
