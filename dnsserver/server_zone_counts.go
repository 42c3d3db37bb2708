package dnsserver

import (
	"cmp"
	"slices"
	"sync/atomic"

	"leeward/internal/util"
	"leeward/zones"
)

// zoneCounters has a counter of queries for each zone of a view. Only the counts change. The next view gets a copy, in
// which each zone that stays has the same counter.
type zoneCounters struct {
	zones  *zones.Set
	cells  util.Table[zones.Name, zoneCell] // by origin
	pages  []*[zonesInPage]atomic.Uint64    // a counter never moves, because queries add to it at any time
	last   zoneCell                         // highest cell that was ever used
	unused []zoneCell                       // of removed zones
}

const zonesInPage = 512

// zoneCell names the counter of a zone. The zero value names none. Prepared answers cannot hold a pointer instead,
// because they lie outside Go's heap.
type zoneCell uint32

// noZoneCounters is for a view without zones.
var noZoneCounters = zoneCounters{zones: &zones.Set{}}

// of returns the counters for another set of zones, which may be nil. Its time depends on the number of changes.
func (c *zoneCounters) of(set *zones.Set) *zoneCounters {
	if set = cmp.Or(set, noZoneCounters.zones); set == c.zones {
		return c
	}

	next := *c
	changes := map[zones.Name]zoneCell{}
	var removed []zoneCell
	for _, origin := range set.Changed(c.zones) {
		switch cell := c.cells.Get(origin); {
		case cell == 0:
			changes[origin] = next.take()
		case set.Zone(origin) == nil:
			changes[origin], removed = 0, append(removed, cell)
		}
	}

	next.zones, next.cells = set, c.cells.With(changes)
	if len(removed) > 0 { // only a later view may take them, because queries still use the present one
		next.unused = slices.Concat(next.unused, removed)
	}
	return &next
}

// take returns a cell for a new zone, with a count of 0.
func (c *zoneCounters) take() (cell zoneCell) {
	if len(c.unused) > 0 {
		cell, c.unused = c.unused[0], c.unused[1:]
		c.counter(cell).Store(0)
		return cell
	}

	if c.last++; int(c.last/zonesInPage) == len(c.pages) {
		c.pages = append(slices.Clip(c.pages), new([zonesInPage]atomic.Uint64))
	}
	return c.last
}

func (c *zoneCounters) counter(cell zoneCell) *atomic.Uint64 {
	return &c.pages[cell/zonesInPage][cell%zonesInPage]
}

// cellOf returns the cell of a zone, which may be nil.
func (c *zoneCounters) cellOf(zone *zones.Zone) zoneCell {
	if zone == nil {
		return 0
	}
	return c.cells.Get(zone.Origin())
}

// add counts n queries for a zone, which may be nil.
func (c *zoneCounters) add(zone *zones.Zone, n uint64) {
	if cell := c.cellOf(zone); cell != 0 {
		c.counter(cell).Add(n)
	}
}

// askedZone returns the zone of the question after respond, even if it is not ready. It is nil for a refused query.
func (a *responder) askedZone() *zones.Zone {
	if a.zone != nil { // cmp.Or would be slower
		return a.zone
	}
	return a.unready
}

// countZone counts an answered query for the zone of its question.
func (b *batchState) countZone(c *zoneCounters, a *responder) {
	cell := a.zoneCell
	if cell == 0 {
		if zone := a.askedZone(); zone != b.zone {
			b.zone, b.zoneCell = zone, c.cellOf(zone)
		}
		cell = b.zoneCell
	}

	if cell != 0 {
		b.ofZone.add(c.counter(cell))
	}
}

// ZoneQueries returns the number of queries for names in the zone with this lower-case origin. The count begins when
// the zone enters the view, and continues with each new version. A query counts only for the zone of its question, even
// if a CNAME leads to another. Transfers, updates, NOTIFY and refused queries do not count.
func (s *Server) ZoneQueries(origin zones.Name) uint64 {
	c := s.currentEpoch().counters
	if cell := c.cells.Get(origin); cell != 0 {
		return c.counter(cell).Load()
	}
	return 0
}
