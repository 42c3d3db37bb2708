package survey

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones/delegation"
)

// AskParent asks the servers of the parent zone for the delegation and the DS records. It returns the answer of one
// that delegates the zone, and how the others differ from it.
func (s *Survey) AskParent(ctx context.Context) delegation.Parent {
	all := s.askParents(ctx, s.parentsToAsk())
	first := preferring(all, func(a parentAnswer) bool { return len(a.NS) > 0 })[0]
	p := first.Parent
	if p.Err != "" {
		return p
	}

	p.Records = s.ownRecords(ctx, first.from)
	p.Differences = differences(all, parentAnswer.describe)
	if s.Site != "" && s.Site != s.Zone && len(s.Parent) == 0 {
		p.Differences = append(p.Differences, differences(s.AskHosters(ctx, s.Site), Answer.describe)...)
	}
	return p
}

// AskDelegation asks only until one server answers, and leaves out the fields Records and Differences. So it needs
// fewer queries than AskParent.
func (s *Survey) AskDelegation(ctx context.Context) delegation.Parent {
	return s.askParents(ctx, fromOne)[0].Parent
}

// AskDelegations is like AskDelegation, but asks each server of a DNS hoster. The list is as that of AskHosters.
func (s *Survey) AskDelegations(ctx context.Context) []delegation.Parent {
	return util.Map(s.askParents(ctx, s.parentsToAsk()), func(a parentAnswer) delegation.Parent { return a.Parent })
}

// parentsToAsk spares the many servers of a top-level domain, which no owner of a zone can make differ.
func (s *Survey) parentsToAsk() int {
	if dns.CountLabel(s.Zone) <= 2 && len(s.Parent) == 0 {
		return fromOne
	}
	return fromAll
}

// parentAnswer is the delegation at one server.
type parentAnswer struct {
	delegation.Parent
	from netip.AddrPort
}

func (a parentAnswer) isAnswer() bool { return a.Err == "" || a.ServesZone }

func (a parentAnswer) describe() (server, has string) {
	switch {
	case a.ServesZone:
		return a.Server, "a copy of the zone"
	case len(a.NS) == 0:
		return a.Server, "no NS records for the zone"
	}
	return a.Server, "the NS records " + strings.Join(slices.Sorted(slices.Values(a.NS)), " ")
}

// describe leaves out the addresses, which may differ on purpose.
func (a Answer) describe() (server, has string) {
	switch {
	case a.Err != "":
		return a.Server.String(), "no answer"
	case a.Alias != "":
		return a.Server.String(), a.Host + " CNAME " + a.Alias
	case len(a.Addrs) > 0:
		return a.Server.String(), "addresses for " + a.Host
	}
	return a.Server.String(), "no record for " + a.Host
}

// differences returns a text for each variant among some answers, or nil if there is only one.
func differences[T any](answers []T, describe func(T) (server, has string)) (texts []string) {
	var variants []string
	for _, answer := range answers {
		if server, has := describe(answer); !slices.Contains(variants, has) {
			variants = append(variants, has)
			texts = append(texts, server+" has "+has)
		}
	}
	if len(texts) < 2 {
		return nil
	}
	return texts
}

// parents returns the servers of the parent zone. Without any, it says why.
func (s *Survey) parents(ctx context.Context) (servers, string) {
	if len(s.Parent) > 0 {
		return slices.Values(s.Parent), ""
	}
	return s.findParent(ctx, s.Zone)
}

func (s *Survey) askParents(ctx context.Context, enough int) []parentAnswer {
	list, why := s.parents(ctx)
	var all []parentAnswer
	poll(list, enough, func(server netip.AddrPort) bool {
		a := parentAnswer{delegation.Parent{Asked: true, Server: server.Addr().String()}, server}
		if reply := s.exchange(ctx, server, plain(s.Zone, dns.TypeNS, false).SetEdns0(1232, false)); reply.Msg == nil {
			a.Err = fmt.Sprintf("%s does not answer: %s", server, reply.Err)
		} else {
			s.read(&a.Parent, reply.Msg)
		}
		all = append(all, a)
		return a.isAnswer()
	})
	if len(all) == 0 {
		return []parentAnswer{{Parent: delegation.Parent{Asked: true, Err: why}}}
	}

	// Some hosters drop all queries for DS, and each would take the whole timeout.
	const mostFailures = 2
	all, failures := preferring(all, parentAnswer.isAnswer), 0
	for i := range all {
		if a := &all[i]; a.isAnswer() && failures < mostFailures {
			s.readDS(ctx, &a.Parent, a.from)
			if !a.HasToldDS {
				failures++
			}
		}
	}
	return all
}

