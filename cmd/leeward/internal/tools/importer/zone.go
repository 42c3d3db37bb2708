package importer

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"
)

// Zone is a zone of the peer. Make it with NewZone.
type Zone struct {
	Origin string // "example.com."
	At     Place
	Places []Place // set by Site.Make: the source of each line of the zone file

	entries []entry
	wants   map[string]*Want    // by owner in lower case
	owners  map[string][]uint16 // record types by owner in lower case
}

// entry is a line of a zone: a comment, a record, or both.
type entry struct {
	record  dns.RR // nil: a comment alone
	comment string
	at      Place
	want    *Want // the policy that the record belongs to; nil: none
	alias   bool  // the record is a CNAME that stands for an ALIAS
}

// target returns the target of a CNAME or ALIAS, "" for other lines.
func (e entry) target() string {
	if cname, ok := e.record.(*dns.CNAME); ok {
		return cname.Target
	}
	return ""
}

// NewZone returns an empty zone. The origin ends with a dot.
func NewZone(origin string, at Place) *Zone {
	return &Zone{Origin: origin, At: at, wants: map[string]*Want{}, owners: map[string][]uint16{}}
}

// Comment adds a line of comment.
func (z *Zone) Comment(text string) { z.add(entry{comment: text}) }

// Record adds a record as the peer has it, with the comment after it.
func (z *Zone) Record(rr dns.RR, comment string, at Place) {
	z.add(entry{record: rr, comment: comment, at: at})
}

// Want adds the policy of a name, and its addresses of type t, or of both types if t is dns.TypeNone. For hosts, it
// adds a CNAME or ALIAS. If the name already has a different policy, Want returns an error, and the earlier policy
// applies.
func (z *Zone) Want(owner string, ttl uint32, t uint16, w *Want) error {
	if w.HasHosts() {
		return z.wantHosts(owner, ttl, w)
	}

	key := strings.ToLower(owner)
	first, err := w, error(nil)
	if w.needsNoPolicy() {
		first = nil
	} else if known := z.wants[key]; known != nil {
		first = known
		err = known.merge(w)
	} else {
		z.wants[key] = w
	}
	for _, a := range w.addrs() {
		rr := Address(owner, ttl, a)
		if t == dns.TypeNone || rr.Header().Rrtype == t {
			line := entry{record: rr, at: w.At, want: first}
			if first == nil {
				line.comment = " " + w.Was
			}
			z.add(line)
		}
	}
	return err
}

// Address returns the A or AAAA record of an address.
func Address(owner string, ttl uint32, a netip.Addr) dns.RR {
	h := dns.RR_Header{Name: owner, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: ttl}
	if a.Is4() {
		return &dns.A{Hdr: h, A: a.AsSlice()}
	}
	h.Rrtype = dns.TypeAAAA
	return &dns.AAAA{Hdr: h, AAAA: a.AsSlice()}
}

// addrOf returns the address in an A or AAAA record.
func addrOf(rr dns.RR) (netip.Addr, bool) {
	switch rr := rr.(type) {
	case *dns.A:
		return netip.AddrFromSlice(rr.A.To4())
	case *dns.AAAA:
		return netip.AddrFromSlice(rr.AAAA.To16())
	}
	return netip.Addr{}, false
}

// add adds a line.
func (z *Zone) add(e entry) {
	z.entries = append(z.entries, e)
	if e.record != nil && !e.alias {
		owner := strings.ToLower(e.record.Header().Name)
		z.owners[owner] = append(z.owners[owner], e.record.Header().Rrtype)
	}
}

// Exists reports whether there is any record at the owner.
func (z *Zone) Exists(owner string) bool { return z.owners[strings.ToLower(owner)] != nil }

// Relative returns a name as the zone writes it: "www", "@", or in full outside the zone.
func (z *Zone) Relative(name string) string {
	lower, origin := strings.ToLower(name), strings.ToLower(z.Origin)
	switch {
	case lower == origin:
		return "@"
	case origin == ".":
		return strings.TrimSuffix(name, ".")
	case strings.HasSuffix(lower, "."+origin) && !strings.HasSuffix(lower, `\.`+origin):
		return name[:len(name)-len(origin)-1]
	}
	return name
}

func isAddress(rr dns.RR) bool {
	_, ok := addrOf(rr)
	return ok
}

// Alias adds an ALIAS record, which gives a name the addresses of another name.
func (z *Zone) Alias(rr *dns.CNAME, at Place) {
	z.add(entry{record: rr, at: at, alias: true})
}
