// Package dnssec signs the zones of a node.
package dnssec

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// Options has what a Signer needs from its node.
type Options struct {
	Now     func() time.Time
	Changed func()  // called when new signatures must go into service
	States  *States // nil: they begin empty, and stay in memory
	Logger  *slog.Logger

	Dates     []KeyDate             // as SaveDates stored them
	SaveDates func([]KeyDate) error // called only for keys in files
}

// Signer signs the zones of a node.
type Signer struct {
	Options
	cache       *zones.SignatureCache
	newVersions chan struct{}          // signals new versions, whose signatures should be made before queries need them
	inService   atomic.Pointer[Source] // the last result of Sign
	waiting     atomic.Pointer[Source] // large zones whose new versions are still to be signed; nil: none

	mu            sync.Mutex
	rules         []Rule
	named         map[zones.Name]*Rule        // the first rule that names each zone
	general       *Rule                       // the first rule for all zones that have a file; nil: none
	day           uint32                      // today, in days since 1970
	versions      map[*zones.Zone]*zones.Zone // signed versions, by unsigned version
	served        map[zones.Name]*zones.Zone  // signed versions in service
	network       *steering.Network           // network of the versions in service
	keysFromFiles map[zones.Name]bool         // zones in service whose keys are in files
	pending       []zones.Name                // zones whose previous versions are still in service
	calendar      calendar

	last    Source              // of the last call of Sign
	result  *zones.Set          // of that call; nil: the next one must look at all zones
	settled int                 // changes at that call
	dropped []zones.Name        // zones whose keys have changed since, or that were prepared
	files   []*zones.Zone       // the last Source.Files
	inFiles map[zones.Name]bool // their origins

	learned  uint64              // number of the last change of the states that was read
	outdated map[zones.Name]bool // zones whose versions must still be dropped, because their keys may have changed
	changes  int                 // counts changes of rules, keys and days
}

// New returns a signer without rules.
func New(o Options) *Signer {
	s := &Signer{Options: o, cache: zones.NewSignatureCache(0), newVersions: make(chan struct{}, 1),
		versions: map[*zones.Zone]*zones.Zone{}, day: dayOf(o.Now()), outdated: map[zones.Name]bool{}}
	s.calendar = newCalendar(o.Dates)
	if s.States == nil {
		s.States = NewStates(StatesOptions{Now: o.Now, Logger: o.Logger})
	}
	s.learned, _ = s.States.Head()
	return s
}

func dayOf(now time.Time) uint32 { return uint32(now.Unix() / (24 * 60 * 60)) }

// Source has the zones of a node before they are signed.
type Source struct {
	Set     *zones.Set
	Files   []*zones.Zone // those zones in Set that have a file
	Network *steering.Network

	// Switch reports whether a zone says by itself if it should be signed, and what. If the answer changes, the zone must
	// be another value. nil: no zone does.
	Switch func(zones.Name) (on, has bool)

	Transferred func(zones.Name) bool // reports whether other servers may fetch a zone; nil: none
}

// largeZone is the number of records from which a zone counts as large. Signing a large zone takes so long that verdicts must not wait
// for it, unless only few names have changed.
const largeZone = 20_000

// isSlow reports whether verdicts must not wait for the next signed version of a zone.
//
//	zone                              result
//	not large                         false
//	large, with a ZONEMD              true: its digest covers all records
//	large, few names have changed     false
//	any other                         true
func isSlow(zone, before *zones.Zone, rule *Rule) bool {
	how := zones.Signing{NSEC3: rule.NSEC3, Before: before}
	return zone.Records() >= largeZone && (zone.SetAt(zone.Origin(), dns.TypeZONEMD) != nil || !how.Fast(zone))
}

// Sign returns the zones, signed according to the rules. It does not wait for a version that takes long to sign: the previous version
// stays in service until the new one is signed.
func (s *Signer) Sign(from Source) *zones.Set {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.last
	s.last = from
	set := s.signChanged(before, from)
	if set == nil {
		set = s.signAll(from)
	}
	if s.result, s.settled, s.dropped = set, s.changes, nil; len(s.rules) == 0 {
		s.result = nil
	}

	var waiting *Source
	if s.pending != nil {
		waiting = new(from)
		waiting.Set = zones.NewSet(util.Map(s.pending, from.Set.Zone)...)
	}
	s.waiting.Store(waiting)
	s.inService.Store(&Source{Set: set, Transferred: from.Transferred})
	util.Signal(s.newVersions)
	return set
}

// Pending returns the zones of which the last call of Sign has returned the previous version.
func (s *Signer) Pending() []zones.Name {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending
}

