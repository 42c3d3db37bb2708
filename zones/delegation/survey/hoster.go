package survey

import (
	"context"
	"fmt"
	"iter"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones/delegation"
)

// This file finds the servers that have a name, so that no cache comes between them and a test.

const (
	mostHosts     = 13 // name servers of a zone
	mostOfFamily  = 2  // addresses of one of them
	mostReferrals = 4

	// Silent servers must not use up the time of a test.
	waitForFirst = 30 * time.Second
	waitForRest  = 12 * time.Second
)

// servers yields the addresses of the name servers of a zone. It looks each up only when it is needed.
type servers = iter.Seq[netip.AddrPort]

// The number of answers that poll waits for.
const (
	fromOne = 1
	fromAll = math.MaxInt
)

// poll calls ask for one server after the other, until enough have answered, or the time is up.
func poll(list servers, enough int, ask func(netip.AddrPort) (answered bool)) {
	end, answers := time.Now().Add(waitForFirst), 0
	for server := range list {
		if ask(server) {
			answers++
			if answers == 1 {
				end = time.Now().Add(waitForRest)
			}
		}
		if answers >= enough || time.Now().After(end) {
			return
		}
	}
}

// Answer is what one server has for a name. Err is empty if it says that the name has no address.
type Answer struct {
	delegation.Name
	Server netip.Addr // invalid: no server was found
	Fails  bool       // it responds with SERVFAIL
}

// AskHoster returns the CNAME or the addresses that a name has at the first server of its zone that answers. Err is
// empty if that says that it has none.
func (s *Survey) AskHoster(ctx context.Context, name string) delegation.Name {
	return s.askHosters(ctx, name, fromOne)[0].Name
}

// AskHosters is like AskHoster, but asks each server, because resolvers may use any. The list has those that answer.
// If none does, it has the failures, and at least one.
func (s *Survey) AskHosters(ctx context.Context, name string) []Answer {
	return s.askHosters(ctx, name, fromAll)
}

func (s *Survey) askHosters(ctx context.Context, name string, enough int) []Answer {
	list, why := s.findHoster(ctx, name)
	var all []Answer
	poll(list, enough, func(server netip.AddrPort) bool {
		answer := s.AskServer(ctx, server, name)
		all = append(all, answer)
		return answer.Err == ""
	})

	if len(all) == 0 {
		return []Answer{{Name: delegation.Name{Host: name, Err: why}}}
	}
	return preferring(all, func(a Answer) bool { return a.Err == "" })
}

// preferring returns the elements that match, or all if none does.
func preferring[T any](all []T, matches func(T) bool) []T {
	if list := util.Filter(all, matches); len(list) > 0 {
		return list
	}
	return all
}

// AskServer returns the CNAME or the addresses that a name has at one server.
func (s *Survey) AskServer(ctx context.Context, server netip.AddrPort, name string) Answer {
	found := Answer{Name: delegation.Name{Host: name}, Server: server.Addr()}
	for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply := s.exchange(ctx, server, plain(name, rrtype, false))
		m := reply.Msg
		if m == nil {
			found.Addrs, found.Err = nil, fmt.Sprintf("%s does not answer: %s", server, reply.Err)
			return found
		}

		// The code and the flags of an answer with a CNAME may be about its target (RFC 6604).
		for _, rr := range m.Answer {
			if dns.CanonicalName(rr.Header().Name) != name {
				continue
			}
			if cname, ok := rr.(*dns.CNAME); ok {
				found.Addrs, found.Alias = nil, dns.CanonicalName(cname.Target)
				return found
			}
			if addr, ok := address(rr); ok {
				found.Addrs = append(found.Addrs, addr)
			}
		}
		if !isFinal(m) {
			found.Fails = m.Rcode == dns.RcodeServerFailure && len(found.Addrs) == 0
			found.Addrs, found.Err = nil, fmt.Sprintf("%s does not serve %s", server, name)
			return found
		}
	}

	slices.SortFunc(found.Addrs, netip.Addr.Compare)
	return found
}

// isFinal reports whether a response comes from the zone that has the name.
func isFinal(m *dns.Msg) bool {
	return m.Authoritative && (m.Rcode == dns.RcodeSuccess || m.Rcode == dns.RcodeNameError)
}

// findHoster returns the servers of the zone that has a name, which may be its apex. Without any, it says why.
func (s *Survey) findHoster(ctx context.Context, name string) (servers, string) {
	list, why := s.findParent(ctx, name)
	return s.descend(ctx, list, name), why
}

