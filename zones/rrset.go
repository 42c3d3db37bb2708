package zones

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"unsafe"

	"github.com/miekg/dns"

	"leeward/steering"
)

// RRset contains all records of one name and type. It is immutable.
type RRset struct {
	Owner Name   // in wire form, with the case of the file
	links *links // nil: the RRset has no links
	records
	TTL  uint32 // seconds
	Type uint16
}

// links has the optional data of an RRset, such as its signatures, steering data and additional records. Most RRsets
// have none.
type links struct {
	reach      *steering.Reach
	targets    *Targets
	hints      *Hints
	signatures *RRset
	additional []*RRset
	cut        *cut // nil, except for the NS RRset of a zone cut
}

// cut contains the data that only the NS RRset of a zone cut has.
type cut struct {
	ds       *RRset
	glue     []*RRset
	referral referral
}

var (
	noLinks links
	noCut   cut
)

// existingLinks returns s.links for reading. If that is nil, it returns a shared empty value.
func (s *RRset) existingLinks() *links {
	if s.links == nil {
		return &noLinks
	}
	return s.links
}

// cut returns the DS and glue of a zone cut for reading. For other RRsets, it returns a shared empty value.
func (s *RRset) cut() *cut {
	if c := s.existingLinks().cut; c != nil {
		return c
	}
	return &noCut
}

// Reach returns the colos and uplinks of a steered RRset's addresses, or nil if the RRset is not steered. Unless the
// RRset has Targets, its records are in the same order as Reach.Runs.
func (s *RRset) Reach() *steering.Reach { return s.existingLinks().reach }

// Hints returns the uplinks of the address hints in an SVCB or HTTPS RRset. It returns nil if there are no hints,
// if the RRset is signed, or if no colos are configured.
func (s *RRset) Hints() *Hints { return s.existingLinks().hints }

// Signatures returns the RRSIG RRset that covers this one, or nil.
func (s *RRset) Signatures() *RRset { return s.existingLinks().signatures }

// DS returns the DS RRset of a zone cut, or nil if the delegation is unsigned. s must be the NS RRset of the cut.
func (s *RRset) DS() *RRset { return s.cut().ds }

// Glue returns the addresses of those name servers whose names are at or below a zone cut. s must be the NS RRset of
// the cut. A referral needs all these addresses (RFC 9471).
func (s *RRset) Glue() []*RRset { return s.cut().glue }

// Additional returns RRsets of this zone that a client probably needs next: addresses for NS, MX, SRV, SVCB and HTTPS,
// and further service records for SVCB and HTTPS. An answer may omit them. They are never steered, and have no Hints.
func (s *RRset) Additional() []*RRset { return s.existingLinks().additional }

// Covers returns the type that an RRSIG RRset covers, and 0 for any other RRset.
func (s *RRset) Covers() uint16 {
	if s.Type != dns.TypeRRSIG || s.count == 0 {
		return 0
	}
	return coveredType(s.Type, s.RData(0))
}

// copyTo copies the RRset and its links field into to, so that the copy can be changed without affecting s.
func (s *RRset) copyTo(to *RRset) *RRset {
	*to = *s
	if s.links != nil {
		own := *s.links
		to.links = &own
	}
	return to
}

// records has the packed rdata of an RRset: each record follows its length in two octets, as in a message. A slice for
// each record would take three times the memory.
type records struct {
	first    *byte
	size     uint32 // octets of all records
	count    uint16 // at most maxSet/12
	eachSize uint16 // octets of each record; 0 if the records differ in size, or are empty
}

// pack returns these packed octets as records, without copying them.
func pack(octets []byte) (r records) {
	for c := (Cursor{octets}); len(c.rest) > 0; {
		length := len(c.Next())
		r.extend(octets[:len(octets)-len(c.rest)], length)
	}
	return r
}

