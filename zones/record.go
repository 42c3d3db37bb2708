package zones

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/miekg/dns"

	"leeward/zones/internal/rdata"
)

// TypeALIAS is the type of ALIAS records, which give their owner the addresses of another name. Number and format are those of
// PowerDNS. The number is from the private range (RFC 6895 section 3.1).
const TypeALIAS = 65401

// TypeName returns the mnemonic of a type, or TYPE65280 (RFC 3597 section 5) if it has none.
func TypeName(t uint16) string { return rdata.Name(t) }

// ParseType parses a mnemonic in any case, or TYPE65280.
func ParseType(s string) (t uint16, ok bool) { return rdata.Type(s) }

// Record is a record in wire form, with uncompressed names (RFC 3597 section 4). Records with different letter case are not equal.
type Record struct {
	Owner Name // with the case of the zone
	Type  uint16
	TTL   uint32 // seconds
	RData string
}

// All returns the records of the zone as written, without steering. First comes the SOA, with the serial in service, then all others,
// grouped by RRset. This includes records below delegations, but not the records that Sign adds. An unready zone has none.
func (z *Zone) All() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if z.soa == nil || !yield(z.soa.record(0)) {
			return
		}
		for _, s := range z.content.sets() {
			if s.Type == dns.TypeSOA {
				continue
			}
			for rdata := range s.All() {
				if !yield(s.recordWith(rdata)) {
					return
				}
			}
		}
	}
}

// Unpack parses the record at an offset of a message, and returns its class and end. Without rdata, a record is valid only if its class
// is not IN, as in updates (RFC 2136 section 2.5).
func Unpack(msg []byte, at int) (r Record, class uint16, end int, err error) {
	owner, size := rdata.UnpackName(msg, at)
	at += size
	if size < 0 || at+10 > len(msg) {
		return r, 0, 0, errors.New("truncated record, or invalid owner")
	}
	r.Owner, r.Type, class, r.TTL = Name(owner), binary.BigEndian.Uint16(msg[at:]), binary.BigEndian.Uint16(msg[at+2:]), binary.BigEndian.Uint32(msg[at+4:])
	from := at + 10
	end = from + int(binary.BigEndian.Uint16(msg[at+8:]))
	switch {
	case end > len(msg):
		err = errors.New("truncated rdata")
	case end > from || class == dns.ClassINET:
		r.RData, err = rdata.Unpack(r.Type, msg, from, end)
	}
	if err != nil {
		return r, class, end, fmt.Errorf("%s %s: %w", r.Owner.Bare(), TypeName(r.Type), err)
	}
	return r, class, end, nil
}

// record returns one record of the RRset.
func (s *RRset) record(i int) Record {
	return s.recordWith(s.RData(i))
}

// recordWith returns the record of the RRset that has this rdata.
func (s *RRset) recordWith(rdata []byte) Record {
	return Record{Owner: s.Owner, Type: s.Type, TTL: s.TTL, RData: string(rdata)}
}

// identity has the fields that DNS compares to find equal records. It ignores the TTL, and the case of names (RFC 2181 section 5, RFC
// 4343).
type identity struct {
	owner Name
	typ   uint16
	rdata string
}

func (r *Record) identity() identity {
	return identity{r.Owner.Lower(), r.Type, canonical(r.Type, []byte(r.RData))}
}

// shortName names the record for people: "www A".
func (r *Record) shortName(origin Name) string {
	return r.Owner.relative(origin) + " " + TypeName(r.Type)
}

// octets returns the size of the record in a message without compression.
func (r *Record) octets() int { return len(r.Owner) + 10 + len(r.RData) }

// String returns the record as a line of a zone file: "www.example.com. 30 IN A 192.0.2.1".
func (r Record) String() string {
	return fmt.Sprintf("%s %d IN %s %s", r.Owner, r.TTL, TypeName(r.Type), r.Data())
}

// Common returns the record as a line that every name server can read. Not all servers know every type by name.
func (r Record) Common() string {
	if !rdata.IsCommon(r.Type) {
		return fmt.Sprintf("%s %d IN TYPE%d %s", r.Owner, r.TTL, r.Type, rdata.Opaque(r.RData))
	}
	return r.String()
}

// Data returns the rdata as text. If the type has no text format, it uses the format for unknown types (RFC 3597).
func (r Record) Data() string {
	if text, ok := rdata.Text(r.Type, r.RData); ok {
		return text
	}
	return rdata.Opaque(r.RData)
}

// WriteTo writes the zone as a zone file (RFC 1035 section 5), with one record per line, full names and the serial in service, without
// steering. If some servers do not know a type by name, it uses the notation for unknown types (RFC 3597 section 5).
func (z *Zone) WriteTo(to io.Writer) (int64, error) {
	w := bufio.NewWriter(to)
	written := int64(0)
	for r := range z.All() {
		n, err := fmt.Fprintln(w, r.Common())
		written += int64(n)
		if err != nil {
			return written, err
		}
	}
	return written, w.Flush()
}
