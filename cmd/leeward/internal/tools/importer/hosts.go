package importer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
)

// A name with a host among its groups is written as one CNAME or ALIAS. Its policy lists all hosts and addresses in
// hosts=, and is otherwise made like that of addresses.

// hostWord returns the host of a group as a policy writes it, or "".
func (g Group) hostWord() string { return strings.ToLower(g.Host) }

// HasHosts reports whether any group is a host.
func (w *Want) HasHosts() bool {
	return slices.ContainsFunc(w.Groups, func(g Group) bool { return g.Host != "" })
}

// entries returns the hosts and addresses of some groups as hosts= lists them.
func entries(groups ...Group) (words []string) {
	for _, g := range groups {
		if words = append(words, util.Map(g.Addrs, addressWord)...); g.Host != "" {
			words = append(words, g.hostWord())
		}
	}
	return util.Unique(words)
}

// unchecked returns the hosts and addresses that the check must leave out.
func (w *Want) unchecked() []string {
	probed := entries(util.Filter(w.Groups, func(g Group) bool { return !g.Unprobed })...)
	return slices.DeleteFunc(entries(w.Groups...), func(word string) bool { return slices.Contains(probed, word) })
}

// mainHost returns the host that most clients get. It is the target of the record, which other servers do not steer.
func (w *Want) mainHost() string {
	rank := func(g Group) int {
		switch {
		case g.Aside:
			return -1
		case w.Kind == steering.PolicyWeighted:
			return g.Weight
		}
		return 0
	}
	hosts := util.Filter(w.Groups, func(g Group) bool { return g.Host != "" })
	return slices.MaxFunc(hosts, func(a, b Group) int { return cmp.Compare(rank(a), rank(b)) }).Host
}

// wantHosts adds the record of a policy with hosts. It returns an error if the name already has a policy.
func (z *Zone) wantHosts(owner string, ttl uint32, w *Want) (err error) {
	w.Count = 0 // an answer has one host
	h := dns.RR_Header{Name: owner, Rrtype: dns.TypeCNAME, Class: dns.ClassINET, Ttl: ttl}
	line := entry{record: &dns.CNAME{Hdr: h, Target: w.mainHost()}, at: w.At, alias: w.Flat, want: w}

	switch key := strings.ToLower(owner); {
	case w.needsNoPolicy():
		line.comment = " " + w.Was
	case z.wants[key] != nil:
		err = z.wants[key].merge(w)
	default:
		z.wants[key] = w
	}
	z.add(line)
	return err
}

// needsAlias reports whether the CNAME of a policy is at a name that has other data, but no addresses. Some peers allow
// this.
func (z *Zone) needsAlias(e entry) bool {
	if e.want == nil || e.target() == "" || e.alias {
		return false
	}
	types := z.owners[strings.ToLower(e.record.Header().Name)]
	return !slices.Contains(types, dns.TypeA) && !slices.Contains(types, dns.TypeAAAA) &&
		slices.ContainsFunc(types, func(t uint16) bool { return t != dns.TypeCNAME })
}

// placeHost puts the host of a group into its colo, and returns the colo that it was in before.
func (n *network) placeHost(g Group, colo string) (before string) {
	host, err := steering.ParseHost(g.Host)
	if before = n.coloOfHost[g.hostWord()]; before == "" && err == nil {
		n.coloOfHost[g.hostWord()], n.hostsIn[colo] = colo, append(n.hostsIn[colo], host)
	}
	return before
}

// hostChoice returns the word for a host: its colo if the peer has it there in this policy, otherwise the host.
func (c choices) hostChoice(host string) string {
	colo := c.coloOfHost[host]
	isElsewhere := func(g Group) bool { return g.hostWord() == host && c.renamed[g.Colo] != colo }
	if colo == "" || slices.ContainsFunc(c.Groups, isElsewhere) {
		return host
	}
	return colo
}

// preventHostSteering gives policy=none to a CNAME or ALIAS whose target is in hosts= of the policy above it.
func (z *Zone) preventHostSteering(owner, target string, policies map[string]string, m conversion) {
	above, _ := m.parse(z.inheritedPolicy(policies, owner, func(string) bool { return true }))
	if policies[owner] != "" || !above.HasHosts() {
		return
	}
	if hosts, _ := above.Hosts(); slices.Contains(hosts, wireName(target).Bare()) {
		policies[owner] = noPolicy
	}
}

// resolves reports whether a zone has an ALIAS or hosts= with a name that is in none of the zones.
func (s *Site) resolves() bool {
	isOutside := func(name string) bool { return name != "" && s.zoneOf(wireName(name)) == "" }
	for _, z := range s.Zones {
		for _, e := range z.entries {
			hasHosts := e.want != nil && e.target() != "" && !e.want.needsNoPolicy()
			if (e.alias || z.needsAlias(e)) && isOutside(e.target()) ||
				hasHosts && slices.ContainsFunc(e.want.Groups, func(g Group) bool { return isOutside(g.Host) }) {
				return true
			}
		}
	}
	return false
}
