package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/delegation"
)

// Limits of a survey.
const (
	tries   = 2 // how often a query is sent over UDP before its server counts as silent
	atOnce  = 4 // concurrent queries to one server
	longest = 40 * time.Second
)

// Survey describes the delegation to examine, with all known data. Names are in lower case, with a final dot.
type Survey struct {
	Zone        string
	Site        string                      // as in delegation.Facts; "": none
	Known       map[string][]netip.AddrPort // addresses of name servers from the caller; these are not looked up
	Listed      map[string][]netip.Addr     // addresses from the zone file; used if Known and the parent have none
	Parent      []netip.AddrPort            // servers of the parent zone; empty: Run looks them up
	Undelegated bool                        // ask the parent only for its DS records
	NoTransfer  bool                        // try no zone transfer, which servers log and count
	Resolvers   []netip.AddrPort            // used to look up names
	Colo        func(netip.Addr) string     // as in delegation.Facts
	Patience    time.Duration               // timeout for one answer; required
	TLSPorts    map[uint16]uint16           // maps a server's port to its TLS port; without an entry, TLS is not tried

	// Subnet is an IPv4 client subnet to send to the resolvers (RFC 7871). It may be the zero value.
	Subnet netip.Prefix

	// Local maps a public address of this host to the one at which to query it, because NAT may not lead back here.
	Local map[netip.Addr]netip.Addr

	// Exchange sends the queries of the methods whose names begin with Ask, and repeats them if needed. It may be nil.
	Exchange func(ctx context.Context, to netip.AddrPort, query *dns.Msg) delegation.Reply
}

// ServersOf returns the name servers of a zone, with the addresses that it has for them.
func ServersOf(z *zones.Zone) map[string][]netip.Addr {
	servers, set := map[string][]netip.Addr{}, z.Lookup([]byte(z.Origin()), dns.TypeNS).Set
	for i := 0; set != nil && i < set.Len(); i++ { // an unready zone has no records
		host := zones.Name(set.RData(i)).Lower()
		if servers[host.String()] = nil; !z.Contains(host) {
			continue
		}
		for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
			if found := z.Lookup([]byte(host), rrtype); found.Kind == zones.Answer {
				servers[host.String()] = append(servers[host.String()], found.Set.Addrs()...)
			}
		}
	}
	return servers
}

// ErrNobody means that no name server of the zone is known.
var ErrNobody = errors.New("no known name server")

// Run queries all servers concurrently. It ends in less than a minute even if none of them answers.
func (s *Survey) Run(ctx context.Context) (*delegation.Facts, error) {
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()

	facts := &delegation.Facts{Zone: s.Zone, Now: time.Now(), Colo: s.Colo}
	if !s.Undelegated && s.Zone != "." {
		facts.Parent = s.AskParent(ctx)
	} else {
		facts.Parent = s.presentDS(ctx)
	}

	if s.Site != "" {
		target := s.Site // of its CNAME, because resolvers may still have the site's former records
		for _, rr := range facts.Parent.Records {
			if c, ok := rr.(*dns.CNAME); ok && dns.CanonicalName(c.Hdr.Name) == s.Site {
				target = dns.CanonicalName(c.Target)
			}
		}
		facts.Site.Host = s.Site
		facts.Site.Addrs, facts.Site.Alias, facts.Site.Err = s.lookUp(ctx, target)
	}

	delegated := facts.Parent.NS
	if len(delegated) == 0 {
		delegated = slices.Sorted(maps.Keys(s.Known))
	}
	if len(delegated) == 0 {
		delegated = slices.Sorted(maps.Keys(s.Listed))
	}
	if len(delegated) == 0 {
		why := "its parent does not delegate it"
		if s.Undelegated {
			why = "none was given"
		} else if facts.Parent.Err != "" {
			why = "cannot get the delegation from its parent: " + facts.Parent.Err
		} else if own := facts.Parent.Records; len(own) > 0 {
			why += ", but has " + strings.Join(strings.Fields(own[0].String()), " ")
		}
		return nil, fmt.Errorf("%w for %s: %s", ErrNobody, s.Zone, why)
	}

	facts.Names = s.names(ctx, facts, delegated, true)
	isDelegated := func(host string) bool { return slices.Contains(delegated, host) }
	more := slices.DeleteFunc(s.children(ctx, facts), isDelegated)
	facts.Names = append(facts.Names, s.names(ctx, facts, more, false)...)
	s.complete(ctx, facts)
	facts.Servers = s.servers(facts)

	var inside []string
	for _, n := range facts.Names {
		if facts.Inside(n.Host) {
			inside = append(inside, n.Host)
		}
	}

	var all sync.WaitGroup
	for i := range facts.Servers {
		all.Go(func() { s.ask(ctx, &facts.Servers[i], inside) })
		all.Go(func() { facts.Servers[i].TLS = s.overTLS(ctx, facts.Servers[i].Addr) })
	}
	all.Wait()

	aliases(facts)
	return facts, nil
}