// findParent returns the servers of the nearest zone above a name. Without any, it says why.
func (s *Survey) findParent(ctx context.Context, name string) (servers, string) {
	none := slices.Values([]netip.AddrPort(nil))
	for at := name; at != "."; {
		at = parentOf(at)
		reply, why := s.resolve(ctx, at, dns.TypeSOA)
		if why != "" {
			return none, why
		}
		isApex := func(rr dns.RR) bool { return dns.CanonicalName(rr.Header().Name) == at }
		if !slices.ContainsFunc(recordsIn(reply, dns.TypeSOA), isApex) {
			continue
		}

		hosts, why := s.resolve(ctx, at, dns.TypeNS)
		if why != "" {
			return none, why
		}

		// A resolver on this host may hide a zone that has the host's own name. The zone above still refers to it.
		list := s.withRegistered(ctx, s.serversIn(ctx, recordsIn(hosts, dns.TypeNS), nil), at)
		if at != parentOf(name) {
			list = s.descend(ctx, list, parentOf(name))
		}
		return list, fmt.Sprintf("no server of %s has an address", parentOf(name))
	}
	return none, "no parent zone was found"
}

// withRegistered returns the servers that a zone lists, and then the others to which the zone above refers resolvers.
// The owner enters those at the registrar, so they may differ.
func (s *Survey) withRegistered(ctx context.Context, own servers, zone string) servers {
	if dns.CountLabel(zone) < 2 {
		return own
	}

	return func(yield func(netip.AddrPort) bool) {
		seen := map[netip.AddrPort]bool{}
		for server := range own {
			seen[server] = true
			if !yield(server) {
				return
			}
		}

		above, _ := s.findParent(ctx, zone) // without any, nothing is added
		for server := range s.referredTo(ctx, above, zone) {
			if !seen[server] && !yield(server) {
				return
			}
		}
	}
}

// descend follows the referrals that some servers give for a name, and returns the servers at their end.
func (s *Survey) descend(ctx context.Context, list servers, name string) servers {
	for range mostReferrals {
		referral, glue := s.referralFor(ctx, list, name)
		if len(referral) == 0 {
			break
		}
		list = s.serversIn(ctx, referral, glue)
	}
	return list
}

// referredTo returns the servers in the referral that some servers give for a name.
func (s *Survey) referredTo(ctx context.Context, list servers, name string) servers {
	referral, glue := s.referralFor(ctx, list, name)
	return s.serversIn(ctx, referral, glue)
}

// referralFor returns the NS records with which some servers refer a query for a name to others, if they do.
func (s *Survey) referralFor(ctx context.Context, list servers, name string) (referral, glue []dns.RR) {
	m := s.askAny(ctx, list, name)
	if m == nil || m.Authoritative || len(m.Answer) > 0 {
		return nil, nil
	}

	return util.Filter(m.Ns, func(rr dns.RR) bool {
		return rr.Header().Rrtype == dns.TypeNS && dns.IsSubDomain(rr.Header().Name, name)
	}), m.Extra
}

// askAny returns the first response of some servers to a query for a name, or nil.
func (s *Survey) askAny(ctx context.Context, list servers, name string) (m *dns.Msg) {
	poll(list, fromOne, func(server netip.AddrPort) bool {
		m = s.exchange(ctx, server, plain(name, dns.TypeA, false).SetEdns0(1232, false)).Msg
		return m != nil
	})
	return m
}

// serversIn returns the addresses of the name servers in some NS records. Each has its turn before any has a second,
// so a family of addresses that this host cannot reach hides none of them.
func (s *Survey) serversIn(ctx context.Context, records, glue []dns.RR) servers {
	return func(yield func(netip.AddrPort) bool) {
		var later []netip.Addr
		for _, rr := range records[:min(mostHosts, len(records))] {
			addrs := s.addressesOf(ctx, dns.CanonicalName(rr.(*dns.NS).Ns), glue)
			if len(addrs) == 0 {
				continue
			}
			if !yield(netip.AddrPortFrom(addrs[0], 53)) {
				return
			}
			later = append(later, addrs[1:]...)
		}

		for _, addr := range util.Unique(later) {
			if !yield(netip.AddrPortFrom(addr, 53)) {
				return
			}
		}
	}
}

// addressesOf returns some addresses of a name server, of both families: its glue, or else what resolvers say.
func (s *Survey) addressesOf(ctx context.Context, host string, glue []dns.RR) (addrs []netip.Addr) {
	for _, extra := range glue {
		if addr, ok := address(extra); ok && dns.CanonicalName(extra.Header().Name) == host {
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) == 0 {
		addrs, _, _ = s.lookUp(ctx, host)
	}

	slices.SortFunc(addrs, netip.Addr.Compare) // the same ones in each test
	four, six := util.Filter(addrs, netip.Addr.Is4), util.Filter(addrs, netip.Addr.Is6)
	return slices.Concat(four[:min(len(four), mostOfFamily)], six[:min(len(six), mostOfFamily)])
}

// parentOf returns a name without its first label.
func parentOf(name string) string {
	if next, end := dns.NextLabel(name, 0); !end {
		return name[next:]
	}
	return "."
}
