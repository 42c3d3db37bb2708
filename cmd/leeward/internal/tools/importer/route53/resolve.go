package route53

import (
	"cmp"
	"net/netip"
	"strings"

	"leeward/internal/util"
)

// aliasTTL is the TTL of aliases to AWS resources.
const aliasTTL = 60

// choice is a record set with what it leads to.
type choice struct {
	*recordSet
	result
}

// result is what a name or record set leads to, for A or AAAA.
type result struct {
	addrs     []netip.Addr // those that the zone has
	host      string       // the name that stands for the record set; "": its addresses do
	ttl       uint32
	health    string // ID of the first health check; "": none
	evaluates bool   // AWS knows whether a resource on the way is healthy
	certain   bool   // a record set on the way always counts as healthy
}

// resolve finds what a record set leads to.
//
//	the record set                                     leads to
//	has addresses                                      these
//	is a CNAME, or an alias to a name outside          that host
//	is an alias to a name in the zone with a policy    that host, which keeps its policy
//	is an alias to another name in the zone            what that name leads to
func (z *zone) resolve(s *recordSet, family string) choice {
	target, isAlias := s.target(), s.AliasTarget != nil
	r := result{ttl: s.TTL}
	switch {
	case target == "":
		r.addrs = z.values(s, family)
	case !isAlias:
		r.addrs, r.host = z.resolveName(target, family).addrs, target
	case !z.answers(target):
		r.host, r.ttl, r.evaluates = target, aliasTTL, true
	default:
		r = z.resolveName(target, family)
	}

	if !isAlias || !s.AliasTarget.EvaluateTargetHealth || r.certain {
		r.health, r.evaluates = "", false
	}
	r.health = cmp.Or(s.HealthCheckID, r.health)
	r.certain = r.health == "" && !r.evaluates
	return choice{s, r}
}

// resolveName finds what a name in the zone leads to. A name that leads to itself has no addresses.
func (z *zone) resolveName(name, family string) result {
	key := strings.ToLower(name) + " " + family
	if r, done := z.resolved[key]; done {
		return r
	}
	all := result{ttl: 1<<31 - 1}
	z.resolved[key] = all
	for _, s := range z.at(name, family) {
		c := z.resolve(s, family)
		all.addrs = util.AppendNew(all.addrs, c.addrs...)
		all.ttl, all.host, all.health = min(all.ttl, c.ttl), cmp.Or(all.host, c.host), cmp.Or(all.health, c.health)
		all.evaluates, all.certain = all.evaluates || c.evaluates, all.certain || c.certain
	}
	if (len(all.addrs) > 0 || all.host != "") && max(len(z.at(name, "A")), len(z.at(name, "AAAA"))) > 1 {
		all.host = name
	}
	z.resolved[key] = all
	return all
}

// values returns the addresses in a record set.
func (z *zone) values(s *recordSet, family string) (addrs []netip.Addr) {
	for _, r := range s.ResourceRecords {
		a, err := netip.ParseAddr(strings.TrimSpace(r.Value))
		if err != nil || a.Zone() != "" || a.Is4() != (family == "A") {
			z.site.Lose(s.at, z.label(s)+": "+r.Value, "not a valid address", "write the record by hand")
			continue
		}
		addrs = append(addrs, a)
	}
	return addrs
}