// presentDS returns a parent that has only its DS records, which stay when the name servers change.
func (s *Survey) presentDS(ctx context.Context) delegation.Parent {
	ctx, cancel := context.WithTimeout(ctx, longest/4)
	defer cancel()

	records, err := s.DS(ctx) // the report says that they are not tested
	return delegation.Parent{DS: records, HasToldDS: err == nil}
}

// names looks up name servers concurrently.
func (s *Survey) names(ctx context.Context, facts *delegation.Facts, hosts []string, delegated bool) []delegation.Name {
	names := make([]delegation.Name, len(hosts))
	var all sync.WaitGroup
	for i, host := range hosts {
		all.Go(func() {
			names[i] = s.name(ctx, facts, host)
			names[i].Delegated = delegated
		})
	}
	all.Wait()
	return names
}

// name returns a name server with the addresses that are known before any server is queried.
//
//	address       name server    source
//	given         any            the given address
//	not given     in the zone    the parent's glue, otherwise the zone file
//	not given     elsewhere      a resolver
func (s *Survey) name(ctx context.Context, facts *delegation.Facts, host string) delegation.Name {
	n := delegation.Name{Host: host}
	if known := s.Known[host]; len(known) > 0 {
		n.Addrs = util.Map(known, netip.AddrPort.Addr)
		return n
	}

	if !facts.Inside(host) {
		n.Addrs, n.Alias, n.Err = s.lookUp(ctx, host)
		return n
	}

	n.Addrs = facts.Parent.Glue[host]
	if len(n.Addrs) == 0 {
		n.Addrs = s.Listed[host]
	}
	if len(n.Addrs) == 0 {
		n.Err = "it is in the zone, and no server of the zone has an address for it"
	}
	return n
}

// servers returns a server for each address of each name.
func (s *Survey) servers(facts *delegation.Facts) []delegation.Server {
	var servers []delegation.Server
	for _, n := range facts.Names {
		addrs := s.Known[n.Host]
		if len(addrs) == 0 {
			for _, addr := range n.Addrs {
				addrs = append(addrs, netip.AddrPortFrom(cmp.Or(s.Local[addr], addr), 53))
			}
		}

		for _, addr := range addrs {
			servers = append(servers, delegation.Server{
				Host:    n.Host,
				Addr:    addr,
				Replies: map[string]delegation.Reply{},
			})
		}
	}
	return servers
}

// children asks the known servers for the zone's NS records, which may list more servers.
func (s *Survey) children(ctx context.Context, facts *delegation.Facts) []string {
	servers := s.servers(facts)
	found := make([][]string, len(servers))
	var all sync.WaitGroup
	for i := range servers {
		all.Go(func() {
			reply := s.exchange(ctx, servers[i].Addr, plain(s.Zone, dns.TypeNS, false))
			for _, rr := range recordsIn(reply, dns.TypeNS) {
				found[i] = append(found[i], dns.CanonicalName(rr.(*dns.NS).Ns))
			}
		})
	}
	all.Wait()

	hosts := slices.Concat(found...)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// complete looks for addresses that are still missing in facts. For each name server in the zone that has no address,
// it queries the known servers.
func (s *Survey) complete(ctx context.Context, facts *delegation.Facts) {
	servers := s.servers(facts)
	var all sync.WaitGroup
	for i := range facts.Names {
		n := &facts.Names[i]
		if len(n.Addrs) > 0 || !facts.Inside(n.Host) {
			continue
		}

		all.Go(func() {
			for _, server := range servers {
				if n.Addrs = s.addresses(ctx, server.Addr, n.Host); len(n.Addrs) > 0 {
					return
				}
			}
		})
	}
	all.Wait()
}

// aliases marks the names for which a server of the zone returned a CNAME.
func aliases(facts *delegation.Facts) {
	for i := range facts.Names {
		n := &facts.Names[i]
		for _, server := range facts.Servers {
			for _, rr := range recordsIn(server.Replies[delegation.AskAddress(n.Host, dns.TypeA)], dns.TypeCNAME) {
				if dns.CanonicalName(rr.Header().Name) == n.Host {
					n.Alias = dns.CanonicalName(rr.(*dns.CNAME).Target)
				}
			}
		}
	}
}
