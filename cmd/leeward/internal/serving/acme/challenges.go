// Package acme answers the ACME challenges that operators and dynamic updates set, on all nodes of the cluster.
package acme

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/serving/challenge"
	"leeward/zones"
)

// Options are the values and functions that Challenges get from their node.
type Options struct {
	By      func(user string) string // returns the author of an order on this node
	Cluster *cluster.Node
	Zones   func() *zones.Set // the zones in service, without challenges
	Ready   func() bool       // queries are being answered
	Apply   func()            // puts changes into service, and saves them
	Publish func()            // puts changes into service without saving them
	Done    <-chan struct{}   // closed when the node stops
	Logger  *slog.Logger
}

// Challenges adds challenges to the zones of a node. Nodes share their challenges as cluster notes.
type Challenges struct {
	Options
	changeMu sync.Mutex // locked while challenges are changed
	served   atomic.Pointer[servedZones]
}

// New returns the challenges of a node.
func New(o Options) *Challenges {
	c := &Challenges{Options: o}
	c.served.Store(&servedZones{})
	return c
}

// servedZones contains zones together with their challenges.
type servedZones struct {
	zones  *zones.Set
	notes  []cluster.Note
	list   []challenge.Challenge        // sorted by name and token
	places map[zones.Name]challengeZone // by the name of the challenge
	with   *zones.Set
}

// challengeZone is the zone of a challenge, with the reason if this node does not answer with the challenge.
type challengeZone struct {
	zone  zones.Name // "": this node has no zone for the name
	fault error      // reason why this node does not answer with the challenge, or nil
}

// AddTo returns the given zones, together with the challenges in force.
func (c *Challenges) AddTo(set *zones.Set) *zones.Set {
	notes := c.Cluster.Notes(cluster.TopicChallenge)
	if last := c.served.Load(); last.zones != set || !slices.EqualFunc(last.notes, notes, equalNotes) {
		c.served.Store(serve(set, notes))
	}
	return c.served.Load().with
}

// equalNotes reports whether two notes are equal. It does not compare their content, which is the same if key, version and issuer are
// the same.
func equalNotes(a, b cluster.Note) bool {
	return a.Key == b.Key && a.Version == b.Version && a.Issuer == b.Issuer
}

func serve(set *zones.Set, notes []cluster.Note) *servedZones {
	s := &servedZones{zones: set, notes: notes, list: read(notes), places: map[zones.Name]challengeZone{}, with: set}
	records := map[*zones.Zone][]zones.Record{}
	for _, one := range s.list {
		zone, at := placeOf(set, one.Name)
		if s.places[one.Name] = at; at.fault == nil {
			records[zone] = append(records[zone], one.Record())
		}
	}
	if len(records) == 0 {
		return s
	}
	var changed []*zones.Zone
	for zone, records := range records {
		changed = append(changed, zone.With(records))
	}
	s.with = set.With(changed...)
	return s
}

// read decodes the challenges in notes, and sorts them by name and token. It skips invalid notes, which Leeward did not write.
func read(notes []cluster.Note) (list []challenge.Challenge) {
	for _, n := range notes {
		if c, err := challenge.Read(n); err == nil {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b challenge.Challenge) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Token, b.Token))
	})
	return list
}

// inForce returns the challenges of all nodes, sorted by name and token.
func (c *Challenges) inForce() []challenge.Challenge {
	return read(c.Cluster.Notes(cluster.TopicChallenge))
}

// placeOf finds the zone of a challenge.
func placeOf(set *zones.Set, name zones.Name) (*zones.Zone, challengeZone) {
	zone := set.Find([]byte(name), dns.TypeTXT)
	if zone != nil {
		return zone, challengeZone{zone.Origin(), zone.Bars(name)}
	}
	var served []string
	for _, z := range set.All() {
		if !z.Hidden() {
			served = append(served, z.Origin().Bare())
		}
	}
	slices.Sort(served)
	if len(served) == 0 || len(served) > 5 {
		return nil, challengeZone{fault: fmt.Errorf("this node serves no zone for %s", name.Bare())}
	}
	return nil, challengeZone{fault: fmt.Errorf("this node serves no zone for %s, only %s", name.Bare(), strings.Join(served, ", "))}
}

// Challenges returns all challenges, and whether this node answers with each of them.
func (c *Challenges) Challenges() []api.Challenge {
	list, served := []api.Challenge{}, c.served.Load()
	for _, one := range served.list {
		list = append(list, shown(one, served.places[one.Name]))
	}
	return list
}

func shown(c challenge.Challenge, at challengeZone) api.Challenge {
	one := api.Challenge{Name: c.Name.String(), Token: c.Token, By: c.By, Issued: c.Issued, Until: c.Until}
	if at.zone != "" {
		one.Zone = at.zone.String()
	}
	if at.fault != nil {
		one.Problem = at.fault.Error()
	}
	return one
}
