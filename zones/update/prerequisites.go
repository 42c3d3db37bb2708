package update

import (
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones"
)

// CheckPrerequisites returns the result of the first prerequisite that fails, or NOERROR (RFC 2136 3.2).
//
//	class   type    TTL, rdata   requires                               otherwise
//	any     any     with a TTL   -                                      FORMERR
//	any     any     -            a name in the zone                     NOTZONE
//	ANY     ANY     empty        the name exists                        NXDOMAIN
//	ANY     other   empty        an RRset of the type exists            NXRRSET
//	NONE    ANY     empty        the name does not exist                YXDOMAIN
//	NONE    other   empty        no RRset of the type exists            YXRRSET
//	IN      any     any          an RRset with exactly these records    NXRRSET
//	other   -       -            -                                      FORMERR
//
// A name exists here if it has records. Wildcards do not count.
func CheckPrerequisites(zone *zones.Zone, prerequisites []Record) Result {
	return (&view{base: zone}).checkPrerequisites(prerequisites)
}

func (v *view) checkPrerequisites(prerequisites []Record) Result {
	type set struct {
		owner zones.Name
		typ   uint16
	}

	var order []set
	exact := map[set][]string{}
	for _, p := range prerequisites {
		if p.TTL != 0 || p.Class != dns.ClassINET && p.RData != "" ||
			isMeta(p.Type) && (p.Type != dns.TypeANY || p.Class == dns.ClassINET) {
			return Result{RCode: dns.RcodeFormatError}
		}
		if !v.base.Contains(p.Owner) {
			return Result{RCode: dns.RcodeNotZone}
		}

		there, inUse := v.has(p.Owner, p.Type), v.inUse(p.Owner)
		switch {
		case p.Class == dns.ClassINET:
			of := set{p.Owner, p.Type}
			if exact[of] == nil {
				order = append(order, of)
			}
			exact[of] = append(exact[of], p.RData)
		case p.Class == dns.ClassANY && p.Type == dns.TypeANY && !inUse:
			return unmet(dns.RcodeNameError, "%s does not exist", p.Owner.Bare())
		case p.Class == dns.ClassANY && p.Type != dns.TypeANY && !there:
			return unmet(dns.RcodeNXRrset, "%s has no %s records", p.Owner.Bare(), zones.TypeName(p.Type))
		case p.Class == dns.ClassNONE && p.Type == dns.TypeANY && inUse:
			return unmet(dns.RcodeYXDomain, "%s exists", p.Owner.Bare())
		case p.Class == dns.ClassNONE && p.Type != dns.TypeANY && there:
			return unmet(dns.RcodeYXRrset, "%s has %s records", p.Owner.Bare(), zones.TypeName(p.Type))
		case p.Class != dns.ClassANY && p.Class != dns.ClassNONE:
			return Result{RCode: dns.RcodeFormatError}
		}
	}

	for _, of := range order {
		if !equalRecords(of.typ, v.rdata(of.owner, of.typ), exact[of]) {
			return unmet(dns.RcodeNXRrset, "%s has other %s records", of.owner.Bare(), zones.TypeName(of.typ))
		}
	}
	return Result{}
}

// checkSeen checks the prerequisites of a strict request, which are the RRsets that its sender has seen. Unlike in
// RFC 2136, a TTL other than 0 must match too, and an SOA with serial 0 matches any serial.
func (d *draft) checkSeen(r *Request) Result {
	v, seen := view{base: baseFor(d.base, r.Source), offset: d.offset}, slices.Clone(r.Prerequisites)
	v.dynamic = func(name zones.Name) []rrset { return setsOf(d.sets(name), r.Source) }
	for i, p := range seen {
		s, _ := v.find(p.Owner, p.Type)
		if file := v.file(p.Owner, p.Type); file != nil {
			s.ttl = file.TTL
		}
		if p.TTL != 0 && p.TTL != s.ttl {
			return unmet(dns.RcodeNXRrset, "%s has other %s records", p.Owner.Bare(), zones.TypeName(p.Type))
		}

		if seen[i].TTL = 0; p.Type == dns.TypeSOA && len(p.RData) > serialFromEnd && p.Serial() == 0 {
			seen[i].RData = withSerial(p.RData, v.base.Serial()+v.offset)
		}
	}
	return v.checkPrerequisites(seen)
}

// unmet returns the result for a prerequisite that fails.
func unmet(rcode int, why string, args ...any) Result {
	return Result{rcode, "prerequisite not met: " + fmt.Sprintf(why, args...)}
}

// equalRecords reports whether two lists have the same records of a type, which may be in any order and may
// contain duplicates.
func equalRecords(typ uint16, a, b []string) bool {
	sorted := func(list []string) []string {
		canonical := util.Map(list, func(rdata string) string { return zones.Canonical(typ, rdata) })
		slices.Sort(canonical)
		return slices.Compact(canonical)
	}
	return slices.Equal(sorted(a), sorted(b))
}

// Prescan checks the form of the update section (RFC 2136 3.4.1).
//
//	record                                                   result
//	outside the zone                                         NOTZONE
//	type only valid in questions, except ANY with class ANY  FORMERR
//	class IN                                                 NOERROR: adds the record
//	class ANY, without TTL and rdata                         NOERROR: removes the RRset; with type ANY, all RRsets
//	class NONE, without TTL                                  NOERROR: removes the record
//	any other                                                FORMERR
func Prescan(origin zones.Name, changes []Record) Result {
	for _, r := range changes {
		all := r.Class == dns.ClassANY
		switch {
		case !r.Owner.Within(origin):
			return Result{RCode: dns.RcodeNotZone}
		case r.Type == dns.TypeANY && !all, isMeta(r.Type) && r.Type != dns.TypeANY:
			return Result{RCode: dns.RcodeFormatError}
		case r.Class == dns.ClassINET:
		case all && r.TTL == 0 && r.RData == "":
		case r.Class == dns.ClassNONE && r.TTL == 0:
		default:
			return Result{RCode: dns.RcodeFormatError}
		}
	}
	return Result{}
}

// isMeta reports whether a type cannot occur in a zone (RFC 6895 3.1).
func isMeta(t uint16) bool { return t == 0 || t == dns.TypeOPT || t >= 128 && t <= 255 }
