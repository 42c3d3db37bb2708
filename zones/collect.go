package zones

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// collector collects the records of a zone into RRsets, from files or from a transfer. It also collects all errors and warnings.
type collector struct {
	origin          Name
	root            string // directory of the zone file, which $INCLUDE cannot leave
	now             time.Time
	inputs          []input
	faults          []*Fault
	warnings        []Warning
	droppedWarnings int                       // number of warnings that were not kept
	refusedProbes   bool                      // a fault depends on rights or steering.allow_targets, which may change
	onEntry         func(Entry)               // called for each entry of a draft; nil: this is not a draft, and places stays empty
	places          map[*RRset][]filePosition // positions of all records of a draft

	withoutFile bool // the text is not from a file, so $INCLUDE is refused and $GENERATE is limited
	strict      bool // likely mistakes are errors, because nobody would see a warning
	anyAlias    bool // see Assembly.TolerateAliases
	generated   int  // octets that $GENERATE has expanded to

	disabled func(netip.Addr) bool // see Zone.PolicyFaultsWith; nil: none

	index        rrsetIndex
	arena        *arena
	buffer       []byte // for one record in wire form; replaced if it is too small
	nameBuffer   []byte // for the result of absoluteName
	recordBuffer []byte // owner and rdata of the last record that came in wire form
	lastOwner    Name   // owner of the last record; the next records with the same owner share this value
}

// rrsetBuilder is an RRset that may get more records.
type rrsetBuilder struct {
	set           *RRset
	seen          map[string]bool // canonical rdata of all records, to find duplicates; nil while there are few records
	firstPosition filePosition    // position of the first record
	size          int             // octets of the records in an answer
	packed        []byte          // all records, in the format of type records
	previous      int32           // index of the previous RRset whose owner has the same hash, or none
}

type rrsetKey struct {
	owner  Name
	typ    uint16
	covers uint16 // signatures of different types are different RRsets (RFC 4035 section 3.1.1)
}

// maxSet is the maximum size of an RRset's records in an answer: 64 KiB minus the header, the longest question, the longest owner and
// the options.
const maxSet = 1<<16 - 1 - 12 - (maxName + 4) - maxName - 128

// addRR adds a record, or returns why the zone cannot have it.
func (c *collector) addRR(rr dns.RR, at filePosition) error {
	owner, rdata, err := c.checkRR(rr, at)
	if err != nil {
		return err
	}
	h := rr.Header()
	return c.add(owner, h.Rrtype, c.validTTL(owner, h.Ttl, at), rdata, at)
}

// checkRR returns the owner and rdata of a record in wire form. It returns an error if a zone with this origin cannot have the record.
func (c *collector) checkRR(rr dns.RR, at filePosition) (owner Name, rdata []byte, err error) {
	h := rr.Header()
	if h.Name == "" {
		return "", nil, at.fault("", "record without a name")
	}
	owner, rdata, err = c.pack(rr)
	if owner == "" {
		return "", nil, at.fault(strings.TrimSuffix(h.Name, "."), err.Error())
	}
	if h.Class != dns.ClassINET {
		return "", nil, c.recordFault(owner, at, "class %s, but only IN is supported", dns.Class(h.Class))
	}
	return owner, rdata, c.checkPlace(owner, h.Rrtype, at, err)
}

// checkPlace returns an error if a zone with this origin cannot have a record of this owner and type. Otherwise it returns the error in
// the record's rdata, if any.
func (c *collector) checkPlace(owner Name, typ uint16, at filePosition, bad error) error {
	lower := owner.Lower()
	switch {
	case isMeta(typ):
		return c.recordFault(owner, at, "%s is not a type that a record in a zone can have", TypeName(typ))
	case !lower.isWithin(c.origin):
		return c.recordFault(owner, at, "record out of zone")
	case typ == dns.TypeSOA && lower != c.origin:
		return c.recordFault(owner, at, "SOA below the apex")
	case bad != nil:
		return c.recordFault(owner, at, "%s: %v", TypeName(typ), bad)
	}
	return nil
}

// validTTL returns the TTL of a record, or 0 if it is too large (RFC 2181 section 8).
func (c *collector) validTTL(owner Name, ttl uint32, at filePosition) uint32 {
	if ttl>>31 != 0 {
		c.suspect(at, Warning{}, "%q: TTL %d counts as 0, because it is above 2147483647", owner.relative(c.origin), ttl)
		return 0
	}
	return ttl
}

