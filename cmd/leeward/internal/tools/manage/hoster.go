package manage

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/edit"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/delegation/survey"
)

// Limits of one look, because the names and servers come from outside.
const (
	mostReferrals  = 4
	mostHosts      = 13
	mostAddresses  = 4 // of one host
	mostRegistries = 2 // servers of the zone above the hoster's
)

// hoster asks the servers of a site's DNS hoster. Names have a final dot.
type hoster struct {
	survey       *survey.Survey // with Exchange
	site, target string

	isOfSite      func(netip.Addr) bool // Leeward may give this address for the target
	servesOwnZone func(netip.Addr) bool // this server has the site's name as a zone that leads to the target
}

// way is where the servers of a hoster send the visitors of a site.
type way struct {
	leadsHere  bool          // at least one server leads to the target
	mayFlatten bool          // one gives an address of the site, which it may have looked up at the target
	foreign    []string      // the addresses that they give, and that are none of the site's
	ttl        time.Duration // the longest of the records on the way
	untested   string        // why not each server was asked; "": all were
}

// look follows the site's name at each server, and its CNAME records at their own hosters.
func (h hoster) look(ctx context.Context) (w way) {
	names := []string{h.site}
	for i := 0; i < len(names); i++ {
		if i == zones.MaxChain {
			w.untested = "its CNAME records make a chain that is too long"
			break
		}

		for _, rr := range h.recordsOf(ctx, names[i], &w) {
			w.ttl = max(w.ttl, time.Duration(rr.Header().Ttl)*time.Second)
			alias, isAlias := rr.(*dns.CNAME)
			switch {
			case isAlias && dns.CanonicalName(alias.Target) == h.target:
				w.leadsHere = true
			case isAlias:
				names = util.AppendNew(names, dns.CanonicalName(alias.Target))
			case h.isOfSite(addressIn(rr)):
				w.mayFlatten = true
			default:
				w.foreign = util.AppendNew(w.foreign, addressIn(rr).String())
			}
		}
	}
	return w
}

// recordsOf returns the CNAME and address records that a name has at all servers of its zone. It follows referrals.
func (h hoster) recordsOf(ctx context.Context, name string, w *way) (records []dns.RR) {
	servers, why := h.serversAbove(ctx, name)
	w.untested = cmp.Or(w.untested, why)
	if len(servers) > 0 {
		servers = append(servers, h.registeredFor(ctx, dns.CanonicalName(servers[0].Hdr.Name))...)
	}

	for step := 0; len(servers) > 0; step++ {
		hosts := distinct(util.Map(servers, func(ns *dns.NS) string { return dns.CanonicalName(ns.Ns) }))
		if step > mostReferrals || len(hosts) > mostHosts {
			w.untested = bare(name) + " has too many name servers"
			break
		}

		answers := make([]answer, len(hosts))
		util.Concurrently(len(hosts), len(hosts), func(i int) { answers[i] = h.askHost(ctx, hosts[i], name) })

		referred := servers
		servers = nil
		for _, a := range answers {
			records, servers = append(records, a.records...), append(servers, a.referral...)
			w.untested = cmp.Or(w.untested, a.untested)
			if a.isOwnZone {
				w.leadsHere = true
				w.ttl = max(w.ttl, time.Duration(referred[0].Hdr.Ttl)*time.Second)
			}
		}
	}
	return records
}

// serversAbove asks a resolver for the NS records of the nearest zone above a name. Without any, it says why.
func (h hoster) serversAbove(ctx context.Context, name string) ([]*dns.NS, string) {
	for at := name; at != "."; {
		at = parentOf(at)
		m := h.resolve(ctx, at, dns.TypeNS)
		if m == nil {
			break
		}
		if servers := nameServersIn(m.Answer, func(owner string) bool { return owner == at }); len(servers) > 0 {
			return servers, ""
		}
	}
	return nil, "no resolver gives the name servers of " + bare(name)
}

// registeredFor returns the NS records with which the zone above refers resolvers to a zone. The owner enters them at
// the registrar, so they may name servers that the zone itself does not.
func (h hoster) registeredFor(ctx context.Context, zone string) []*dns.NS {
	if dns.CountLabel(zone) < 2 {
		return nil
	}

	above, _ := h.serversAbove(ctx, zone) // without any, nothing is added
	for _, ns := range above[:min(len(above), mostRegistries)] {
		if a := h.askHost(ctx, dns.CanonicalName(ns.Ns), zone); a.untested == "" {
			return a.referral
		}
	}
	return nil
}

// resolve returns the first useful response of a resolver, or nil.
func (h hoster) resolve(ctx context.Context, name string, qtype uint16) *dns.Msg {
	for _, resolver := range h.survey.Resolvers {
		if m := h.survey.Exchange(ctx, resolver, new(dns.Msg).SetQuestion(name, qtype)).Msg; isConclusive(m) {
			return m
		}
	}
	return nil
}

// answer is what one name server says about a name.
type answer struct {
	records   []dns.RR
	referral  []*dns.NS
	isOwnZone bool   // see hoster.servesOwnZone
	untested  string // why it has said nothing
}

// askHost asks each address of a name server. One must answer: this host may lack IPv6, or IPv4.
func (h hoster) askHost(ctx context.Context, host, name string) (all answer) {
	addresses := h.survey.Resolve(ctx, host).Addrs
	if dns.IsSubDomain(h.site, name) && slices.ContainsFunc(addresses, h.servesOwnZone) {
		return answer{isOwnZone: true}
	}

	all.untested = fmt.Sprintf("the name server %s does not answer for %s", bare(host), bare(name))
	for _, address := range addresses[:min(len(addresses), mostAddresses)] {
		if a, ok := h.ask(ctx, netip.AddrPortFrom(address, 53), name); ok {
			all = answer{records: append(all.records, a.records...), referral: append(all.referral, a.referral...)}
		}
	}
	return all
}

// ask returns the answer of one server for both families, and whether it is complete.
func (h hoster) ask(ctx context.Context, server netip.AddrPort, name string) (a answer, ok bool) {
	for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		query := new(dns.Msg).SetQuestion(name, qtype)
		query.RecursionDesired = false
		m := h.survey.Exchange(ctx, server, query).Msg
		if m == nil {
			return a, false
		}

		own := util.Filter(m.Answer, func(rr dns.RR) bool { return dns.CanonicalName(rr.Header().Name) == name })
		a.records = append(a.records, own...)
		isAlias := func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeCNAME }
		switch {
		case slices.ContainsFunc(own, isAlias): // the code and the flags may be about its target (RFC 6604)
			return a, true
		case !isConclusive(m):
			return a, false
		case !m.Authoritative:
			a.referral = nameServersIn(m.Ns, func(owner string) bool { return dns.IsSubDomain(owner, name) })
			return a, len(a.referral) > 0
		}
	}
	return a, true
}

func isConclusive(m *dns.Msg) bool {
	return m != nil && (m.Rcode == dns.RcodeSuccess || m.Rcode == dns.RcodeNameError)
}

func nameServersIn(records []dns.RR, isWanted func(owner string) bool) (list []*dns.NS) {
	for _, rr := range records {
		if ns, ok := rr.(*dns.NS); ok && isWanted(dns.CanonicalName(ns.Hdr.Name)) {
			list = append(list, ns)
		}
	}
	return list
}

func addressIn(rr dns.RR) netip.Addr { return addressOf(edit.RecordOf(rr)) }

func bare(name string) string { return strings.TrimSuffix(name, ".") }
