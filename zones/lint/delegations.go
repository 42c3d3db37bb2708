package lint

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
)

// apex checks the records at the apex.
func (c *check) apex() {
	for _, s := range c.draft.Sets() {
		if s.Owner.Lower() != c.zone.Origin() {
			continue
		}

		switch s.Type {
		case dns.TypeNS:
			if s.Len() == 1 {
				c.addFinding(rule{"single-ns", Warning,
					"if this server fails, the zone is unreachable; most registries require two (RFC 1034 section 4.1)",
					"add a second name server, in another network"}, s, 0, "the zone has a single NS record")
			}
		case dns.TypeSOA:
			records(s, func(_ int, soa *dns.SOA) {
				c.soaNames(s, soa)
				c.soaTimers(s, soa)
			})
		case dns.TypeCDS, dns.TypeCDNSKEY:
			c.childKeys(s)
		}
	}
}

func (c *check) soaNames(s *zones.RRset, soa *dns.SOA) {
	if primary, err := zones.ParseName(soa.Ns); err == nil && c.inZone(primary) {
		if f := c.lookup(primary); f.kind != found && f.kind != delegated {
			c.addFinding(rule{"soa-primary", Warning,
				"dynamic updates and other clients that need the primary cannot find it",
				"set it to the primary or to any name server of the zone"},
				s, 0, "the primary in the SOA, %s, %s", c.draft.Relative(primary), f)
		}
	}

	box, err := zones.ParseName(soa.Mbox)
	if err != nil || box == zones.Root {
		return
	}

	if label := string(box[1 : 1+box[0]]); strings.Contains(label, "@") {
		c.addFinding(rule{"soa-mailbox", Error,
			"in a mailbox the first dot stands for the @ (RFC 1035 section 8); Knot refuses an unescaped @",
			"write hostmaster.example.com. for hostmaster@example.com"}, s, 0, "the mailbox in the SOA contains an @")
	}
}

// soaTimers compares the SOA timers with the recommendations of RFC 1912 section 2.2, RIPE-203 and RFC 2308 section 5,
// with some tolerance. In seconds:
//
//	timer      from       to
//	refresh    1200       86400 (a day)
//	retry      60         less than refresh
//	expire     604800     3600000 (RIPE-203), and more than refresh + retry
//	minimum    1          86400 (RFC 2308)
func (c *check) soaTimers(s *zones.RRset, soa *dns.SOA) {
	say := func(why, do, what string, args ...any) {
		c.addFinding(rule{"soa-timers", Warning, why, do}, s, 0, what, args...)
	}

	const (
		secondaries = "secondaries check for changes at this interval: " +
			"if it is short, the primary gets many queries; if it is long, they serve old data after a lost NOTIFY"
		expiring = "secondaries stop serving the zone if they cannot reach the primary for this time"
		negative = "resolvers remember for this time that a name does not exist: " +
			"with a high value new names appear late, with a low one every query is repeated"
	)

	switch {
	case soa.Refresh < 1200 || soa.Refresh > 86400:
		say(secondaries, "set refresh to a few hours",
			"the refresh timer of the SOA is %d s, but should be 1200 to 86400", soa.Refresh)
	case soa.Retry < 60 || soa.Retry >= soa.Refresh:
		say(secondaries, "set retry to a fraction of refresh",
			"the retry timer of the SOA is %d s, but should be at least 60 and less than refresh (%d)", soa.Retry,
			soa.Refresh)
	case soa.Expire < 604800 || soa.Expire > 3600000 || soa.Expire <= soa.Refresh+soa.Retry:
		say(expiring, "set expire to 604800 (one week)",
			"the expire timer of the SOA is %d s, but should be 604800 to 3600000, and more than refresh plus retry",
			soa.Expire)
	case soa.Minttl < 1 || soa.Minttl > 86400:
		say(negative, "set it to an hour or less",
			"the minimum of the SOA is %d s, but should be 1 to 86400", soa.Minttl)
	}

	if soa.Serial == 0 {
		c.addFinding(rule{"soa-serial", Warning, "some secondaries treat serial 0 as no serial",
			"use the date and two digits, such as 2026013101, or count from 1"},
			s, 0, "the serial of the SOA is 0")
	}
}

