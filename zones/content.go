package zones

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/miekg/dns"
)

// content contains the records of a zone version, before steering. It is immutable.
type content struct {
	origin    Name
	top       *layer // has an RRset for each owner and type, as in the file, without steering and links to glue
	rrsets    int
	aliases   int // number of ALIAS records
	records   int
	size      int // octets of all records, without compression
	digest    Digest
	serial    uint32 // serial in the file
	signed    bool   // the SOA has a signature
	hasZONEMD bool   // the apex has a ZONEMD, which covers the whole zone
	anyAlias  bool   // see Assembly.TolerateAliases
}

// newContent returns the content with these RRsets, which must form a valid zone.
func newContent(mem *arena, origin Name, sets []*RRset) *content {
	data := mem.content(len(sets))
	*data = content{origin: origin, top: &layer{sets: sets}, rrsets: len(sets)}
	for _, s := range sets {
		data.records += s.Len()
		if s.Type == dns.TypeSOA {
			soa := s.record(0)
			data.serial = soa.Serial()
			data.signed = s.Signatures() != nil
		}
		if s.Type == TypeALIAS {
			data.aliases++
		}
		data.hasZONEMD = data.hasZONEMD || s.Type == dns.TypeZONEMD && s.Owner.Lower() == origin
		for rdata := range s.All() {
			data.size += len(s.Owner) + 10 + len(rdata)
			data.digest.add(s.Owner, s.Type, s.TTL, rdata)
		}
	}
	return data
}

// replace returns the content after an edit: the RRsets in fresh have replaced those in old, and the others are unchanged.
func (c *content) replace(old, fresh *content) *content {
	next := &content{
		origin: c.origin, top: c.top.with(old.sets(), fresh.sets()), serial: fresh.serial,
		signed: fresh.signed, hasZONEMD: fresh.hasZONEMD, anyAlias: c.anyAlias,
		rrsets: c.rrsets - old.rrsets + fresh.rrsets, aliases: c.aliases - old.aliases + fresh.aliases,
		records: c.records - old.records + fresh.records, size: c.size - old.size + fresh.size,
	}
	for i := range next.digest {
		next.digest[i] = c.digest[i] - old.digest[i] + fresh.digest[i]
	}
	return next
}

// soa returns the SOA RRset, with the serial of the file.
func (c *content) soa() *RRset { return c.apexSet(dns.TypeSOA) }

// apexSet returns an RRset of the apex, or nil. These are in the top layer, because each change has an SOA.
func (c *content) apexSet(typ uint16) *RRset {
	at := slices.IndexFunc(c.top.sets, func(s *RRset) bool { return s.Type == typ && s.Owner.Lower() == c.origin })
	if at < 0 {
		return nil
	}
	return c.top.sets[at]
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

// Digest identifies the content of a zone: its records in any order, without the serial. It is the sum of the SHA-256 of each record,
// so that after a change only the changed records must be hashed. Zones with equal Digests differ at most in their serials, unless
// somebody has constructed a collision.
type Digest [4]uint64

// String returns the digest in hexadecimal.
func (d Digest) String() string {
	var octets []byte
	for _, word := range d {
		octets = binary.BigEndian.AppendUint64(octets, word)
	}
	return hex.EncodeToString(octets)
}

// Digest returns the digest of the zone.
func (z *Zone) Digest() Digest { return z.content.digest }

// After returns the digest of the zone after a change, if d is the digest before the change.
func (d Digest) After(c *Change) Digest {
	for _, r := range append([]Record{c.Before}, c.Removed...) {
		d.remove(r)
	}
	for _, r := range append([]Record{c.After}, c.Added...) {
		d.add(r.Owner, r.Type, r.TTL, []byte(r.RData))
	}
	return d
}

// Before returns the digest of the zone before a change, if d is the digest after the change.
func (d Digest) Before(c *Change) Digest { return d.After(c.inverse()) }

func (d *Digest) add(owner Name, typ uint16, ttl uint32, rdata []byte) {
	for i, word := range hashOf(owner, typ, ttl, rdata) {
		d[i] += word
	}
}

func (d *Digest) remove(r Record) {
	for i, word := range hashOf(r.Owner, r.Type, r.TTL, []byte(r.RData)) {
		d[i] -= word
	}
}

func hashOf(owner Name, typ uint16, ttl uint32, rdata []byte) (words Digest) {
	var buf [512]byte
	record := append(buf[:0], owner...) // the owner needs no length: a name ends with an empty label
	record = binary.BigEndian.AppendUint16(record, typ)
	record = binary.BigEndian.AppendUint32(record, ttl)
	record = append(record, rdata...)
	if typ == dns.TypeSOA {
		binary.BigEndian.PutUint32(record[len(record)-20:], 0)
	}
	sum := sha256.Sum256(record)
	for i := range words {
		words[i] = binary.BigEndian.Uint64(sum[8*i:])
	}
	return words
}
