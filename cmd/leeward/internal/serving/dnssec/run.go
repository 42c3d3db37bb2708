package dnssec

import (
	"context"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
)

// Run renews signatures every day, and makes signatures before queries need them. It returns when the context ends.
func (s *Signer) Run(ctx context.Context) error {
	zones.LowerPriority()
	ahead := newProgress()
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			s.renew()
		case <-s.nextDate():
			s.renew()
		case <-s.newVersions:
			s.storeDates()
			s.prepareWaiting()
			s.signAhead(ctx, ahead)
		}
	}
}

// prepareWaiting signs the large zones that Sign did not wait for, and puts them into service.
func (s *Signer) prepareWaiting() {
	if from := s.waiting.Swap(nil); from != nil {
		s.Prepare(*from)
		s.mu.Lock()
		s.dropped = append(s.dropped, from.Set.Changed(nil)...) // even if they no longer wait
		s.mu.Unlock()
		s.Changed()
	}
}

// renew renews the signatures when a new day begins, or when a date of a key file passes.
func (s *Signer) renew() {
	today := dayOf(s.Now())
	s.mu.Lock()
	same := today == s.day || len(s.rules) == 0
	s.day = today
	if !same {
		s.changes++
		for zone, signed := range s.versions {
			slow := zone.Records() >= largeZone && zone.SetAt(zone.Origin(), dns.TypeZONEMD) != nil
			if signed.Signer() != nil && !slow {
				s.versions[zone] = signed.Renew(today)
			} else {
				delete(s.versions, zone) // Prepare or Sign makes it again
			}
		}
	}
	dated := s.advanceDates()
	s.mu.Unlock()
	if !same || dated {
		s.storeDates()
		s.Changed()
	}
}

// progress says which signatures have been made ahead.
type progress struct {
	seen    *zones.Set                 // the zones in service when signAhead last looked
	records int                        // of the signed ones
	ready   map[zones.Name]*zones.Zone // the last version of each zone that has all its signatures
	due     map[zones.Name]bool        // zones that have a later version
}

func newProgress() *progress {
	return &progress{ready: map[zones.Name]*zones.Zone{}, due: map[zones.Name]bool{}}
}

// signAhead makes the signatures of all versions in service, except those that they share with the ready ones. It stops
// early if a new version is waiting.
func (s *Signer) signAhead(ctx context.Context, p *progress) {
	served := s.inService.Load().Set
	for _, origin := range served.Changed(p.seen) {
		if p.due[origin] || p.ready[origin] != nil {
			p.records -= p.seen.Zone(origin).Records()
		}
		if zone := served.Zone(origin); zone != nil && zone.Signer() != nil {
			p.due[origin], p.records = true, p.records+zone.Records()
		} else {
			delete(p.due, origin)
			delete(p.ready, origin)
		}
	}
	p.seen = served

	const perRecord = 4 // signatures of the record, of its NSEC, and of parts of a steered RRset
	s.cache.Grow(perRecord * p.records)
	more := func() bool { return ctx.Err() == nil && s.waiting.Load() == nil }
	for origin := range p.due {
		zone := served.Zone(origin)
		if zone.SignAheadSince(p.ready[origin], more); !more() {
			return
		}
		p.ready[origin] = zone
		delete(p.due, origin)
	}
}