// read stores the delegation in p. m is the parent's answer to the query for the zone's NS records.
//
//	answer                                              delegation
//	NS records of the zone, in the authority section    these, with the addresses in the additional section
//	authoritative NXDOMAIN, NODATA or CNAME             none
//	authoritative NS records of the zone                unknown: the server also serves the zone itself
//	other                                               unknown
func (s *Survey) read(p *delegation.Parent, m *dns.Msg) {
	var hosts []string
	for _, rr := range m.Ns {
		if ns, ok := rr.(*dns.NS); ok && dns.CanonicalName(ns.Hdr.Name) == s.Zone {
			hosts = append(hosts, dns.CanonicalName(ns.Ns))
		}
	}

	switch {
	case m.Authoritative && len(m.Answer) > 0 && m.Answer[0].Header().Rrtype != dns.TypeCNAME:
		p.ServesZone = true
		p.Err = fmt.Sprintf("%s also serves the zone itself, so it does not show the delegation", p.Server)
	case len(hosts) > 0 && !m.Authoritative:
		p.NS, p.Glue = hosts, map[string][]netip.Addr{}
		for _, rr := range m.Extra {
			if addr, ok := address(rr); ok {
				host := dns.CanonicalName(rr.Header().Name)
				p.Glue[host] = append(p.Glue[host], addr)
			}
		}
	case m.Authoritative && (m.Rcode == dns.RcodeNameError || m.Rcode == dns.RcodeSuccess):
	default:
		p.Err = fmt.Sprintf("%s does not serve the parent zone (%s)", p.Server, dns.RcodeToString[m.Rcode])
	}
}

func (s *Survey) readDS(ctx context.Context, p *delegation.Parent, server netip.AddrPort) {
	reply := s.exchange(ctx, server, plain(s.Zone, dns.TypeDS, false).SetEdns0(1232, true))
	m := reply.Msg
	p.HasToldDS = m != nil && (m.Rcode == dns.RcodeSuccess || m.Rcode == dns.RcodeNameError)
	p.DS = dsIn(reply)

	// An answer with a DS has no SOA record, and some hosters omit it for any delegated name. Other names get one.
	if p.HasToldDS && soaOf(reply) == nil && s.Site != "" {
		reply = s.exchange(ctx, server, plain(wildcardBeside(s.Zone), dns.TypeDS, false))
	}
	p.NegativeTTL = 3 * 3600 // RFC 2308 section 5 advises resolvers to remember no longer
	if soa := soaOf(reply); soa != nil {
		p.NegativeTTL = min(soa.Hdr.Ttl, soa.Minttl)
	}
}

// ownRecords returns the records with which a server of the parent answers for the zone's name and for the site. Those
// of the zone's name are omitted if they come from a wildcard, which a delegation overrides.
func (s *Survey) ownRecords(ctx context.Context, server netip.AddrPort) []dns.RR {
	ask := func(name string) (records []dns.RR) {
		for _, rrtype := range []uint16{dns.TypeCNAME, dns.TypeA, dns.TypeAAAA} {
			for _, rr := range recordsIn(s.exchange(ctx, server, plain(name, rrtype, false)), rrtype) {
				if dns.CanonicalName(rr.Header().Name) == name {
					records = append(records, rr)
				}
			}
		}
		return records
	}

	records := ask(s.Zone)
	if len(records) > 0 {
		for _, wild := range ask(wildcardBeside(s.Zone)) {
			wild.Header().Name = s.Zone
			records = slices.DeleteFunc(records, func(rr dns.RR) bool { return dns.IsDuplicate(rr, wild) })
		}
	}
	if s.Site == "" || s.Site == s.Zone {
		return records
	}

	// A site in another domain has its own hoster.
	if len(s.Parent) == 0 && !dns.IsSubDomain(parentOf(s.Zone), s.Site) {
		if hoster := s.askHosters(ctx, s.Site, fromOne)[0].Server; hoster.IsValid() {
			server = netip.AddrPortFrom(hoster, 53)
		}
	}
	return append(records, ask(s.Site)...)
}

// wildcardBeside returns a name with * in place of its first label.
func wildcardBeside(name string) string {
	next, _ := dns.NextLabel(name, 0)
	return "*." + name[next:]
}

// DS returns the DS records that the parent zone has for the zone. It asks only the parent, and resolvers for the
// parent's address.
func (s *Survey) DS(ctx context.Context) (records []*dns.DS, err error) {
	if s.Zone == "." {
		return nil, errors.New("the root zone has no parent")
	}

	list, why := s.parents(ctx)
	answered := false
	poll(list, fromOne, func(server netip.AddrPort) bool {
		reply := s.exchange(ctx, server, plain(s.Zone, dns.TypeDS, false).SetEdns0(1232, true))
		switch soa := soaOf(reply); {
		case reply.Msg == nil:
			why = fmt.Sprintf("%s does not answer: %s", server, reply.Err)
		case !reply.Msg.Authoritative || reply.Msg.Rcode != dns.RcodeSuccess && reply.Msg.Rcode != dns.RcodeNameError ||
			soa != nil && dns.CanonicalName(soa.Hdr.Name) == s.Zone: // the zone itself has answered
			why = fmt.Sprintf("%s does not serve the parent zone (%s)", server, dns.RcodeToString[reply.Msg.Rcode])
		default:
			records, answered = dsIn(reply), true
		}
		return answered
	})

	if !answered {
		return nil, errors.New(why)
	}
	return records, nil
}

