package steering

import (
	"cmp"
	"net/netip"
	"slices"

	"leeward/internal/util"
)

// Given is an address or host that a source gave for a name.
type Given struct {
	Source string
	Target string // an address without brackets, or a host
}

// sourcing says which source gave each address and host of one name.
type sourcing struct {
	of       map[endpoint]givenBy
	listed   []string // the sources that the policy names, and that are not colos
	unlisted []string // the sources of the name that get no clients
}

// givenBy is the source of an address or host, with the ColoIndex that stands for it.
type givenBy struct {
	source string
	colo   ColoIndex
	shared bool // another source that the policy uses gave it too
}

// ParseSourcePolicy is like ParsePolicy, for a name whose addresses and hosts come from sources. The result steers by
// address. Each source counts as a colo: as the one of the same name, or else as one of its own. If a source gave a
// host, the policy has all targets as its hosts=. Invalid entries of given are skipped. text "" is the default policy.
func ParseSourcePolicy(text string, n *Network, given []Given) (*Policy, error) {
	return parsePolicy(cmp.Or(text, steerVersion), n, &sourcing{of: map[endpoint]givenBy{}}, given)
}

// bindSources is bind for a name with sources. A target that several sources gave, such as a balancer in front of
// them, ranks like the source that the policy prefers. It belongs to no source, so no drain of a source removes it.
func (p *policyParser) bindSources(given []Given) {
	var targets []endpoint
	var by []givenBy
	for _, g := range given {
		e, ok := parseTarget(g.Target)
		if !ok || CheckSource(g.Source) != nil {
			continue
		}

		c, isColo := p.network.Colo(g.Source)
		if !isColo {
			c = p.indexOf(endpoint{source: g.Source})
		}
		targets, by = append(targets, e), append(by, givenBy{source: g.Source, colo: c})
	}

	p.bind()
	p.markPinnedOnly()
	for i, e := range targets {
		best, known := p.sources.of[e]
		switch {
		case !known || !p.Uses(best.colo):
			best = by[i]
		case p.Uses(by[i].colo) && by[i].source != best.source:
			if p.prefers(by[i].colo, best.colo) {
				best = by[i]
			}
			best.shared = true
		}
		p.sources.of[e] = best
	}

	if slices.ContainsFunc(targets, func(e endpoint) bool { return e.host != "" }) {
		p.hosts = util.Unique(targets)
	}
	p.leaveOutUnlisted(util.Unique(targets))
}

// prefers reports whether more clients get a than b. The policy must use both.
func (p *Policy) prefers(a, b ColoIndex) bool {
	if p.pinnedOnly != nil && p.pinnedOnly[a] != p.pinnedOnly[b] {
		return p.pinnedOnly[b]
	}
	return p.rank != nil && p.rank[a] < p.rank[b] || p.weight != nil && p.weight[a] > p.weight[b]
}

func parseTarget(text string) (e endpoint, ok bool) {
	if addr, err := netip.ParseAddr(text); err == nil {
		return endpointOf(addr), addr.Zone() == ""
	}
	host, err := ParseHost(text)
	return endpoint{host: host}, err == nil
}

// leaveOutUnlisted keeps all clients from the sources that the policy does not use, unless the name has no other. It
// hides their targets and stops their probes. Otherwise assignColos would keep a target that is alone in its family.
func (p *policyParser) leaveOutUnlisted(targets []endpoint) {
	unused := util.Filter(targets, func(e endpoint) bool {
		at := slices.Index(p.named, e)
		return !p.Uses(p.sources.of[e].colo) && (at < 0 || !p.Uses(ColoIndex(p.colos+at)))
	})
	if len(unused) == len(targets) {
		return
	}

	for _, e := range unused {
		if p.only == nil {
			p.only = map[endpoint][]netip.Prefix{}
		}
		p.only[e], p.unchecked = []netip.Prefix{}, append(p.unchecked, e)
		if p.listed {
			p.sources.unlisted = util.AppendNew(p.sources.unlisted, p.sources.of[e].source)
		}
	}
}

// FirstHost returns the host of the source that a policy from ParseSourcePolicy prefers, or "" if no source gave one.
// Among equals, it returns the first that was given.
func (p *Policy) FirstHost() (first string) {
	if !p.HasSources() {
		return ""
	}

	var best ColoIndex
	for _, e := range p.hosts {
		c := p.givenBy(e).colo
		if e.host != "" && (first == "" || p.Uses(c) && (!p.Uses(best) || p.prefers(c, best))) {
			first, best = e.host, c
		}
	}
	return first
}

// NamedSources returns the sources that a policy from ParseSourcePolicy names, except for colos.
func (p *Policy) NamedSources() []string {
	if !p.HasSources() {
		return nil
	}
	return p.sources.listed
}

// UnlistedSources returns the sources of the name that get no clients, because order=, weight= or colos= omits them.
func (p *Policy) UnlistedSources() []string {
	if !p.HasSources() {
		return nil
	}
	return p.sources.unlisted
}

// HasSources reports whether the policy comes from ParseSourcePolicy.
func (p *Policy) HasSources() bool { return p != nil && p.sources != nil }

// givenBy returns the source of an address or host, or the zero value.
func (p *Policy) givenBy(e endpoint) givenBy {
	if p.sources == nil {
		return givenBy{}
	}
	return p.sources.of[e]
}

// sourceAt returns the source that a ColoIndex after those of the network stands for, or "".
func (p *Policy) sourceAt(c ColoIndex) string {
	if at := int(c) - p.colos; p.sources != nil && at >= 0 && at < len(p.named) {
		return p.named[at].source
	}
	return ""
}

// isGroup reports whether a ColoIndex stands for a colo or a source, and not for a single address or host.
func (p *Policy) isGroup(c ColoIndex) bool { return int(c) < p.colos || p.sourceAt(c) != "" }
