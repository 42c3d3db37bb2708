package dnssec

import (
	"log/slog"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
)

// Draft is a configuration with its zones, before a node uses it.
type Draft struct {
	Rules  []Rule
	Source Source
	Saved  []Rollover // the states of keys on this host
	Now    time.Time
}

// Flaws signs the zones as a node would, and returns their flaws.
func (d Draft) Flaws() []Flaw {
	s := New(Options{Now: func() time.Time { return d.Now }, Logger: slog.New(slog.DiscardHandler)})
	for _, saved := range d.Saved {
		s.States.add(saved)
	}
	s.Configure(d.Rules)
	r := review{served: s.Sign(d.Source), named: s.named, transferred: d.Source.Transferred, now: d.Now, draft: true}

	for _, name := range s.abandoned(d.Source.Set) {
		r.add(Flaw{Kind: "pinned-unsigned", Zone: name, What: "the key of the zone is pinned, but zones.signing does not sign it",
			Why: "if the parent zone has a DS, resolvers reject all answers",
			Do:  "add it to zones.signing again; to stop signing: leeward dnssec unsign " + name.Bare()})
	}
	for name, zone := range s.served {
		if why := zone.Unready(); why != "" {
			r.add(Flaw{Kind: "unsignable", Zone: name, What: "the zone cannot be signed: " + why,
				Why: "queries for it get SERVFAIL", Do: "correct zones.signing or the zone file"})
		}
	}
	return r.flaws()
}

// knownFlaws has the flaws of the zones in service, so that not each request has to look at all zones.
type knownFlaws struct {
	mu     sync.Mutex
	served *Source
	at     time.Time
	list   []Flaw
	byZone map[zones.Name][]Flaw
}

// flaws returns the flaws of the zones in service, as a list and by zone. The caller must not change them.
func (m *Monitor) flaws() ([]Flaw, map[zones.Name][]Flaw) {
	s, known := m.Signer, &m.known
	known.mu.Lock()
	defer known.mu.Unlock()

	s.mu.Lock()
	served, named, now := s.inService.Load(), s.named, s.calendar.now
	s.mu.Unlock()

	if served != nil && (served != known.served || !now.Equal(known.at)) {
		r := review{served: served.Set, named: named, transferred: served.Transferred, now: now}
		known.served, known.at, known.list, known.byZone = served, now, r.flaws(), map[zones.Name][]Flaw{}
		for _, f := range known.list {
			known.byZone[f.Zone] = append(known.byZone[f.Zone], f)
		}
	}
	return known.list, known.byZone
}

// findingsOf returns flaws for the admin API.
func findingsOf(flaws []Flaw) []api.Finding {
	list := []api.Finding{}
	for _, f := range flaws {
		level := api.LevelWarning
		if f.BarsDS {
			level = api.LevelUsers
		}
		list = append(list, api.Finding{Level: level, Text: f.text(), Do: f.Do})
	}
	return list
}

// maxFlaws is the number of flaws of one kind that the status lists.
const maxFlaws = 3

// reportFlaws adds the flaws of the zones in service to the status.
func (m *Monitor) reportFlaws(to *api.Findings) {
	list, _ := m.flaws()
	count := 0
	for i, f := range list {
		if !f.reported {
			if count++; count <= maxFlaws {
				to.Warn("%s", f.text()).Do("%s", f.Do)
			}
		}
		if i+1 == len(list) || list[i+1].Kind != f.Kind {
			if count > maxFlaws {
				to.Warn("%d more problems of this kind (%s)", count-maxFlaws, f.Kind).Do("list them: leeward check")
			}
			count = 0
		}
	}
}
