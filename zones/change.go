package zones

import (
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"
)

// Change is the difference between one version of a zone and the next, like a difference sequence of IXFR (RFC 1995
// section 4). It is immutable.
type Change struct {
	Before, After  Record   // the SOAs, with the serials that were in service
	Removed, Added []Record // without the SOAs
	At             time.Time
}

// From returns the serial before the change.
func (c *Change) From() uint32 { return c.Before.Serial() }

// To returns the serial after the change.
func (c *Change) To() uint32 { return c.After.Serial() }

// Check returns an error if the change contains a record that is invalid in the zone origin. It does not compare the
// records with each other. Changes from NewChange, Between or Apply need no check.
func (c *Change) Check(origin Name) error {
	r := newCollector(Source{Origin: origin}, c.At)
	if c.Before.Type != dns.TypeSOA || c.After.Type != dns.TypeSOA {
		return r.wrap(fmt.Errorf("a change without SOAs"))
	}

	for _, list := range [][]Record{{c.Before, c.After}, c.Removed, c.Added} {
		for _, rec := range list {
			if err := r.checkRecord(rec); err != nil {
				return r.wrap(err)
			}
		}
	}
	return nil
}

// forward reports whether the change increased the serial. Secondaries can get only such changes.
func (c *Change) forward() bool { return Ahead(c.To(), c.From()) }

// octets returns the size of the change in messages without compression.
func (c *Change) octets() int {
	size := c.Before.octets() + c.After.octets()
	for _, list := range [][]Record{c.Removed, c.Added} {
		for i := range list {
			size += list[i].octets()
		}
	}
	return size
}

// inverse returns the change that undoes this one.
func (c *Change) inverse() *Change {
	return &Change{Before: c.After, After: c.Before, Removed: c.Added, Added: c.Removed, At: c.At}
}

// Condense combines consecutive changes into one. It omits a record that was added and then removed, or removed and
// then added again (RFC 1995 section 6). There must be at least one change.
func Condense(changes []*Change) *Change {
	if len(changes) == 1 {
		return changes[0]
	}

	type versions struct{ before, after *Record }
	byRecord := map[identity]*versions{}
	var order []*versions
	for _, c := range changes {
		for i := range c.Removed {
			r := &c.Removed[i]
			if f := byRecord[r.identity()]; f != nil {
				f.after = nil
				continue
			}

			f := &versions{before: r}
			byRecord[r.identity()] = f
			order = append(order, f)
		}

		for i := range c.Added {
			r := &c.Added[i]
			if f := byRecord[r.identity()]; f != nil {
				f.after = r
				continue
			}

			f := &versions{after: r}
			byRecord[r.identity()] = f
			order = append(order, f)
		}
	}

	last := changes[len(changes)-1]
	whole := &Change{Before: changes[0].Before, After: last.After, At: last.At}
	for _, f := range order {
		if f.before != nil && f.after != nil && *f.before == *f.after {
			continue
		}

		if f.before != nil {
			whole.Removed = append(whole.Removed, *f.before)
		}
		if f.after != nil {
			whole.Added = append(whole.Added, *f.after)
		}
	}
	return whole
}

// Between returns the change from one version of a zone to another, or nil if they have the same records and serial. It
// includes records that differ only in their TTL or letter case, so that before.Apply gives exactly the records of
// after. Between compares each RRset once, and allocates memory only for differences.
func Between(before, after *Zone) *Change {
	c := &Change{Before: before.soa.record(0), After: after.soa.record(0)}
	if c.Before == c.After && before.content.digest == after.content.digest {
		return nil
	}
	c.addDifferences(before.content.sets(), after.content.sets())
	return c
}

// addDifferences adds the differences between two lists of RRsets to the change.
func (c *Change) addDifferences(before, after []*RRset) {
	gone := pairRRsets(before, after, func(was *RRset, at int) {
		is := after[at]
		if was != nil {
			c.Removed = was.appendMissingFrom(is, c.Removed)
		}
		c.Added = is.appendMissingFrom(was, c.Added)
	})

	for _, s := range gone {
		c.Removed = s.appendMissingFrom(nil, c.Removed)
	}
}

// appendMissingFrom appends the records that are in s, but not in other. other may be nil.
func (s *RRset) appendMissingFrom(other *RRset, to []Record) []Record {
	if s.Type == dns.TypeSOA || s == other {
		return to
	}

	if other == nil || s.TTL != other.TTL || s.Owner != other.Owner {
		for rdata := range s.All() {
			to = append(to, s.recordWith(rdata))
		}
		return to
	}

	if s.Len() == 1 && other.Len() == 1 && string(s.RData(0)) == string(other.RData(0)) {
		return to
	}

	there := make(map[string]bool, other.Len())
	for rdata := range other.All() {
		there[string(rdata)] = true
	}
	for rdata := range s.All() {
		if !there[string(rdata)] {
			to = append(to, s.recordWith(rdata))
		}
	}
	return to
}

// NewChange returns a change of a zone. It takes the two lists of an IXFR difference sequence, each of which begins
// with an SOA (RFC 1995 section 4).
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

// Ahead reports whether serial a is greater than b (RFC 1982 section 3.2). If they differ by exactly half the
// range, neither is.
func Ahead(a, b uint32) bool { return a != b && a-b < 1<<31 }
