package update

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/zones"
)

// This file has the decisions about zones without a file.

// create makes a zone with the records of a request.
func (b *batch) create(r *Request) Result {
	if result := b.mayCreate(r); result.RCode != dns.RcodeSuccess {
		return result
	}
	head, records, result := (&Head{}).after(r)
	if result.RCode != dns.RcodeSuccess {
		return result
	}

	serial := head.serial()
	if old := b.state.deleted.Get(r.Zone); old != nil { // secondaries may still have that version
		serial = serialAfter(old, old.head.signing, head)
	}
	return b.changeWithHead(r, head, serial, records)
}

// mayCreate decides whether a zone may be created or restored.
//
//	the zone                                                  result
//	exists                                                    YXDOMAIN
//	is outside the scope                                      REFUSED
//	is above or below one that is outside the scope           REFUSED: one of them would lose names to the other
//	has dynamic records from the time when it had a file      REFUSED: they would be lost, or served by surprise
//	any other                                                 NOERROR
func (b *batch) mayCreate(r *Request) Result {
	b.flush(r.Zone)

	name := r.Zone.Bare()
	switch {
	case !r.Scope.Has(r.Zone):
		return refused("zone %s is not among the zones of this token", name)
	case b.base(r.Zone) != nil:
		return Result{dns.RcodeYXDomain, fmt.Sprintf("zone %s exists already", name)}
	case b.touchesOthers(r.Zone, r.Scope):
		return refused("zone %s is above or below a zone that is not among those of this token: "+
			"ask the operator to create it", name)
	case b.state.LenOf(r.Zone) > 0:
		return refused("zone %s still has dynamic records from the time when it had a file: "+
			"first run leeward zone remove-records %[1]s --below", name)
	}
	return Result{}
}

// touchesOthers reports whether a zone outside the scope is above or below an origin. A deleted zone counts, because
// its owner could no longer restore it.
func (b *batch) touchesOthers(origin zones.Name, scope Scope) bool {
	if scope == nil || slices.Contains(scope, wildcardLabel+zones.Root) {
		return false
	}

	hasAllBelow := slices.Contains(scope, wildcardLabel+origin)
	for other := range above(origin) {
		deleted := b.state.deleted.Get(other)
		exists := b.Files.Zone(other) != nil || b.state.Head(other) != nil || deleted != nil && !b.expired(deleted.head)
		if exists && !scope.Has(other) {
			return true
		}
		hasAllBelow = hasAllBelow || slices.Contains(scope, wildcardLabel+other)
	}

	if hasAllBelow { // skip the search through all zones, which would delay the log for each new zone of a customer
		return false
	}

	foreign := func(other zones.Name) bool { return other.Within(origin) && !scope.Has(other) }
	for z := range b.Files.Each() {
		if foreign(z.Origin()) {
			return true
		}
	}

	for other, c := range b.state.zones.All() {
		if c.head != nil && foreign(other) {
			return true
		}
	}

	for other, head := range b.state.Deleted() {
		if foreign(other) && !b.expired(head) {
			return true
		}
	}
	return false
}

// changeHead decides about a request that may change the head of a zone, and other records too.
func (b *batch) changeHead(r *Request) Result {
	b.flush(r.Zone)
	old := b.state.zones.Get(r.Zone)
	head, records, result := old.head.after(r)
	if result.RCode != dns.RcodeSuccess {
		return result
	}

	// Clients read and write the serial without the offset that signing adds.
	present := old.head.serial() + old.offset
	if head.soa == old.head.soa {
		head.setSerial(present)
	}
	serial, ahead := serialAfter(old, b.addedToSerial(r.Zone), head), zones.Ahead(head.serial(), present)

	if head.setSerial(old.head.serial()); head.equal(old.head) && !ahead {
		return b.change(b.draft(b.base(r.Zone)), records)
	}
	return b.changeWithHead(r, head, serial, records)
}

// serialAfter returns the serial for a zone whose Head is replaced, without the offset that signing adds. It uses the
// serial of the new SOA if that is higher than the old serial, and otherwise picks a higher one. If the zone is no
// longer signed, the result must also exceed the old signed serial.
func serialAfter(old *content, signing uint32, head *Head) uint32 {
	last := old.head.serial() + old.offset
	if old.head.Signed && !head.Signed {
		last += signing
	}
	if zones.Ahead(head.serial(), last) {
		return head.serial()
	}
	return last + serialStep
}

// addedToSerial returns what the server adds to the serial of a zone, in addition to the offset for its
// dynamic records.
func (b *batch) addedToSerial(origin zones.Name) uint32 {
	if z := b.signedZone(origin); z != nil {
		return z.SerialOffset()
	}
	return 0
}

// changeWithHead gives a zone a new head and serial, and applies the other changes. If these fail, nothing changes.
func (b *batch) changeWithHead(r *Request, head *Head, serial uint32, records *Request) Result {
	stored := cmp.Or(b.state.zones.Get(r.Zone), &content{})
	head.setSerial(serial - stored.offset - serialStep)
	base := head.zone(r.Zone, b.Network)
	if why := base.Unready(); why != "" {
		return refused("%s", why)
	}

	d := newDraft(base, stored)
	d.head = head
	result := b.change(d, records)
	if result.RCode == dns.RcodeSuccess {
		b.drafts[r.Zone] = d
		b.flush(r.Zone)
	}
	return result
}

