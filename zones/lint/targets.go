package lint

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/internal/rdata"
)

// lookupResult says what a client gets when it looks up the address of a name in the zone.
type lookupResult struct {
	kind resultKind
	cut  *zones.RRset // the NS RRset of the zone cut, if kind is delegated
}

type resultKind uint8

const (
	found     resultKind = iota
	delegated            // in another zone
	alias
	renamed // below a DNAME
	bare    // exists, but has no address
	missing
)

func (f lookupResult) String() string {
	switch f.kind {
	case alias:
		return "is a CNAME"
	case renamed:
		return "is below a DNAME"
	case bare:
		return "has no address"
	default:
		return "does not exist"
	}
}

func (c *check) lookup(name zones.Name) lookupResult {
	lower := []byte(name.Lower())
	switch r := c.zone.Lookup(lower, dns.TypeA); {
	case r.Kind == zones.Answer, r.Kind == zones.Alias: // the target of an ALIAS is checked separately
		return lookupResult{kind: found}
	case r.Kind == zones.Referral:
		return lookupResult{delegated, r.Set}
	case r.Kind == zones.CNAME:
		return lookupResult{kind: alias}
	case r.Kind == zones.DNAME:
		return lookupResult{kind: renamed}
	case r.Kind == zones.NXDomain:
		return lookupResult{kind: missing}
	case c.zone.Lookup(lower, dns.TypeAAAA).Kind == zones.Answer:
		return lookupResult{kind: found}
	default:
		return lookupResult{kind: bare}
	}
}

// target returns the name that record i of s points to. It returns "" if the type has no target.
func target(s *zones.RRset, i int) zones.Name {
	at := 0
	switch s.Type {
	case dns.TypeNS, dns.TypeCNAME, dns.TypeDNAME, dns.TypePTR, zones.TypeALIAS:
	case dns.TypeMX, dns.TypeSVCB, dns.TypeHTTPS:
		at = 2
	case dns.TypeSRV:
		at = 6
	default:
		return ""
	}

	rdata := s.RData(i)[at:]
	end := 0
	for rdata[end] != 0 {
		end += 1 + int(rdata[end])
	}
	return zones.Name(rdata[:end+1])
}

// dotless checks for names without a final dot. It reports names that have the origin twice, and PTR records whose
// target is in their own reverse zone.
func (c *check) dotless(s *zones.RRset) {
	of := rule{"missing-dot", Warning, "a name without a final dot is relative to the origin",
		"add a dot at the end, or remove the origin from the name"}
	if c.draft.Dotless(s.Owner) {
		c.addFinding(of, s, 0, "the name probably lacks its final dot")
		return
	}

	if s.Type == dns.TypeNSEC { // written by signing software
		return
	}

	reverse := s.Type == dns.TypePTR && strings.HasSuffix(string(c.zone.Origin()), "\x04arpa\x00")
	for i := range s.Len() {
		rdata.Names(s.Type, s.RData(i), func(name []byte, _ bool) {
			if to := zones.Name(name); c.draft.Dotless(to) || reverse && c.inZone(to) {
				c.addFinding(of, s, i,
					"the final dot is probably missing, so the %s record points to %s", typeName(s.Type), to)
			}
		})
	}
}

// targets checks the targets of MX, SRV, SVCB and HTTPS records. The root means "none" (RFC 7505, RFC 2782, RFC 9460).
func (c *check) targets(s *zones.RRset) {
	switch s.Type {
	case dns.TypeMX, dns.TypeSRV, dns.TypeSVCB, dns.TypeHTTPS:
	default:
		return
	}

	for i := range s.Len() {
		to := target(s, i)
		if to == zones.Root {
			continue
		}

		if s.Type == dns.TypeMX && c.looksLikeAddress(s, i, to) || !c.inZone(to) || c.isDynamic(to) {
			continue
		}

		f, name := c.lookup(to), c.draft.Relative(to)
		switch {
		case f.kind == found, f.kind == delegated:
		case f.kind == alias && (s.Type == dns.TypeSVCB || s.Type == dns.TypeHTTPS):
		case f.kind == alias:
			c.addFinding(rule{"target-alias", Warning,
				"the target must not be an alias (RFC 2181 section 10.3, RFC 2782), and some clients do not follow it",
				"use the target of the CNAME"},
				s, i, "the target %s of the %s record is a CNAME", name, typeName(s.Type))
		default:
			c.addFinding(rule{"target-missing", Warning, "clients cannot reach this service: mail and connections fail",
				"add an A or AAAA record for the target, or correct its name (full names end with a dot)"},
				s, i, "the target %s of the %s record %s", name, typeName(s.Type), f)
		}
	}
}