// extend adds one record to r. octets has the earlier records of r, followed by the new record. length is the size of
// the new rdata.
func (r *records) extend(octets []byte, length int) {
	r.first, r.size = unsafe.SliceData(octets), uint32(len(octets))
	if r.count++; r.count == 1 {
		r.eachSize = uint16(length)
	} else if int(r.eachSize) != length {
		r.eachSize = 0
	}
}

// appendRecord appends a record to packed records.
func appendRecord(to, rdata []byte) []byte {
	return append(binary.BigEndian.AppendUint16(to, uint16(len(rdata))), rdata...)
}

// octets returns the packed records.
func (r *records) octets() []byte { return unsafe.Slice(r.first, r.size) }

// sizeInAnswer returns the size of the records in an answer, if their owner is a compression pointer.
func (r *records) sizeInAnswer() int { return int(r.size) + 10*int(r.count) }

// Len returns the number of records, at least 1.
func (r *records) Len() int { return int(r.count) }

// RData returns the rdata of a record in wire form, with uncompressed names (RFC 3597 section 4). The caller must not
// change it. To read several records, use From, because RData may have to skip all earlier ones.
func (r *records) RData(i int) []byte {
	at := r.From(i)
	return at.Next()
}

// From returns a Cursor that starts at a record.
func (r *records) From(i int) Cursor {
	rest := r.octets()
	if r.eachSize > 0 {
		return Cursor{rest[i*(2+int(r.eachSize)):]}
	}

	c := Cursor{rest}
	for range i {
		c.Next()
	}
	return c
}

// All returns the rdata of all records, in order.
func (r *records) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for c := r.From(0); len(c.rest) > 0; {
			if !yield(c.Next()) {
				return
			}
		}
	}
}

// Cursor reads one record after another.
type Cursor struct{ rest []byte }

// NextSized returns the next record as in a message: the length of the rdata in two octets, then the rdata. There must
// be a next record.
func (c *Cursor) NextSized() []byte {
	end := 2 + int(binary.BigEndian.Uint16(c.rest))
	sized := c.rest[:end:end]
	c.rest = c.rest[end:]
	return sized
}

// More reports whether there is a next record.
func (c *Cursor) More() bool { return len(c.rest) > 0 }

// Next returns the rdata of the next record, which must exist.
func (c *Cursor) Next() []byte {
	end := 2 + int(binary.BigEndian.Uint16(c.rest))
	rdata := c.rest[2:end:end]
	c.rest = c.rest[end:]
	return rdata
}

// clone returns a copy of an RRset in its own memory, so that the chunks of the original can be freed.
func (s *RRset) clone() *RRset {
	fresh := s.copyTo(&RRset{})
	fresh.Owner = Name(strings.Clone(string(s.Owner)))
	fresh.records = pack(slices.Clone(s.octets()))
	return fresh
}

// record returns one record of the RRset.
func (s *RRset) record(i int) Record {
	return s.recordWith(s.RData(i))
}

// recordWith returns the record of the RRset that has this rdata, in memory of its own.
func (s *RRset) recordWith(rdata []byte) Record { return s.sharedRecord(bytes.Clone(rdata)) }

// sharedRecord is like recordWith, but copies nothing. So rdata must never change.
func (s *RRset) sharedRecord(rdata []byte) Record {
	return Record{Owner: s.Owner, Type: s.Type, TTL: s.TTL, RData: unsafe.String(unsafe.SliceData(rdata), len(rdata))}
}

type rrsetKey struct {
	owner  Name
	typ    uint16
	covers uint16 // signatures of different types are different RRsets (RFC 4035 section 3.1.1)
}

func (s *RRset) key() rrsetKey { return rrsetKey{s.Owner.Lower(), s.Type, s.Covers()} }

// sameKey reports whether two RRsets have the same owner and type. Signatures must also cover the same type.
func (s *RRset) sameKey(other *RRset) bool {
	return s == other || s.Type == other.Type && s.Covers() == other.Covers() && s.Owner.equalFold(other.Owner)
}

// compareTypes orders the RRsets of a name: by type, and signatures by the type that they cover.
func compareTypes(a, b *RRset) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Covers(), b.Covers()))
}