// concernsHead reports whether a request could change the Head of its zone: the SOA, the NS records of the apex, or the
// settings.
func (r *Request) concernsHead() bool {
	return r.Signed != nil || len(r.Labels) > 0 || r.Strict && slices.ContainsFunc(r.Changes, r.inHead)
}

func (r *Request) inHead(c Record) bool {
	return c.Owner == r.Zone && (c.Type == dns.TypeSOA || c.Type == dns.TypeNS)
}

// Limits for the labels (keys and values) that a request can attach to a zone.
const (
	maxLabels    = 16
	maxLabelSize = 255 // octets of a key, and of a value
)

// after applies a request to the head, and returns the new head. It also returns a copy of the request with the
// remaining changes.
func (h *Head) after(r *Request) (next *Head, rest *Request, result Result) {
	if result := Prescan(r.Zone, r.Changes); result.RCode != dns.RcodeSuccess {
		return nil, nil, result
	}

	next, rest = h.clone(), new(*r)
	rest.Changes = slices.DeleteFunc(slices.Clone(r.Changes), r.inHead)
	for _, c := range util.Filter(r.Changes, r.inHead) {
		set := &next.ns
		if c.Type == dns.TypeSOA {
			set = &next.soa
		}

		switch set.typ = c.Type; c.Class {
		case dns.ClassINET:
			*set = set.with(c.RData, c.TTL)
		case dns.ClassNONE:
			*set = set.without(c.RData)
		default:
			set.data = ""
		}
	}

	if r.Signed != nil {
		next.Signed = *r.Signed
	}

	for key, value := range r.Labels {
		if len(key) > maxLabelSize || len(value) > maxLabelSize {
			return nil, nil, refused("%.40s is longer than %d octets", key, maxLabelSize)
		}
		if next.Labels == nil {
			next.Labels = map[string]string{}
		}
		next.Labels[key] = value
	}
	maps.DeleteFunc(next.Labels, func(_, value string) bool { return value == "" })

	switch {
	case next.soa.count() != 1 || len(next.soa.data) < 2+2+serialFromEnd:
		result = refused("zone %s needs exactly one SOA record", r.Zone.Bare())
	case next.ns.count() == 0:
		result = refused("zone %s needs at least one NS record: name its name servers", r.Zone.Bare())
	case len(next.Labels) > maxLabels:
		result = refused("a zone can have at most %d labels", maxLabels)
	}
	return next, rest, result
}

// delete takes a zone out of service, and keeps it for the time KeepDeleted. If the zone also has a file, the file
// stays in service, unless it is from before a move.
func (b *batch) delete(r *Request) Result {
	b.flush(r.Zone)
	c := b.state.zones.Get(r.Zone)
	file := b.state.File(b.Files, r.Zone) != nil
	switch {
	case b.Files.Zone(r.Zone) != nil && b.state.Head(r.Zone).ReplacesFile(): // release 0.4 would serve it
		return refused("zone %s still has its old file: remove it first", r.Zone.Bare())
	case c != nil && c.head != nil:
	case file:
		return refused("zone %s comes from a zone file or from another server: remove it there", r.Zone.Bare())
	default:
		return Result{dns.RcodeNotAuth, fmt.Sprintf("there is no zone %s", r.Zone.Bare())}
	}

	z := zoneEntry{origin: r.Zone, step: deleteZone}
	z.head = c.head.withLabel(deletedBy, hex.EncodeToString(r.Token.SHA256[:]))
	z.head.Deleted, z.head.signing = b.Now.Truncate(time.Second).UTC(), b.addedToSerial(r.Zone)
	delete(z.head.Labels, replacesFile)
	if file {
		z.offset = c.offset + serialStep
	} else if node := b.state.Home(r.Zone).Node; node != "" {
		b.store(Entry{zones: []zoneEntry{b.deleteHome(r.Zone, node, b.Now)}})
	}
	b.store(Entry{zones: []zoneEntry{z}})
	return Result{}
}

// restore puts a deleted zone into service again.
func (b *batch) restore(r *Request) Result {
	old := b.state.deleted.Get(r.Zone)
	if old == nil || b.expired(old.head) || !old.head.RestorableBy(r.Token) {
		return Result{dns.RcodeNotAuth, fmt.Sprintf("no zone %s was deleted in the last 7 days", r.Zone.Bare())}
	}
	if result := b.mayCreate(r); result.RCode != dns.RcodeSuccess {
		return result
	}

	z := zoneEntry{origin: r.Zone, step: restoreZone, head: old.head.clone(), offset: old.offset + serialStep}
	delete(z.head.Labels, deletedBy)
	b.store(Entry{zones: []zoneEntry{z}})
	return Result{}
}

func (b *batch) expired(h *Head) bool { return b.Now.Sub(h.Deleted) >= KeepDeleted }

// purge forgets the deleted zones that can no longer be restored.
func (b *batch) purge() {
	if b.state.oldest.IsZero() || b.Now.Sub(b.state.oldest) < KeepDeleted {
		return
	}

	e := Entry{}
	for origin, head := range b.state.Deleted() {
		if b.expired(head) {
			e.zones = append(e.zones, zoneEntry{origin: origin, step: purgeZone})
			if b.state.Head(origin) == nil {
				e.zones = append(e.zones, b.dropNotes(notesOrigin(origin, true))...)
			}
			if b.base(origin) == nil {
				e.zones = append(e.zones, b.dropHistory(origin)...)
			}
		}
	}

	b.store(e)
}