// childKeys compares CDS and CDNSKEY records with the keys of the zone (RFC 7344 section 4.1, RFC 8078 section 4). The
// parent publishes what these records say.
func (c *check) childKeys(s *zones.RRset) {
	keys := c.servedRRset(s.Owner, dns.TypeDNSKEY)
	for i := range s.Len() {
		if rr := record(s, i); rr == nil || s.Len() == 1 && isDelete(rr) || keyMatches(rr, keys) {
			continue
		}

		c.addFinding(rule{"child-key", Error,
			"the parent would publish a DS that matches no key, " +
				"and resolvers that validate would refuse the whole zone; BIND refuses the zone",
			"generate CDS and CDNSKEY from the DNSKEY records, or remove them"},
			s, i, "%s does not match any DNSKEY of the zone", typeName(s.Type))
	}
}

func isDelete(rr dns.RR) bool {
	switch r := rr.(type) {
	case *dns.CDS:
		return r.Algorithm == 0
	case *dns.CDNSKEY:
		return r.Algorithm == 0
	default:
		return false
	}
}

// keyMatches reports whether a CDS or CDNSKEY matches one of the keys.
func keyMatches(rr dns.RR, keys *zones.RRset) bool {
	if keys == nil {
		return false
	}

	matches := false
	records(keys, func(_ int, key *dns.DNSKEY) {
		switch r := rr.(type) {
		case *dns.CDNSKEY:
			key.Hdr = r.Hdr // only the data must be equal
			matches = matches || r.DNSKEY == *key
		case *dns.CDS:
			ds := key.ToDS(r.DigestType)
			sameKey := ds != nil && ds.KeyTag == r.KeyTag && ds.Algorithm == r.Algorithm
			matches = matches || sameKey && strings.EqualFold(ds.Digest, r.Digest)
		}
	})
	return matches
}

// checkOccluded reports records below a DNAME. It also collects records at or below delegations, which
// reportNotGlue checks later.
func (c *check) checkOccluded(s *zones.RRset, at position) {
	switch {
	case at == belowDNAME:
		c.addFinding(rule{"below-dname", Error,
			"the DNAME answers for all names below it, so this record is never served (RFC 6672 section 2.4); " +
				"Knot and NSD refuse the zone",
			"remove the record or the DNAME"}, s, 0, "the %s record is below a DNAME", typeName(s.Type))
	case at == belowCut, at == cut && !atCut(s):
		c.unserved = append(c.unserved, s)
	}
}

// atCut reports whether a type belongs to the parent's side of a delegation (RFC 4035 section 2).
func atCut(s *zones.RRset) bool {
	return slices.Contains([]uint16{dns.TypeNS, dns.TypeDS, dns.TypeNSEC, dns.TypeRRSIG}, s.Type)
}

// reportNotGlue reports records at or below delegations that are not glue. It runs when all NS records are known.
func (c *check) reportNotGlue() {
	for _, s := range c.unserved {
		address := s.Type == dns.TypeA || s.Type == dns.TypeAAAA
		switch {
		case address && c.servers[s.Owner.Lower()]:
		case address:
			c.addFinding(rule{"glue-needless", Warning,
				"it is never served, and may become outdated unnoticed: the delegated zone has the real address",
				"remove it, or add an NS record for this name to the delegation"},
				s, 0, "the %s record is in a delegated zone and is not the address of a name server", typeName(s.Type))
		case s.Type == dns.TypeRRSIG:
		default:
			c.addFinding(rule{"occluded", Warning,
				"it is never served: queries for this name are sent to the delegated zone",
				"remove it, or move it to the delegated zone"},
				s, 0, "the %s record is at or below a delegation", typeName(s.Type))
		}
	}
}