// add adds a checked record to its RRset. If the record conflicts with others, it returns the reason. It copies the rdata, but not the
// owner.
func (c *collector) add(owner Name, typ uint16, ttl uint32, rdata []byte, at filePosition) error {
	covers := coveredType(typ, rdata)
	hash, last := c.index.hash(owner)
	b := c.index.findFrom(last, owner, typ, covers)
	if b == nil {
		if reason := c.conflict(last, owner, typ); reason != "" {
			if typ == dns.TypeCNAME && owner.equalFold(c.origin) {
				reason += ": at the apex, write ALIAS in place of CNAME"
			}
			return c.recordFault(owner, at, "%s", reason)
		}
		b = c.arena.rrsetBuilder()
		*b.set = RRset{Owner: owner, Type: typ, TTL: ttl}
		b.firstPosition = at
		c.index.add(b, hash, last)
	}
	if ttl != b.set.TTL && typ != dns.TypeRRSIG { // the TTL of an RRSIG is set by checkSignatures
		c.warn(at, "%q: TTLs %d and %d in one RRset of type %s: the lowest applies to all",
			owner.relative(c.origin), b.set.TTL, ttl, TypeName(typ))
	}
	b.set.TTL = min(b.set.TTL, ttl)
	if b.hasRecord(rdata) {
		return nil
	}
	if reason := b.refuse(rdata, c.anyAlias); reason != "" {
		return c.recordFault(owner, at, "%s", reason)
	}
	c.arena.append(b, rdata)
	if c.onEntry != nil {
		c.places[b.set] = append(c.places[b.set], at)
	}
	return nil
}

// refuse returns why the RRset cannot have this record too, or "".
func (b *rrsetBuilder) refuse(rdata []byte, anyAlias bool) (refused string) {
	const second = "a second %s with different data, but only one is allowed"
	switch typ := b.set.Type; {
	case b.set.count == 0:
	case typ == dns.TypeSOA, typ == dns.TypeDNAME:
		return fmt.Sprintf(second, TypeName(typ))
	case typ == dns.TypeCNAME, typ == TypeALIAS && !anyAlias:
		return fmt.Sprintf(second+": list several targets in hosts= of a policy", TypeName(typ))
	}
	if b.size += 2 + 10 + len(rdata); b.size > maxSet {
		return fmt.Sprintf("the RRset of type %s does not fit into an answer of 64 KiB", TypeName(b.set.Type))
	}
	return ""
}

// fewRecords is the number of records from which an RRset has a map to find duplicates. In smaller RRsets, a new record is compared
// with all others.
const fewRecords = 8

// hasRecord reports whether the RRset has the record. If there are many records, it also adds the record to seen.
func (b *rrsetBuilder) hasRecord(rdata []byte) bool {
	if b.set.count < fewRecords {
		for other := range b.set.All() {
			if sameRData(b.set.Type, other, rdata) {
				return true
			}
		}
		return false
	}
	if b.seen == nil {
		b.seen = map[string]bool{}
		for other := range b.set.All() {
			b.seen[canonical(b.set.Type, other)] = true
		}
	}
	one := canonical(b.set.Type, rdata)
	if b.seen[one] {
		return true
	}
	b.seen[one] = true
	return false
}

// pack returns the owner and rdata of a record in wire form. The next call overwrites the rdata. If only the rdata is invalid, pack
// returns the owner with the error.
func (c *collector) pack(rr dns.RR) (owner Name, rdata []byte, err error) {
	const most = 1<<16 + maxName + 10
	if c.buffer == nil {
		c.buffer = make([]byte, 1<<10)
	}
	size, err := dns.PackDomainName(rr.Header().Name, c.buffer, 0, nil, false)
	if err != nil || size > maxName {
		return "", nil, fmt.Errorf("invalid domain name, or longer than %d octets", maxName)
	}
	c.ownerName(c.buffer[:size])
	end, err := dns.PackRR(rr, c.buffer, 0, nil, false)
	if err != nil && len(c.buffer) < most {
		c.buffer = make([]byte, most) // few zones need that much
		return c.pack(rr)
	}
	if err != nil {
		return c.lastOwner, nil, fmt.Errorf("%s", strings.TrimPrefix(err.Error(), "dns: "))
	}
	rdata = c.buffer[size+10 : end]
	return c.lastOwner, rdata, checkRData(rr.Header().Rrtype, rdata)
}

// ownerName returns an owner as a Name. Consecutive records with the same owner share one Name.
func (c *collector) ownerName(owner []byte) Name {
	switch string(owner) {
	case string(c.lastOwner):
	case string(c.origin): // many records are at the apex
		c.lastOwner = c.origin
	default:
		c.lastOwner = c.arena.name(owner)
	}
	return c.lastOwner
}

// isMeta reports whether no zone can have records of a type (RFC 6895 section 3.1).
func isMeta(t uint16) bool { return t == 0 || t == dns.TypeOPT || t >= 128 && t <= 255 }
