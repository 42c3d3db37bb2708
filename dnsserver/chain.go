package dnsserver

import (
	"slices"

	"leeward/steering"
	"leeward/zones"
)

// beginNextLookup prepares the lookup of the target of the last CNAME. It returns false if the chain is too long or forms a loop, or if
// no compression pointer can reach the target (RFC 1035 4.1.4), which will be the owner of the next records. The client then queries
// the target itself.
func (a *responder) beginNextLookup(target []byte) bool {
	a.chain[a.hops] = a.ownerAt
	a.hops++
	if a.hops == maxChain || a.reply.lastName == 0 {
		return false
	}
	for _, at := range a.chain[:a.hops] {
		if sameName(a.reply.out, at, target) {
			return false
		}
	}
	a.nameLen = len(lower(a.nameBuf[:], target))
	a.ownerAt = a.reply.lastName
	return true
}

// followDNAME writes a DNAME, unless the response already has it. It then writes a CNAME to the new name. In the new
// name, the target of the DNAME replaces the owner of the DNAME (RFC 6672 3.1). The CNAME has no signature
// (RFC 6672 5.3.1).
//
//	applied before to a shorter name      ends: the DNAME leads below itself, and the chain would be endless
//	result longer than 255 octets         YXDOMAIN
//	question for CNAME or ANY             ends: the CNAME is the answer
//	otherwise                             looks up the new name
func (a *responder) followDNAME() (rcode int, more bool) {
	dname := a.found.Set
	before := slices.Index(a.dnames[:a.hops], dname)
	if before >= 0 && a.nameLen > int(a.dnameLens[before]) {
		return rcodeNoError, false
	}
	if before < 0 && !a.reply.put(answerSection, &outRRset{set: dname, ttl: dname.TTL, signed: a.query.edns.do, signer: a.found.Zone.Signer()}) {
		a.reply.flags |= flagTC
		return rcodeNoError, false
	}
	a.dnames[a.hops], a.dnameLens[a.hops] = dname, uint8(a.nameLen)
	var buf [maxName]byte
	prefix, target := a.nameLen-len(dname.Owner), dname.RData(0)
	if prefix+len(target) > maxName {
		return rcodeYXDomain, false
	}
	name := append(a.reply.appendLabels(buf[:0], a.ownerAt, prefix), target...)
	if !a.reply.putCNAME(a.ownerAt, dname.TTL, name) {
		a.reply.flags |= flagTC
		return rcodeNoError, false
	}
	if a.query.qtype == typeCNAME || a.query.qtype == typeANY {
		return rcodeNoError, false
	}
	return rcodeNoError, a.beginNextLookup(name)
}

// appendLabels appends the first size octets of the name at an offset of the message, in its letter case (RFC 1034 3.1). These octets
// must be whole labels. The name may be compressed.
func (r *reply) appendLabels(to []byte, at, size int) []byte {
	for size > 0 {
		for r.out[at] >= 0xC0 {
			at = int(get16(r.out, at)) & maxPointer
		}
		label := 1 + int(r.out[at])
		to = append(to, r.out[at:at+label]...)
		at, size = at+label, size-label
	}
	return to
}

// putCNAME writes a CNAME that no zone contains, because it follows from a DNAME or a policy.
func (r *reply) putCNAME(owner int, ttl uint32, target []byte) bool {
	size, names := len(r.out), r.names.n
	r.out = append(r.out, 0xC0|byte(owner>>8), byte(owner), 0, typeCNAME, 0, classIN,
		byte(ttl>>24), byte(ttl>>16), byte(ttl>>8), byte(ttl), 0, 0)
	at := len(r.out)
	r.lastName = r.putName(target)
	put16(r.out, at-2, uint16(len(r.out)-at))
	if len(r.out) > r.limit {
		r.out, r.names.n = r.out[:size], names
		return false
	}
	r.count(answerSection)
	return true
}

// addressSearch follows CNAME, DNAME and ALIAS records to the addresses of a name. These records are not in the response.
type addressSearch struct {
	result       zones.Result  // result for the last name
	ttl          uint32        // lowest TTL on the way, in seconds
	usedFallback bool          // a policy has led to its fallback name
	buf          [maxName]byte // the last name, in lower case
	size         int
}

func (s *addressSearch) name() []byte { return s.buf[:s.size] }

func (s *addressSearch) setName(name []byte) { s.size = len(lower(s.buf[:], name)) }

