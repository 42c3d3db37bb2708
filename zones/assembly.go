package zones

import (
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"

	"leeward/steering"
)

// Assembly builds a zone from records, for example from a transfer. The rules are those for zone files.
type Assembly struct {
	collector *collector
	err       error
}

// Assemble starts a zone without records.
func Assemble(origin Name) *Assembly {
	return &Assembly{collector: newCollector(Source{Origin: origin}, time.Time{})}
}

// TolerateAliases accepts an ALIAS beside addresses, a CNAME or another ALIAS, also in later changes of the zone. Other
// servers permit that, and a secondary cannot correct it. Call it before adding records.
func (a *Assembly) TolerateAliases() *Assembly {
	a.collector.anyAlias = true
	return a
}

// Add adds a record. The order does not matter, and duplicates are ignored. Do not use the Assembly after an error.
func (a *Assembly) Add(rr dns.RR) error { return a.keep(a.collector.addRR(rr, filePosition{})) }

// Put adds a record in wire form.
func (a *Assembly) Put(r Record) error { return a.keep(a.collector.addRecord(r)) }

func (a *Assembly) keep(err error) error {
	if err != nil && a.err == nil {
		a.err = a.collector.wrap(err)
	}
	return a.err
}

// Zone returns the zone with all added records, steered for this network, which may be nil. Do not use the Assembly afterwards.
func (a *Assembly) Zone(network *steering.Network) (*Zone, error) {
	if a.err != nil {
		return nil, a.err
	}
	data, err := a.collector.content("")
	if err == nil {
		err = a.collector.checkZONEMD(data)
	}
	if err != nil {
		return nil, a.collector.wrap(err)
	}
	data.anyAlias = a.collector.anyAlias
	return data.build(network, data.serial), nil
}

// NewChange returns a change of a zone. It takes the two lists of an IXFR difference sequence, each of which begins with an SOA (RFC
// 1995 section 4).
func NewChange(origin Name, removed, added []dns.RR) (*Change, error) {
	c := newCollector(Source{Origin: origin}, time.Time{})
	var lists [2][]Record
	for i, rrs := range [...][]dns.RR{removed, added} {
		for _, rr := range rrs {
			rec, err := c.recordOf(rr, filePosition{})
			if err != nil {
				return nil, c.wrap(err)
			}
			lists[i] = append(lists[i], rec)
		}
	}
	return ChangeOf(origin, lists[0], lists[1])
}

// ChangeOf does the same as NewChange for records in wire form.
func ChangeOf(origin Name, removed, added []Record) (*Change, error) {
	c := newCollector(Source{Origin: origin}, time.Time{})
	for _, list := range [...][]Record{removed, added} {
		for i := range list {
			if err := c.checkRecord(list[i]); err != nil {
				return nil, c.wrap(err)
			}
			list[i].TTL = c.validTTL(list[i].Owner, list[i].TTL, filePosition{})
		}
		isSOA := func(rec Record) bool { return rec.Type == dns.TypeSOA }
		if len(list) == 0 || !isSOA(list[0]) || slices.ContainsFunc(list[1:], isSOA) {
			return nil, c.wrap(fmt.Errorf("a difference must start with an SOA and contain no other SOA"))
		}
	}
	return &Change{Before: removed[0], After: added[0], Removed: removed[1:], Added: added[1:]}, nil
}

// addRecord adds a record in wire form, or returns why the zone cannot have it.
func (c *collector) addRecord(rec Record) error {
	if err := c.checkRecord(rec); err != nil {
		return err
	}
	owner := c.ownerName(c.recordBuffer[:len(rec.Owner)])
	return c.add(owner, rec.Type, c.validTTL(owner, rec.TTL, filePosition{}), c.recordBuffer[len(rec.Owner):], filePosition{})
}

// checkRecord returns an error if a record cannot be in a zone with this origin, whatever the other records.
func (c *collector) checkRecord(rec Record) error {
	c.recordBuffer = append(append(c.recordBuffer[:0], rec.Owner...), rec.RData...)
	owner, data := c.recordBuffer[:len(rec.Owner)], c.recordBuffer[len(rec.Owner):]
	if nameSize(owner) != len(owner) {
		return fmt.Errorf("invalid owner name")
	}
	if len(data) > 1<<16-1 {
		return c.recordFault(rec.Owner, filePosition{}, "%s: rdata of more than 65535 octets", TypeName(rec.Type))
	}
	return c.checkPlace(rec.Owner, rec.Type, filePosition{}, checkRData(rec.Type, data))
}

// recordOf returns a record in wire form, or an error if no zone with this origin can have the record.
func (c *collector) recordOf(rr dns.RR, at filePosition) (Record, error) {
	owner, rdata, err := c.checkRR(rr, at)
	if err != nil {
		return Record{}, err
	}
	h := rr.Header()
	return Record{Owner: owner, Type: h.Rrtype, TTL: c.validTTL(owner, h.Ttl, at), RData: string(rdata)}, nil
}
