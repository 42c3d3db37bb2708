//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

func (l *Lab) startUnbound(host string, at netip.AddrPort, key string) error {
	return l.startNameServer(host, at, l.World.ProviderResolver(at.Addr(), key))
}

// Validator is the name of the validating resolver, for Query.
const Validator = "the validating resolver"

// StartValidator starts a resolver in the first eyeball network that trusts the keys of the node in a colo.
func (l *Lab) StartValidator(ctx context.Context, colo string) error {
	m, err := l.Query(ctx, colo, plan.Apex, dns.TypeDNSKEY)
	if err != nil {
		return err
	}
	for _, rr := range m.Answer {
		if key, ok := rr.(*dns.DNSKEY); ok {
			l.trusted = append(l.trusted, key)
		}
	}

	i := slices.IndexFunc(l.trusted, func(key *dns.DNSKEY) bool { return key.Flags&dns.SEP != 0 })
	if i < 0 {
		return fmt.Errorf("the node in %s has no key-signing key", colo)
	}
	eye, anchor := l.World.Eyeballs[0], strings.ReplaceAll(l.trusted[i].String(), "\t", " ")
	return l.startUnbound(eye.Name, netip.AddrPortFrom(eye.Host(plan.PlainHost), 53), anchor)
}

// IsSigned reports whether an answer of one RRset has a signature by one of these keys. A resolver would hide a node
// with wrong signatures, because it then asks another one.
func (l *Lab) IsSigned(m *dns.Msg) bool {
	set := util.Filter(m.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype != dns.TypeRRSIG })
	return slices.ContainsFunc(m.Answer, func(rr dns.RR) bool {
		sig, ok := rr.(*dns.RRSIG)
		return ok && slices.ContainsFunc(l.trusted, func(key *dns.DNSKEY) bool { return sig.Verify(key, set) == nil })
	})
}

// Query asks the Validator, a secondary, or the node in a colo.
func (l *Lab) Query(ctx context.Context, server, name string, qtype uint16) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()

	eye := l.World.Eyeballs[0]
	dial := func() (net.Conn, error) { return l.DialServer(ctx, server, "udp4") }
	if server == Validator {
		to := netip.AddrPortFrom(eye.Host(plan.PlainHost), 53).String()
		dial = func() (net.Conn, error) {
			return l.namespaces[eye.Name].Dial(ctx, "udp4", eye.Host(plan.ClientHost).String(), to)
		}
	}
	conn, err := dial()
	if err != nil {
		return nil, err
	}

	query := newQuery(name, qtype, netip.Prefix{})
	query.RecursionDesired = server == Validator
	query.IsEdns0().SetDo()
	return exchangeOn(ctx, conn, &dns.Client{Timeout: resolveTime}, query)
}

// Target returns the addresses in an answer, or else the target of its CNAME, or else a word such as EMPTY or SERVFAIL.
func Target(m *dns.Msg) plan.Answer {
	if m.Rcode == dns.RcodeSuccess && len(m.Answer) > 0 && addresses(m) == nil {
		if cname, ok := m.Answer[0].(*dns.CNAME); ok {
			return plan.Answer(cname.Target)
		}
	}
	return answerOf(m)
}