// dsIn returns the DS records in a successful answer.
func dsIn(r delegation.Reply) []*dns.DS {
	return util.Map(recordsIn(r, dns.TypeDS), func(rr dns.RR) *dns.DS { return rr.(*dns.DS) })
}

// soaOf returns the SOA record of a negative answer, or nil.
func soaOf(r delegation.Reply) *dns.SOA {
	for i := 0; r.Msg != nil && i < len(r.Msg.Ns); i++ {
		if soa, ok := r.Msg.Ns[i].(*dns.SOA); ok {
			return soa
		}
	}
	return nil
}

// SystemResolvers returns the resolvers of this host.
func SystemResolvers() []netip.AddrPort {
	conf, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil {
		return nil
	}

	var resolvers []netip.AddrPort
	for _, server := range conf.Servers {
		if addr, err := netip.ParseAddr(server); err == nil {
			resolvers = append(resolvers, netip.AddrPortFrom(addr.Unmap(), 53))
		}
	}
	return resolvers
}

// resolve asks the resolvers one after the other, until one answers. If none does, it returns the reason.
func (s *Survey) resolve(ctx context.Context, name string, rrtype uint16) (delegation.Reply, string) {
	why := "no resolver is configured"
	for _, resolver := range s.Resolvers {
		reply := s.exchange(ctx, resolver, s.withSubnet(plain(name, rrtype, true)))
		switch {
		case reply.Msg == nil:
			why = fmt.Sprintf("the resolver %s does not answer: %s", resolver.Addr(), reply.Err)
		case reply.Msg.Rcode != dns.RcodeSuccess && reply.Msg.Rcode != dns.RcodeNameError:
			why = fmt.Sprintf("the resolver %s answers %s", resolver.Addr(), dns.RcodeToString[reply.Msg.Rcode])
		default:
			return reply, ""
		}
	}
	return delegation.Reply{}, why
}

// withSubnet adds the client subnet to a query, if there is one.
func (s *Survey) withSubnet(query *dns.Msg) *dns.Msg {
	if !s.Subnet.IsValid() {
		return query
	}
	if query.IsEdns0() == nil {
		query.SetEdns0(dns.MinMsgSize, false)
	}

	opt := query.IsEdns0()
	opt.Option = append(opt.Option, &dns.EDNS0_SUBNET{
		Code:          dns.EDNS0SUBNET,
		Family:        1,
		SourceNetmask: uint8(s.Subnet.Bits()),
		Address:       s.Subnet.Addr().AsSlice(),
	})
	return query
}

// Resolved is what a resolver says about the addresses of a name.
type Resolved struct {
	Addrs   []netip.Addr
	Aliases map[string]string // the targets of the CNAME records on the way, by their owners
	TTL     uint32            // the highest of the addresses
	Err     string            // why a query has failed, otherwise ""
}

// Resolve asks the resolvers for the IPv4 and IPv6 addresses of a name.
func (s *Survey) Resolve(ctx context.Context, name string) Resolved {
	r := Resolved{Aliases: map[string]string{}}
	for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply, failed := s.resolve(ctx, name, rrtype)
		if failed != "" {
			r.Err = failed
			return r
		}

		for _, rr := range reply.Msg.Answer {
			if addr, ok := address(rr); ok {
				r.Addrs = append(r.Addrs, addr)
				r.TTL = max(r.TTL, rr.Header().Ttl)
			}
			if cname, ok := rr.(*dns.CNAME); ok {
				r.Aliases[dns.CanonicalName(cname.Hdr.Name)] = dns.CanonicalName(cname.Target)
			}
		}
	}
	return r
}

// lookUp resolves the addresses of host. If host has a CNAME, alias is the target of the CNAME. If there are no
// addresses, why has the reason.
func (s *Survey) lookUp(ctx context.Context, host string) (addrs []netip.Addr, alias, why string) {
	r := s.Resolve(ctx, host)
	if r.Err == "" && len(r.Addrs) == 0 {
		r.Err = "it has none"
	}
	return r.Addrs, r.Aliases[host], r.Err
}

// addresses queries one server for the addresses of a name.
func (s *Survey) addresses(ctx context.Context, server netip.AddrPort, host string) []netip.Addr {
	var addrs []netip.Addr
	for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		for _, rr := range recordsIn(s.exchange(ctx, server, plain(host, rrtype, false)), rrtype) {
			if addr, ok := address(rr); ok {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}

// address returns the address in an A or AAAA record.
func address(rr dns.RR) (netip.Addr, bool) {
	switch rr := rr.(type) {
	case *dns.A:
		return netip.AddrFromSlice(rr.A.To4())
	case *dns.AAAA:
		return netip.AddrFromSlice(rr.AAAA.To16())
	}
	return netip.Addr{}, false
}
