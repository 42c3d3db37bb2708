package zones

import (
	"iter"
	"slices"

	"github.com/miekg/dns"
)

// Addresses returns the A or AAAA RRset to which an ALIAS leads, or nil if there is none.
type Addresses func(alias *RRset, rrtype uint16) *RRset

// ForTransfer returns the records that other servers get. For an unsigned zone, these are the records of All. For a zone signed by
// Sign, ForTransfer adds the signatures. It replaces each ALIAS by addresses, which can be signed, and lists exactly the transferred
// types in NSEC records.
func (z *Zone) ForTransfer(addresses Addresses) iter.Seq[Record] {
	switch {
	case z.signer == nil:
		return z.All()
	case z.withoutAdded != nil:
		return z.withoutAdded.ForTransfer(addresses)
	}
	return z.signedRecords(nil, addresses)
}

// signedRecords returns the records of a signed zone for a transfer: those of the apex and of a part, or all for nil.
func (z *Zone) signedRecords(part *signedPart, addresses Addresses) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		t := signedTransfer{zone: z, part: part, addresses: addresses, yield: yield, addressTypes: map[*RRset][]uint16{}}
		t.run()
	}
}

// signedTransfer yields the records of a signed zone for a transfer.
type signedTransfer struct {
	zone         *Zone
	part         *signedPart // nil: the whole zone
	addresses    Addresses
	yield        func(Record) bool
	addressTypes map[*RRset][]uint16 // types of the addresses of each ALIAS: A, AAAA or both
}

// run yields all RRsets, each followed by its signatures. The ZONEMD is the last one, because its digest covers all others.
func (t *signedTransfer) run() {
	for s := range t.sets() {
		if !t.put(s) {
			return
		}
	}
	if digest := t.zone.makeZONEMD(); digest != nil {
		t.put(digest)
	}
}

// sets returns the SOA, the other RRsets of the apex except its ZONEMD, all other RRsets, and the NSEC or NSEC3 records.
func (t *signedTransfer) sets() iter.Seq[*RRset] {
	return func(yield func(*RRset) bool) {
		if !yield(t.zone.soa) {
			return
		}
		for _, s := range t.zone.apex.sets {
			if s.Type != dns.TypeSOA && !s.isOldSignature() && !yield(s.AsWritten()) {
				return
			}
		}
		for _, s := range t.content() {
			if s.Owner.Lower() != t.zone.origin && !s.isOldSignature() && !yield(s) {
				return
			}
		}
		changeable := t.variableNodes()
		skipped := t.skippedLinks(changeable)
		for l := range t.links() {
			proof := l.set
			if n := changeable[l.key]; n != nil {
				proof = t.exactProof(proof, n)
			}
			if proof = skipped.relink(t.zone.denial.nextField(l.key, proof.Owner), proof); proof != nil && !yield(proof) {
				return
			}
		}
	}
}

// content returns the RRsets of the part, or of the whole zone, before signing.
func (t *signedTransfer) content() (sets []*RRset) {
	if t.part == nil {
		return t.zone.content.sets()
	}
	for _, name := range t.part.names {
		sets = append(sets, t.zone.content.find(ownedBy, name)...)
	}
	return sets
}

// links returns the links of the part, or the whole chain.
func (t *signedTransfer) links() iter.Seq[denialLink] {
	if t.part == nil {
		return t.zone.denial.links.all()
	}
	return slices.Values(t.part.links)
}

// isOldSignature reports whether the RRset has signatures from the zone file that Sign replaces by its own.
func (s *RRset) isOldSignature() bool {
	covers := s.Covers()
	return covers != 0 && covers != dns.TypeDNSKEY && covers != dns.TypeCDS && covers != dns.TypeCDNSKEY
}

// signs reports whether Sign adds signatures of an RRset.
func (t *signedTransfer) signs(s *RRset) bool { return t.zone.signs(s) && !s.SignedElsewhere() }

// put yields an RRset and its signatures.
func (t *signedTransfer) put(s *RRset) bool {
	if s.Type == TypeALIAS {
		return t.putAddresses(s)
	}
	for rdata := range s.All() {
		if !t.yield(s.recordWith(rdata)) {
			return false
		}
	}
	if !t.signs(s) {
		return true
	}
	for rdata := range t.zone.signer.signaturesOf(s).All() {
		if !t.yield(Record{Owner: s.Owner, Type: dns.TypeRRSIG, TTL: s.TTL, RData: string(rdata)}) {
			return false
		}
	}
	return true
}

// putAddresses yields the signed addresses of an ALIAS.
func (t *signedTransfer) putAddresses(alias *RRset) bool {
	for _, rrtype := range [...]uint16{dns.TypeA, dns.TypeAAAA} {
		to := t.addresses(alias, rrtype)
		if to == nil {
			continue
		}
		t.addressTypes[alias] = append(t.addressTypes[alias], rrtype)
		if !t.put(&RRset{Owner: alias.Owner, Type: rrtype, TTL: min(alias.TTL, to.TTL), records: to.records}) {
			return false
		}
	}
	return true
}