// equal reports whether two RRsets have the same records in the same order.
func (s *RRset) equal(other *RRset) bool {
	switch {
	case s == other:
		return true
	case s == nil || other == nil || s.Owner != other.Owner || s.Type != other.Type || s.TTL != other.TTL,
		!bytes.Equal(s.octets(), other.octets()):
		return false
	}
	return s.Signatures().equal(other.Signatures())
}

// Is reports whether s has exactly the records in rdata. Duplicates in rdata are ignored.
func (s *RRset) Is(rdata iter.Seq[string]) bool {
	want := map[string]bool{}
	for r := range rdata {
		want[canonical(s.Type, []byte(r))] = true
	}

	for have := range s.All() {
		if !want[canonical(s.Type, have)] {
			return false
		}
	}
	return len(want) == s.Len()
}

// Contains reports whether the RRset has a record with exactly this data.
func (s *RRset) Contains(rdata []byte) bool {
	for have := range s.All() {
		if string(have) == string(rdata) {
			return true
		}
	}
	return false
}

// Without appends the rdata of s, which must be an NSEC or NSEC3. In the appended copy, it clears the bits of types.
// The types must be lower than RRSIG, so that the bitmaps keep their size.
func (s *RRset) Without(to []byte, types ...uint16) []byte {
	start := len(to)
	to = append(to, s.RData(0)...)

	bitmaps := to[start:][bitmapsOffset(s.Type, to[start:]):]
	for len(bitmaps) > 0 {
		for _, t := range types {
			if byte(t>>8) == bitmaps[0] && byte(t)/8 < bitmaps[1] {
				bitmaps[2+byte(t)/8] &^= 0x80 >> (t % 8)
			}
		}
		bitmaps = bitmaps[2+int(bitmaps[1]):]
	}
	return to
}

// bitmapsOffset returns where the type bitmaps begin in the rdata of an NSEC or NSEC3.
func bitmapsOffset(rrtype uint16, rdata []byte) int {
	if rrtype == dns.TypeNSEC3 {
		at := 5 + int(rdata[4])
		return at + 1 + int(rdata[at])
	}
	return nameSize(rdata)
}

// SignedElsewhere reports whether the file has a signature for this DNSKEY, CDS or CDNSKEY RRset, made with a key that
// is kept offline. Leeward signs the rest of the zone.
func (s *RRset) SignedElsewhere() bool {
	return (s.Type == dns.TypeDNSKEY || s.Type == dns.TypeCDS || s.Type == dns.TypeCDNSKEY) && s.Signatures() != nil
}

// isOldSignature reports whether s is an RRSIG RRset that Sign replaces by new signatures. This is true for all
// signatures in a zone file, except those of DNSKEY, CDS and CDNSKEY.
func (s *RRset) isOldSignature() bool {
	covers := s.Covers()
	return covers != 0 && covers != dns.TypeDNSKEY && covers != dns.TypeCDS && covers != dns.TypeCDNSKEY
}

// canonical returns the rdata of all records in canonical form and order (RFC 4034 sections 6.2 and 6.3).
func (s *RRset) canonical() [][]byte {
	list := make([][]byte, 0, s.Len())
	for rdata := range s.All() {
		list = append(list, canonicalForm(s.Type, rdata))
	}
	slices.SortFunc(list, bytes.Compare)
	return list
}

// withSerial returns the SOA with another serial.
func withSerial(soa *RRset, serial uint32) *RRset {
	fresh := soa.copyTo(&RRset{})
	octets := slices.Clone(soa.octets())
	binary.BigEndian.PutUint32(octets[len(octets)-20:], serial)
	fresh.records = pack(octets)
	return fresh
}

// negativeTTL returns the TTL of an SOA in negative answers.
func negativeTTL(soa *RRset) uint32 {
	octets := soa.octets()
	return min(soa.TTL, binary.BigEndian.Uint32(octets[len(octets)-4:]))
}
