package dnssec

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
	"leeward/zones/signing"
)

// secondary is a server outside the cluster that may answer for a zone.
type secondary struct {
	name     string
	addrs    func() (at []netip.AddrPort, counts bool) // counts is false if all are asked anyway
	notified bool                                      // it is in zones.notify, so this node can reach it
}

// secondaries returns the servers that are notified of a zone, and those in its NS records. It adds the hosts in
// cluster.join that are no members: a node forgets a lost member after some days or a restart, but that one may still
// answer queries.
func (c *comparison) secondaries(ctx context.Context, zone *zones.Zone) (list []secondary) {
	var known []netip.AddrPort
	for _, t := range c.notified {
		has := len(t.Zones) == 0 || slices.Contains(t.Zones, zone.Origin())
		if has && !c.isMember(t.Addr) && !slices.Contains(known, t.Addr) {
			known = append(known, t.Addr)
			addrs := func() ([]netip.AddrPort, bool) { return []netip.AddrPort{t.Addr}, true }
			list = append(list, secondary{name: t.Addr.String(), addrs: addrs, notified: true})
		}
	}

	for _, rdata := range rdataOf(zone, zone.Origin(), dns.TypeNS) {
		list = append(list, c.byName(ctx, zones.Name(rdata).Lower().Bare(), 53, func(at netip.AddrPort) bool {
			return c.isMember(at) || slices.Contains(known, at)
		}))
	}
	for _, host := range c.peers {
		list = append(list, c.byName(ctx, host, c.listen[0].Port(), c.isMemberHost))
	}
	return list
}

// byName returns the secondary with a name or an address, without those of its addresses that are asked anyway.
func (c *comparison) byName(ctx context.Context, host string, port uint16, asked func(netip.AddrPort) bool) secondary {
	if c.hosts[host] == nil {
		c.hosts[host] = sync.OnceValue(func() []netip.Addr { return c.addressesOf(ctx, host) })
	}
	addrs := c.hosts[host]

	return secondary{name: host, addrs: func() (others []netip.AddrPort, counts bool) {
		for _, addr := range addrs() {
			if at := netip.AddrPortFrom(addr.Unmap(), port); !asked(at) {
				others = append(others, at)
			}
		}
		return others, len(others) > 0 || len(addrs()) == 0
	}}
}

// isMemberHost reports whether this node or another member has the IP address.
func (c *comparison) isMemberHost(at netip.AddrPort) bool {
	same := func(other netip.AddrPort) bool { return other.Addr() == at.Addr() }
	return slices.ContainsFunc(c.listen, same) || slices.ContainsFunc(c.members, func(m cluster.Member) bool {
		return slices.ContainsFunc(m.Addrs, same)
	})
}

// isMember reports whether an address is that of this node or of another member.
func (c *comparison) isMember(at netip.AddrPort) bool {
	return slices.Contains(c.listen, at) ||
		slices.ContainsFunc(c.members, func(m cluster.Member) bool { return slices.Contains(m.DNS, at) })
}

// addressesOf returns the addresses of a host, from the zones of this node if they have any.
func (c *comparison) addressesOf(ctx context.Context, host string) (list []netip.Addr) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr}
	}
	name, err := zones.ParseOrigin(host)
	if err != nil {
		return nil
	}

	name = name.Lower()
	if zone := c.served.Find([]byte(name), dns.TypeA); zone != nil && zone.Unready() == "" {
		for _, rdata := range slices.Concat(rdataOf(zone, name, dns.TypeA), rdataOf(zone, name, dns.TypeAAAA)) {
			if addr, ok := netip.AddrFromSlice(rdata); ok {
				list = append(list, addr)
			}
		}
	}
	if list == nil && c.lookUp != nil {
		ctx, cancel := context.WithTimeout(ctx, memberTime)
		defer cancel()
		list, _ = c.lookUp(ctx, host) // the server then counts as one that cannot be asked
	}
	return list
}

func rdataOf(zone *zones.Zone, owner zones.Name, rrtype uint16) (list [][]byte) {
	if set := zone.SetAt(owner, rrtype); set != nil {
		list = slices.Collect(set.All())
	}
	return list
}

