package delegations

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/serving/hosts"
	"leeward/internal/release"
	"leeward/internal/util"
	"leeward/internal/virtual"
	"leeward/zones/delegation"
	"leeward/zones/delegation/survey"
)

const (
	queryEvery = 200 * time.Millisecond // on average
	burst      = 50                     // queries that need not wait after a pause
	tries      = 2
	memoryTime = 50 * time.Second // how long zones share the answers about parents and name servers
)

// client sends one query at a time.
type client struct {
	resolvers func() []netip.AddrPort
	permits   func(netip.Addr) bool

	rested time.Time // when the whole burst is available again

	until    time.Time // when it forgets the following
	answered map[request]delegation.Reply
	silent   map[netip.AddrPort]delegation.Reply
}

// request is a question to a server. The address is invalid for resolvers, which share their answers.
type request struct {
	to       netip.AddrPort
	question dns.Question
}

// begin prepares a test. If fresh is true, the test uses no earlier answers.
func (c *client) begin(fresh bool) {
	if now := time.Now(); fresh || now.After(c.until) {
		c.until = now.Add(memoryTime)
		c.answered = map[request]delegation.Reply{}
		c.silent = map[netip.AddrPort]delegation.Reply{}
	}
}

func (c *client) survey(zone string) *survey.Survey {
	return &survey.Survey{Zone: zone, Resolvers: c.resolvers(), Exchange: c.exchange}
}

// askSOA asks a name server for the SOA record of a zone.
func (c *client) askSOA(ctx context.Context, to netip.AddrPort, zone string) delegation.Reply {
	query := new(dns.Msg).SetQuestion(zone, dns.TypeSOA)
	query.RecursionDesired = false
	return c.exchange(ctx, to, query)
}

// isLeeward reports whether a name server says that it runs Leeward.
func (c *client) isLeeward(ctx context.Context, to netip.AddrPort) bool {
	question := dns.Question{Name: "version.bind.", Qtype: dns.TypeTXT, Qclass: dns.ClassCHAOS}
	m := c.exchange(ctx, to, &dns.Msg{MsgHdr: dns.MsgHdr{Id: dns.Id()}, Question: []dns.Question{question}}).Msg
	return m != nil && len(m.Answer) > 0 && strings.Contains(m.Answer[0].String(), release.Product)
}

// obstacle says why this node cannot send to a name server, or returns "". Its address comes from outside, so the guard
// applies.
func (c *client) obstacle(ctx context.Context, to netip.AddrPort) string {
	switch {
	case !c.permits(to.Addr()):
		return "the address is not public, and not in steering.allow_targets"
	case !virtual.HasRoute(ctx, to):
		return "this host has no route"
	}
	return ""
}

// exchange sends a query, unless it knows the answer.
func (c *client) exchange(ctx context.Context, to netip.AddrPort, query *dns.Msg) delegation.Reply {
	key := request{to, query.Question[0]}
	toResolver := query.RecursionDesired && slices.Contains(c.resolvers(), to)
	if toResolver {
		key.to = netip.AddrPort{}
	}
	if reply, known := c.answered[key]; known && !query.CheckingDisabled {
		return reply
	}

	if !toResolver {
		if reply, known := c.silent[to]; known {
			return reply
		}
		if why := c.obstacle(ctx, to); why != "" {
			return delegation.Reply{Err: why}
		}
	}

	for range tries {
		c.awaitTurn(ctx)
		msg, err := hosts.Exchange(ctx, to, query)
		if err != nil {
			continue
		}

		reply := delegation.Reply{Msg: msg, From: to}
		if !query.CheckingDisabled && (msg.Rcode == dns.RcodeSuccess || msg.Rcode == dns.RcodeNameError) {
			c.answered[key] = reply
		}
		return reply
	}

	// A resolver that is silent about one name may only wait for its servers, and some hosters drop only queries for
	// DS.
	reply := delegation.Reply{Err: "no answer"}
	if !toResolver && key.question.Qtype != dns.TypeDS && ctx.Err() == nil {
		c.silent[to] = reply
	}
	return reply
}

func (c *client) awaitTurn(ctx context.Context) {
	c.rested = util.Later(c.rested, time.Now()).Add(queryEvery)
	_ = util.Sleep(ctx, time.Until(c.rested)-burst*queryEvery) // the query fails if the context has ended
}