// signChanged does the work of Sign if only some zones have changed. Otherwise it returns nil. The caller has the lock.
func (s *Signer) signChanged(last, from Source) *zones.Set {
	if s.result == nil || s.changes != s.settled || from.Network != s.network || !sameList(from.Files, last.Files) {
		return nil
	}

	changes := map[zones.Name]*zones.Zone{}
	again := slices.Concat(s.pending, s.dropped)
	s.pending = nil
	for _, origin := range append(from.Set.Changed(last.Set), again...) {
		zone, before := from.Set.Zone(origin), s.served[origin]
		rule := s.ruleFor(from, zone)
		if rule != nil && s.versions[zone] == nil && before != nil && isSlow(zone, before, rule) {
			if before = s.keepPrepared(s.versions, zone, rule); before == nil {
				s.pending = util.AppendNew(s.pending, origin)
				continue
			}
			again = append(again, origin)
		}

		if old := last.Set.Zone(origin); old != zone {
			delete(s.versions, old)
		}
		if changes[origin] = zone; rule == nil {
			delete(s.served, origin)
			delete(s.keysFromFiles, origin)
			continue
		}
		if s.versions[zone] == nil {
			s.versions[zone] = s.signFunc(zone, rule, before)()
		}
		changes[origin], s.served[origin], s.keysFromFiles[origin] = s.versions[zone], s.versions[zone], len(rule.Keys) > 0
	}

	if len(again) > 0 { // Prepare may have made versions that never went into service
		maps.DeleteFunc(s.versions, func(zone, _ *zones.Zone) bool {
			_, changed := changes[zone.Origin()]
			return changed && from.Set.Zone(zone.Origin()) != zone
		})
	}
	return s.result.Replace(changes)
}

func sameList(a, b []*zones.Zone) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// signAll does the work of Sign. The caller has the lock.
func (s *Signer) signAll(from Source) *zones.Set {
	s.pending = nil
	if len(s.rules) == 0 {
		s.versions, s.served, s.keysFromFiles = map[*zones.Zone]*zones.Zone{}, nil, nil
		return from.Set
	}
	if from.Network != s.network {
		s.network, s.served = from.Network, nil // the old versions do not fit verdicts on another network
	}
	versions := make(map[*zones.Zone]*zones.Zone, len(s.served))
	served, inFiles := make(map[zones.Name]*zones.Zone, len(s.served)), make(map[zones.Name]bool, len(s.served))
	for zone, rule := range s.zonesToSign(from) {
		next, before := s.versions[zone], s.served[zone.Origin()]
		inFiles[zone.Origin()] = len(rule.Keys) > 0
		if next == nil && before != nil && isSlow(zone, before, rule) {
			served[zone.Origin()] = before
			if before = s.keepPrepared(versions, zone, rule); before == nil {
				s.pending = append(s.pending, zone.Origin())
				continue
			}
		}
		if next == nil {
			next = s.signFunc(zone, rule, before)()
		}
		versions[zone], served[zone.Origin()] = next, next
	}
	s.versions, s.served, s.keysFromFiles = versions, served, inFiles
	return from.Set.With(slices.Collect(maps.Values(served))...)
}

// keepPrepared returns a signed version that Prepare has made, and from which it is fast to sign a zone. If there is none, it returns nil,
// and keeps all prepared versions of the zone. Dynamic updates can change a zone again before its last version is prepared.
func (s *Signer) keepPrepared(versions map[*zones.Zone]*zones.Zone, zone *zones.Zone, rule *Rule) *zones.Zone {
	for unsigned, signed := range s.versions {
		if unsigned.Origin() != zone.Origin() {
			continue
		}
		if !isSlow(zone, signed, rule) {
			return signed
		}
		versions[unsigned] = signed
	}
	return nil
}

// Prepare signs the new versions of large zones. Call it before Sign, but outside the judging loop.
func (s *Signer) Prepare(from Source) {
	s.mu.Lock()
	makers, changes := map[*zones.Zone]func() *zones.Zone{}, s.changes
	for zone, rule := range s.zonesToSign(from) {
		if s.versions[zone] == nil && zone.Records() >= largeZone {
			previous := s.served[zone.Origin()]
			sign := s.signFunc(zone, rule, previous)
			makers[zone] = func() *zones.Zone {
				next := sign()
				next.MakeZONEMD(previous)
				return next
			}
		}
	}
	s.mu.Unlock()
	for zone, sign := range makers {
		next := sign()
		s.mu.Lock()
		if changes == s.changes { // otherwise this version is already outdated
			s.versions[zone] = next
		}
		s.mu.Unlock()
	}
}

// signFunc returns a function that signs a zone after a previous version, which may be nil. The caller must have the lock for signFunc,
// but not for the returned function.
func (s *Signer) signFunc(zone *zones.Zone, rule *Rule, before *zones.Zone) func() *zones.Zone {
	how := zones.Signing{NSEC3: rule.NSEC3, Day: s.day, Cache: s.cache, Before: before}
	switch {
	case len(rule.Keys) > 0:
		r := s.rolloverInFiles(zone.Origin())
		if r.Stage != Unsigned {
			how.Keys = rule.keysInFiles(zone, s.calendar.now)
		}
		how.Keys.Changes, how.Keys.Withdrawn = r.Steps, r.Stage == Leaving || r.Stage == Removed
		how.Keys.Dated = s.calendar.last[zone.Origin()]
		return func() *zones.Zone { return zone.Sign(how) }
	case len(rule.Secrets) == 0:
		return func() *zones.Zone { return zones.Unready(zone.Origin(), "the keys that sign it cannot be read") }
	}
	how.Keys.Dated = s.calendar.last[zone.Origin()] // the zone may have had keys in files earlier today
	rollover := s.rollover(zone.Origin(), rule)
	return func() *zones.Zone { return sign(zone, rule, rollover, how) }
}

func sign(zone *zones.Zone, rule *Rule, rollover Rollover, how zones.Signing) *zones.Zone {
	keys, err := rollover.keys(string(zone.Origin()), rule)
	if err != nil {
		return zones.Unready(zone.Origin(), err.Error())
	}
	keys.CDS, keys.Dated = rule.CDS, how.Keys.Dated
	how.Keys = keys
	return zone.Sign(how)
}
