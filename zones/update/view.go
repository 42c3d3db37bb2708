package update

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"leeward/zones"
)

// view is a zone as clients see it: the zone file with dynamic records.
type view struct {
	base    *zones.Zone
	dynamic func(zones.Name) []rrset // all dynamic RRsets of a name, also hidden ones; nil: none
	offset  uint32                   // added to the serial
}

// file returns the RRset in the zone file, or nil.
func (v *view) file(name zones.Name, typ uint16) *zones.RRset {
	if s := v.base.SetAt(name, typ); s != nil {
		return s.AsWritten()
	}
	return nil
}

// served returns the dynamic RRsets of a name that the zone file does not hide.
func (v *view) served(name zones.Name) []rrset {
	if v.dynamic == nil {
		return nil
	}
	sets, _ := union(v.base, name, v.dynamic(name))
	return sets
}

// find returns a dynamic RRset that is served.
func (v *view) find(name zones.Name, typ uint16) (rrset, bool) {
	sets := v.served(name)
	if i := slices.IndexFunc(sets, func(s rrset) bool { return s.typ == typ }); i >= 0 {
		return sets[i], true
	}
	return rrset{}, false
}

func (v *view) has(name zones.Name, typ uint16) bool {
	if v.base.SetAt(name, typ) != nil {
		return true
	}
	_, there := v.find(name, typ)
	return there
}

func (v *view) inUse(name zones.Name) bool { return v.base.InUse(name) || len(v.served(name)) > 0 }

// rdata returns the data of all records of an RRset.
func (v *view) rdata(name zones.Name, typ uint16) (all []string) {
	if s := v.file(name, typ); s != nil {
		for rdata := range s.All() {
			all = append(all, string(rdata))
		}
		if typ == dns.TypeSOA {
			all[0] = withSerial(all[0], serialOf(all[0])+v.offset)
		}
		return all
	}

	s, _ := v.find(name, typ)
	return slices.Collect(s.all())
}

// appendRecords appends all records of a name.
func (v *view) appendRecords(to []zones.Record, name zones.Name) []zones.Record {
	if n := v.base.NodeAt(name); n != nil {
		for _, s := range n.Sets() {
			for rdata := range s.AsWritten().All() {
				to = append(to, zones.Record{Owner: s.Owner, Type: s.Type, TTL: s.TTL, RData: string(rdata)})
			}
		}
	}

	for _, s := range v.served(name) {
		to = s.appendRecords(to, name)
	}
	return to
}

// The serial is 20 octets before the end of an SOA (RFC 1035 3.3.13).
const serialFromEnd = 20

func serialOf(soa string) uint32 {
	return binary.BigEndian.Uint32([]byte(soa[len(soa)-serialFromEnd:]))
}

func withSerial(soa string, serial uint32) string {
	at := len(soa) - serialFromEnd
	return string(binary.BigEndian.AppendUint32([]byte(soa[:at]), serial)) + soa[at+4:]
}

// visible returns the dynamic RRsets of a name that the zone file does not hide.
func visible(base *zones.Zone, name zones.Name, sets []rrset) []rrset {
	hidden := func(s rrset) bool { return Hides(base, name, s.typ) != "" }
	if slices.ContainsFunc(sets, hidden) {
		return slices.DeleteFunc(slices.Clone(sets), hidden)
	}
	return sets
}

// Hides returns why the zone file hides dynamic records, or "" if it does not. The records of the file always
// take precedence.
//
//	the zone file has                     hides dynamic records of type
//	an RRset of the same name and type    any
//	a CNAME at the name                   any
//	a DNAME above the name                any, because clients look up another name
//	a record at the name                  CNAME
//	an ALIAS at the name                  A, AAAA
//	A or AAAA at the name                 ALIAS
//	a record below the name               NS, DNAME, because they would hide it
//	a record at the name, except DS       NS, for the same reason, unless the name is the apex
func Hides(base *zones.Zone, name zones.Name, typ uint16) string {
	n := base.NodeAt(name)
	has := func(types ...uint16) bool {
		isListed := func(s *zones.RRset) bool { return slices.Contains(types, s.Type) }
		return n != nil && slices.ContainsFunc(n.Sets(), isListed)
	}

	switch {
	case has(typ):
		return fmt.Sprintf("the zone file has the %s records of %s", zones.TypeName(typ), name.Bare())
	case has(dns.TypeCNAME):
		return fmt.Sprintf("the zone file has a CNAME at %s", name.Bare())
	case base.Lookup([]byte(name), typ).Kind == zones.DNAME:
		return fmt.Sprintf("the zone file has a DNAME above %s", name.Bare())
	case n == nil:
		return ""
	case typ == dns.TypeCNAME && len(n.Sets()) > 0:
		return fmt.Sprintf("the zone file has other records at %s, and none can be beside a CNAME", name.Bare())
	case (typ == dns.TypeA || typ == dns.TypeAAAA) && has(zones.TypeALIAS),
		typ == zones.TypeALIAS && has(dns.TypeA, dns.TypeAAAA):
		return fmt.Sprintf("the zone file has the addresses of %s", name.Bare())
	case (typ == dns.TypeNS || typ == dns.TypeDNAME) && n.HasBelow():
		return fmt.Sprintf("the zone file has names below %s, which would be hidden", name.Bare())
	case typ == dns.TypeNS && slices.ContainsFunc(n.Sets(), func(s *zones.RRset) bool { return s.Type != dns.TypeDS }):
		return fmt.Sprintf("the zone file has records at %s, which would be hidden", name.Bare())
	}
	return ""
}
