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

// text returns the strings of the first record of a TXT RRset as one.
func (s *RRset) text() string { return strings.Join(textOf(s.RData(0)), "") }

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

// Ready contains records in the form that they have in a message. Only the compression pointers (RFC 1035
// section 4.1.4) are missing, because they depend on the position in the message. Where a pointer belongs, Octets has
// an offset. It counts from the first record of the referral, or from the owner's name if the bit FromOwner is set.
// Ready is immutable.
type Ready struct {
	Octets   []byte
	Pointers []byte // positions in Octets where a pointer belongs, 2 octets each
	Records  uint16
}

// FromOwner marks an offset that is counted from the owner's name.
const FromOwner = 1 << 15

// maxReferral is the maximum size of a prepared referral in octets.
const maxReferral = 1024

// referral is the common part of all referrals to a zone cut, in one piece of memory.
type referral struct {
	octets             []byte // NS records, address records, then the pointers of both in the same order
	serverOctets, size uint16 // size of the NS records, and of all records; size is 0 if nothing is prepared
	serverPointers     uint16 // size of the pointers in NS records
	servers, addresses uint16 // number of records
}

// Referral returns the prepared referral of a zone cut, given its NS RRset: the NS records, and the addresses from Glue
// and Additional. Their names are compressed for a question at or below the cut. Do not use them if Result.Below is
// set, because the question may allow better compression. Referral returns false if one of these RRsets is signed, or
// if the referral is larger than maxReferral.
func (s *RRset) Referral() (servers, addresses Ready, ok bool) {
	r := &s.cut().referral
	records, pointers := r.octets[:r.size], r.octets[r.size:]
	servers = Ready{records[:r.serverOctets], pointers[:r.serverPointers], r.servers}
	addresses = Ready{records[r.serverOctets:], pointers[r.serverPointers:], r.addresses}
	return servers, addresses, r.size > 0
}

// referralWriter writes the records of referrals, one after another.
type referralWriter struct {
	octets, pointers []byte
	start            int // position in octets from which the offsets in pointers count
	names            []writtenName
}

// writtenName is a lower-case name that pointers can lead to.
type writtenName struct {
	name       Name
	nameOffset uint16 // offset of the name, encoded as in Ready.Octets
}

// pack prepares the referral to the zone cut of an NS RRset.
func (w *referralWriter) pack(mem *arena, ns *RRset) (r referral) {
	*w = referralWriter{octets: w.octets[:0], pointers: w.pointers[:0], names: w.names[:0]}
	for name := ns.Owner.Lower(); name != Root; name = name.parent() {
		w.names = append(w.names, writtenName{name, FromOwner | uint16(len(ns.Owner)-len(name))})
	}

	w.put(ns)
	r.servers, r.serverOctets, r.serverPointers = ns.count, uint16(len(w.octets)), uint16(len(w.pointers))

	w.start = len(w.octets)
	for _, sets := range [...][]*RRset{ns.Glue(), ns.Additional()} {
		for _, s := range sets {
			if s.Signatures() != nil {
				return referral{}
			}
			w.put(s)
			r.addresses += s.count
		}
	}

	if len(w.octets) > maxReferral || ns.Signatures() != nil {
		return referral{}
	}
	r.size, w.octets = uint16(len(w.octets)), append(w.octets, w.pointers...)
	r.octets = mem.octets(w.octets)
	return r
}

// put writes an RRset of name servers or addresses. If the referral is already too large, it does nothing.
func (w *referralWriter) put(s *RRset) {
	for rdata := range s.All() {
		if len(w.octets) > maxReferral {
			return
		}

		w.putName(s.Owner)
		w.octets = binary.BigEndian.AppendUint16(w.octets, s.Type)
		w.octets = binary.BigEndian.AppendUint16(w.octets, dns.ClassINET)
		w.octets = binary.BigEndian.AppendUint32(w.octets, s.TTL)

		w.octets = append(w.octets, 0, 0)
		at := len(w.octets)
		if s.Type == dns.TypeNS {
			w.putName(nameIn(rdata))
		} else {
			w.octets = append(w.octets, rdata...)
		}
		binary.BigEndian.PutUint16(w.octets[at-2:], uint16(len(w.octets)-at))
	}
}

// putName writes a name. It uses a compression pointer if the last labels were written before.
func (w *referralWriter) putName(name Name) {
	for ; name != Root; name = name.parent() {
		lower := name.Lower()
		if i := slices.IndexFunc(w.names, func(n writtenName) bool { return n.name == lower }); i >= 0 {
			w.pointers = binary.BigEndian.AppendUint16(w.pointers, uint16(len(w.octets)-w.start))
			w.octets = binary.BigEndian.AppendUint16(w.octets, w.names[i].nameOffset)
			return
		}

		w.names = append(w.names, writtenName{lower, uint16(len(w.octets))})
		w.octets = append(w.octets, name[:1+int(name[0])]...)
	}
	w.octets = append(w.octets, 0)
}
