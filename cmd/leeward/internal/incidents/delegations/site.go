package delegations

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/effect"
	"leeward/internal/trouble"
	"leeward/internal/util"
	"leeward/zones"
)

// site follows the CNAME records of a site, each at its own DNS hoster. was is the name to which the site has led, or
// "". The first matching row applies:
//
//	the chain ends                                clients         fault
//	at a name with addresses in a served zone     come here       none
//	at other addresses                            go elsewhere    cname
//	at a name without addresses, or in a loop     fail            site
func (t *test) site(ctx context.Context, site, was string) *result {
	do := fmt.Sprintf("at the DNS hoster, change the record into this one (at Cloudflare: DNS only): %s CNAME %s",
		bare(site), was)
	lost := func(format string, args ...any) *result {
		f := fault{kind: trouble.SiteLost, subject: bare(site), text: fmt.Sprintf(format, args...), do: do,
			isOutage: true}
		return &result{stray: effect.Lost, faults: []fault{f}}
	}

	name := site
	for range zones.MaxChain {
		// The zone of the site itself may be a copy that is not in use.
		z := t.zones.Find([]byte(wire(name)), dns.TypeA)
		if z != nil && (name != site || t.wasLive(subject{name: z.Origin().Lower().String()})) {
			if z.Unready() != "" || hasAddresses(z, wire(name)) {
				return &result{live: true, target: name}
			}
			r := lost("its CNAME leads to %s, which the zone does not have", bare(name))
			r.faults[0].do = "put that name back into the zone, or correct the CNAME at the DNS hoster"
			return r
		}
		if t.isPrivate(wire(name)) {
			return &result{untested: "it leads into a private zone"}
		}

		switch found := t.askHoster(ctx, name); {
		case found.Err != "":
			return t.withoutHoster(ctx, name, found.Err)
		case found.Alias != "":
			name = found.Alias
		case len(found.Addrs) > 0:
			f := fault{kind: trouble.CNAME, subject: bare(site), text: bypassText(site, name, found.Addrs), do: do}
			f.do += " If the hoster only flattens that record, accept this risk"
			return &result{stray: effect.Bypassed, faults: []fault{f}, addrs: found.Addrs}
		case name == site:
			return lost("its DNS hoster has no record for it")
		default:
			return lost("its CNAME leads to %s, which has no address", bare(name))
		}
	}
	return lost("its CNAME records make a loop, or a chain that is too long")
}

func hasAddresses(z *zones.Zone, name zones.Name) bool {
	has := func(qtype uint16) bool {
		kind := z.Lookup([]byte(name), qtype).Kind
		return kind != zones.NoData && kind != zones.NXDomain
	}
	return has(dns.TypeA) || has(dns.TypeAAAA) || z.SetAt(name, zones.TypeALIAS) != nil
}

func bypassText(site, end string, addrs []netip.Addr) string {
	has := "the address " + series(util.Map(addrs, netip.Addr.String)) + " in place of the CNAME"
	if end != site {
		has = "a CNAME that leads to " + bare(end)
	}
	return fmt.Sprintf("%s no longer leads to Leeward, so it has no failover: its DNS hoster has %s", bare(site), has)
}