// answerAlias answers with the addresses that an ALIAS leads to, as if they belonged to its owner. Only a signer can sign them:
// a zone that is signed in its file has no signatures for them.
//
//	result of the search           answer
//	the RRset                      its records (only those for the client if it is steered), with the lowest TTL on the way
//	a name without the type        no data, with the SOA of the zone that has the ALIAS
//	anything else                  SERVFAIL, which is not cached for long: zones may load at different times, and another
//	                               server may have the target. After a CNAME, NOERROR: the client looks up the target of the CNAME
func (a *responder) answerAlias() (rcode int) {
	alias := a.found
	s := addressSearch{ttl: alias.Set.TTL}
	s.setName(alias.Set.RData(0))
	if dead := a.resolveAddresses(&s, a.query.qtype); dead.text != "" {
		if dead.text == lacksRecords {
			return a.failIncomplete()
		}
		if a.hops > 0 {
			return rcodeNoError
		}
		a.reason = dead
		a.reply.flags &^= flagAA
		return rcodeServFail
	}
	a.found.Kind, a.found.Set = s.result.Kind, s.result.Set
	if s.result.Kind == zones.Answer {
		a.putAnswer(s.result.Set, min(s.ttl, s.result.Set.TTL), alias.Set)
		return rcodeNoError
	}
	if s.usedFallback {
		a.closedTTL = max(1, s.ttl) // there are addresses again when a colo is healthy
	}
	a.collectProofs()
	return rcodeNoError
}

// resolveAddresses searches for the addresses of a name. If a policy answers with its fallback name, the search continues there. A
// normal answer would have a CNAME instead.
func (a *responder) resolveAddresses(s *addressSearch, qtype uint16) (dead extendedError) {
	for range maxChain {
		if dead = a.findAddresses(s, qtype); dead.text != "" || !a.followFallback(s) {
			return dead
		}
	}
	return deadEnd("the ALIAS leads to a loop, or through too many names")
}

// followFallback reports whether the policy of the addresses answers with its fallback name. If so, it continues the search at this
// name.
func (a *responder) followFallback(s *addressSearch) bool {
	if s.result.Kind != zones.Answer || s.result.Set.Reach() == nil {
		return false
	}
	reach := s.result.Set.Reach()
	if p := reach.Policy(); p == nil || p.FallbackName == nil {
		return false
	}
	var client steering.Client
	var choice steering.Choice
	a.choose(reach, &client, &choice)
	if choice.Row != steering.RowFallback {
		return false
	}
	s.ttl, s.usedFallback = reach.TTL(a.view.TTL).Of(min(s.ttl, s.result.Set.TTL), choice.Settled), true
	s.setName(reach.Policy().FallbackName)
	return true
}

// findAddresses searches for addresses in all zones that the client may see. If the search fails, dead has the reason. It is empty if
// the search ends at an existing name, even one without addresses.
//
//	current name                                 search
//	in no zone, or in a hidden one               dead
//	in a zone that is not ready                  dead, with the reason of the zone
//	denied by a zone that may lack records       dead
//	has the type, or exists without it           ends
//	has a CNAME or ALIAS, or is below a DNAME    continues, up to maxChain names
//	delegated                                    dead
//	does not exist                               dead
func (a *responder) findAddresses(s *addressSearch, qtype uint16) (dead extendedError) {
	for range maxChain {
		zone := a.view.Zones.Find(s.name(), qtype)
		switch a.checkZone(zone) {
		case rcodeRefused:
			return deadEnd("the ALIAS leads to a name outside the zones of this server")
		case rcodeServFail:
			return a.reason
		}
		s.result = zone.Lookup(s.name(), qtype)
		if a.trace != nil {
			a.trace.lookup(s.name(), &s.result)
		}
		if a.view.Incomplete && a.view.mayLack(zone) && denies(&s.result, qtype) {
			return extendedError{extendedNotReady, lacksRecords}
		}
		switch found := &s.result; found.Kind {
		case zones.Answer, zones.NoData:
			return extendedError{}
		case zones.NXDomain:
			return deadEnd("the ALIAS leads to a name that does not exist")
		case zones.Referral:
			return deadEnd("the ALIAS leads to a name outside the zones of this server")
		case zones.CNAME, zones.Alias:
			s.setName(found.Set.RData(0))
		case zones.DNAME:
			if !s.applyDNAME(found.Set) {
				return deadEnd("the ALIAS leads through a DNAME to a name longer than 255 octets")
			}
		}
		s.ttl = min(s.ttl, s.result.Set.TTL)
	}
	return deadEnd("the ALIAS leads to a loop, or through too many names")
}

func deadEnd(text string) extendedError { return extendedError{extendedInvalid, text} }

// applyDNAME replaces the end of the name, which is the owner of the DNAME, by the target (RFC 6672 3.1). It returns false if the
// result is too long.
func (s *addressSearch) applyDNAME(dname *zones.RRset) (fits bool) {
	prefix, target := s.size-len(dname.Owner), dname.RData(0)
	if prefix+len(target) > maxName {
		return false
	}
	s.size = prefix + len(lower(s.buf[prefix:], target))
	return true
}