// delegation checks combinations of NS, DS and DNAME records.
func (c *check) delegation(s *zones.RRset, at position) {
	apex := s.Owner.Lower() == c.zone.Origin()
	switch {
	case s.Type == dns.TypeNS && s.Owner[0] == 1 && s.Owner[1] == '*':
		c.addFinding(rule{"wildcard-ns", Error,
			"the behaviour of wildcard delegations is undefined (RFC 4592 section 4.2); BIND refuses the zone",
			"delegate each name separately"}, s, 0, "there is an NS record at a wildcard")
	case s.Type == dns.TypeDNAME && at == cut:
		c.addFinding(rule{"dname-ns", Error,
			"the delegation hides the DNAME (RFC 6672 section 2.3); Knot refuses the zone",
			"remove one of them"}, s, 0, "the name has both DNAME and NS records")
	case s.Type == dns.TypeDS && apex:
		c.addFinding(rule{"ds-apex", Error,
			"DS records belong to the parent zone (RFC 4035 section 2.4); BIND refuses the zone",
			"remove it here, and publish it in the parent zone"}, s, 0, "there is a DS record at the apex")
	case s.Type == dns.TypeDS && at == own:
		c.addFinding(rule{"ds-alone", Warning, "without NS records the name is not delegated, and the DS has no effect",
			"add the NS records of the delegation, or remove the DS"},
			s, 0, "the name has a DS record but no NS records")
	}
}

// nameServers checks the targets of NS records.
//
//	target in the zone                        finding
//	is a CNAME                                ns-target (RFC 2181 section 10.3)
//	has no address, or is below a DNAME       ns-target
//	at or below the same delegation           glue-missing if it has no address
//	below another delegation                  sibling-glue if it has no address
func (c *check) nameServers(s *zones.RRset, at position) {
	if s.Type != dns.TypeNS || at != own && at != cut {
		return
	}

	served := c.glueOf(s)
	for i := range s.Len() {
		target := zones.Name(s.RData(i))
		if !c.inZone(target) {
			c.looksLikeAddress(s, i, target)
			continue
		}

		f := c.lookup(target)
		if f.kind == delegated {
			c.servers[target.Lower()] = true
		}

		has := slices.ContainsFunc(served, func(a *zones.RRset) bool { return a.Owner.Lower() == target.Lower() })
		name := c.draft.Relative(target)
		switch {
		case f.kind == delegated && !has && f.cut.Owner.Lower() == s.Owner.Lower():
			c.addFinding(rule{"glue-missing", Error,
				"resolvers cannot find it, because only this server knows its own address; Knot refuses the zone",
				"add its A or AAAA record to this zone"},
				s, i, "the name server %s is at or below the delegation and has no glue", name)
		case f.kind == delegated && !has:
			c.addFinding(rule{"sibling-glue", Warning,
				"resolvers need another delegation to find it, " +
					"and two delegations that depend on each other cannot be resolved",
				"add its A or AAAA record to this zone"},
				s, i, "the name server %s is below another delegation and has no glue", name)
		case f.kind != delegated && f.kind != found:
			c.addFinding(rule{"ns-target", Error,
				"resolvers cannot find this name server (RFC 2181 section 10.3); BIND or Knot refuses the zone",
				"give it an A or AAAA record, or use another name server"}, s, i, "the name server %s %s", name, f)
		}
	}
}

// glueOf returns the addresses that an answer with this NS RRset contains for its name servers.
func (c *check) glueOf(s *zones.RRset) []*zones.RRset {
	r := c.zone.Lookup([]byte(s.Owner.Lower()), dns.TypeNS)
	if r.Set == nil {
		return nil
	}
	return slices.Concat(r.Set.Glue(), r.Set.Additional())
}