// isDynamic reports whether a name may get addresses that the zone file does not have.
func (c *check) isDynamic(name zones.Name) bool {
	return c.beside.Dynamic != nil && c.beside.Dynamic(name.Lower())
}

// looksLikeAddress adds a finding and returns true if a name looks like an IP address.
func (c *check) looksLikeAddress(s *zones.RRset, i int, name zones.Name) bool {
	text := strings.TrimSuffix(c.draft.Relative(name), ".")
	if _, err := netip.ParseAddr(text); err != nil {
		return false
	}

	c.addFinding(rule{"target-address", Warning, "the target must be a name, so clients cannot use it",
		"use a host name, and add an address record for it"},
		s, i, "the target of the %s record is the address %s", typeName(s.Type), text)
	return true
}

// maxAliases is how many CNAMEs a chain may have. Longer chains are reported.
const maxAliases = 2

// maxFollowed limits how many CNAMEs of a chain are followed. Because each CNAME is followed separately, long chains
// would otherwise take quadratic time.
const maxFollowed = 16

// alias checks where CNAME, DNAME and ALIAS records lead within the zone.
func (c *check) alias(s *zones.RRset) {
	if s.Type == zones.TypeALIAS {
		c.checkALIASTarget(s)
		return
	}

	if s.Type != dns.TypeCNAME && s.Type != dns.TypeDNAME {
		return
	}

	loop := rule{"alias-loop", Warning, "resolvers follow the loop and return an error", "point it to a name with data"}
	first := target(s, 0)
	if s.Type == dns.TypeDNAME {
		if within(first, s.Owner) {
			c.addFinding(loop, s, 0, "the DNAME points to a name at or below itself")
		}
		return
	}

	seen := map[zones.Name]bool{s.Owner.Lower(): true}
	at := first
	for links := 1; links <= maxFollowed && c.inZone(at); links++ {
		if seen[at.Lower()] {
			c.addFinding(loop, s, 0, "the CNAME chain returns to %s", c.draft.Relative(at))
			return
		}
		seen[at.Lower()] = true

		r := c.zone.Lookup([]byte(at.Lower()), dns.TypeA)
		if r.Kind == zones.NXDomain && !c.isDynamic(at) {
			c.addFinding(rule{"alias-missing", Warning, "resolvers report that the name does not exist",
				"correct the target (full names end with a dot), or remove the CNAME"}, s, 0,
				"the CNAME points to %s, which does not exist", c.draft.Relative(at))
		}

		if r.Kind != zones.CNAME {
			return
		}

		if at = target(r.Set, 0); links == maxAliases {
			c.addFinding(rule{"alias-chain", Warning, "each CNAME costs resolvers time, and some stop after a few",
				"point the CNAME to the last name of the chain"},
				s, 0, "the CNAME starts a chain of more than %d CNAMEs", maxAliases)
		}
	}
}

// checkALIASTarget checks the target of an ALIAS record.
func (c *check) checkALIASTarget(s *zones.RRset) {
	if _, fault := c.zone.AliasEnd(s); fault != "" && !c.isDynamic(target(s, 0)) {
		c.addFinding(rule{"alias-target", Error, "queries for the address of this name fail",
			"point it to a name with an A or AAAA record (full names end with a dot)"}, s, 0, "the ALIAS %s", fault)
	} else if to := target(s, 0); !c.inZone(to) {
		c.looksLikeAddress(s, 0, to)
	}
}

// urls reports records whose target is a URL instead of a name. For zone files, plainNames does this check.
func (c *check) urls(s *zones.RRset) {
	for i := 0; i < s.Len() && target(s, 0) != ""; i++ {
		if to := target(s, i); strings.Contains(string(to), "://") {
			c.addFinding(rule{name: "url", severity: Error}, s, i,
				"the target of the %s record is a URL, not a name", typeName(s.Type))
		}
	}
}