// askSecondary asks all addresses of a secondary, because they may be different servers, and returns the worst answer.
// It returns the zero value for a server that does not count.
func (c *comparison) askSecondary(ctx context.Context, server secondary, zone *zones.Zone) api.SigningMember {
	addrs, counts := server.addrs()
	if !counts {
		return api.SigningMember{}
	}
	ctx, cancel := context.WithTimeout(ctx, memberTime)
	defer cancel()

	answers := make([]api.SigningMember, len(addrs))
	var asking sync.WaitGroup
	for i := range addrs {
		asking.Go(func() {
			var soa *dns.Msg
			keys, err := c.ask(ctx, addrs[i:i+1], zone.Origin(), dns.TypeDNSKEY)
			if err == nil {
				c.seeKeyTTL(zone.Origin(), keys)
				soa, err = c.ask(ctx, addrs[i:i+1], zone.Origin(), dns.TypeSOA)
			}
			answers[i] = judgeSecondary(server, zone, [2]*dns.Msg{keys, soa}, err)
		})
	}
	asking.Wait()

	for _, state := range []string{
		api.SigningUnsigned, api.SigningOther, api.SigningSame, api.SigningAbsent, api.SigningUnknown,
	} {
		if i := slices.IndexFunc(answers, func(m api.SigningMember) bool { return m.State == state }); i >= 0 {
			return answers[i]
		}
	}
	return judgeSecondary(server, zone, [2]*dns.Msg{}, errors.New("it has no address"))
}

// seeKeyTTL notes the TTL of the DNSKEY records in an answer.
func (c *comparison) seeKeyTTL(origin zones.Name, reply *dns.Msg) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, rr := range reply.Answer {
		if key, is := rr.(*dns.DNSKEY); is && reply.Authoritative {
			c.keyTTLs[origin] = max(c.keyTTLs[origin], time.Duration(key.Hdr.Ttl)*time.Second)
		}
	}
}

// judgeSecondary compares the answers of a secondary for DNSKEY and SOA with the zone on this node. The server may have
// more keys, and sign with one of these: then it belongs to a second provider (RFC 8901).
//
//	the server                                state
//	does not answer                           unknown; a problem only if it is notified, and so within reach
//	has no authoritative answer               absent: resolvers then ask other servers
//	has no DNSKEY                             unsigned
//	lacks a key, or signs with an idle one    other
//	any other                                 same
func judgeSecondary(server secondary, zone *zones.Zone, replies [2]*dns.Msg, err error) api.SigningMember {
	m := api.SigningMember{Name: server.name, Tags: []uint16{}, State: api.SigningUnknown}
	if err != nil {
		if server.notified {
			m.Problem = "cannot be asked whether it has the present keys: " + failureText(err)
			m.Do = fmt.Sprintf("make %s reachable from this node, or remove it from zones.notify", m.Name)
		}
		return m
	}

	var theirs []string
	theirs, m.Tags = publicKeys(replies[0])
	lacks := slices.ContainsFunc(zone.Signer().Keys().Published, func(key *signing.Key) bool {
		return !hasKey(replies[0], key)
	})
	switch {
	case !replies[0].Authoritative || len(theirs) == 0 && !hasSOA(replies[0], zone.Origin()):
		m.State = api.SigningAbsent
	case len(theirs) == 0:
		m.State, m.Problem = api.SigningUnsigned, "serves the zone without signatures"
	case lacks || signsWithIdleKey(replies[1], zone):
		m.State, m.Problem = api.SigningOther, "serves the zone as it was before the last step"
	default:
		m.State = api.SigningSame
	}
	if m.Problem != "" {
		m.Do = fmt.Sprintf("let %s fetch the zone, or give it the DNSKEY records if it signs the zone itself", m.Name)
	}
	return m
}

// hasKey reports whether an answer has a DNSKEY record. The tag cannot tell, because the next key may have that of the old one.
func hasKey(reply *dns.Msg, key *signing.Key) bool {
	public := base64.StdEncoding.EncodeToString(key.DNSKEY()[4:])
	return slices.ContainsFunc(reply.Answer, func(rr dns.RR) bool {
		other, is := rr.(*dns.DNSKEY)
		return is && other.KeyTag() == key.Tag() && other.PublicKey == public
	})
}
