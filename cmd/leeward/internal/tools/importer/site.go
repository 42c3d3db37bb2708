// Package importer converts the configuration of another name server, which is called the peer, into zones with _steer records and a
// configuration. It lists what it could not convert.
//
// The packages gdnsd, geodns, pdns and route53 read the configuration of a peer into a Site, which has the zones, and a
// Want for each name with a policy. Make turns the Site into files. It parses each policy and checks each zone as
// Leeward does, and lists what Leeward refuses.
package importer

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// Place is a line of a file of the peer.
type Place struct {
	File string
	Line int // from 1; 0 is the file as a whole
}

func (p Place) String() string {
	switch {
	case p.File == "":
		return "-"
	case p.Line == 0:
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Errorf returns an error at the place.
func (p Place) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", p, fmt.Errorf(format, args...))
}

// Note is something that could not be converted, or that is left to do.
type Note struct {
	At      Place
	What    string // in the terms of the peer: "weighted!front: multi = true"
	Meant   string // its effect on the peer; "" if What is clear
	Instead string // what to do in Leeward
}

// Site is the configuration of a peer. The zero value is empty.
type Site struct {
	Peer  string // name of the peer's program, as in the command: gdnsd
	Zones []*Zone
	Colos []Colo // colos that have names on the peer, in the order of the peer
	Maps  []Map

	Database string // path of the peer's geo database; "": none, or not available
	Lost     []Note

	tasks   []Note
	noted   map[Note]bool       // the notes in Lost
	skipped []error             // errors of skipped zones
	origins map[zones.Name]bool // origins of all zones, in lower case
}

// Skip records the error of a skipped zone. It ignores nil.
func (s *Site) Skip(err error) {
	if err != nil {
		s.skipped = append(s.skipped, err)
	}
}

// Skipped returns the errors of skipped zones, nil for none.
func (s *Site) Skipped() error { return errors.Join(s.skipped...) }

// HasPolicies reports whether a name is steered.
func (s *Site) HasPolicies() bool {
	return slices.ContainsFunc(s.Zones, func(z *Zone) bool { return len(z.wants) > 0 })
}

// Colo is a place with a name on the peer.
type Colo struct {
	Name     string
	Location *steering.Location // nil: unknown
	Place    string             // common name of several colos in one place; "": none
}

// Lose adds a note about something that could not be converted. It ignores duplicates.
func (s *Site) Lose(at Place, what, meant, instead string) {
	n := Note{at, what, meant, instead}
	if s.noted == nil {
		s.noted = map[Note]bool{}
	}
	if !s.noted[n] {
		s.noted[n], s.Lost = true, append(s.Lost, n)
	}
}

// Task adds something that is left to do. It ignores duplicates.
func (s *Site) Task(what, instead string) {
	if n := (Note{What: what, Instead: instead}); !slices.Contains(s.tasks, n) {
		s.tasks = append(s.tasks, n)
	}
}

// Colo adds a colo, or sets the location of a known one. ok is false if the colo already has another location.
func (s *Site) Colo(name string, at *steering.Location) (ok bool) {
	i := slices.IndexFunc(s.Colos, func(c Colo) bool { return c.Name == name })
	if i < 0 {
		s.Colos = append(s.Colos, Colo{Name: name, Location: at})
		return true
	}
	known := s.Colos[i].Location
	s.Colos[i].Location = cmp.Or(known, at)
	return known == nil || at == nil || *known == *at
}

// Group is a set of addresses that the peer returns together, or a host.
type Group struct {
	Colo   string // "": the peer has no place for it
	Addrs  []netip.Addr
	Host   string // full name that stands in place of addresses; "": none
	Weight int    // weight for PolicyWeighted; with other policies, that of a host within its colo
	Aside  bool   // only rules in Countries and ASNs use the group
	// Unprobed is true if the peer does not probe the group, although the policy has a check. So it always counts as up.
	Unprobed bool
}

// Rule sends the clients of a country or autonomous system to some groups first.
type Rule struct {
	Of     string // country ("DE"), state ("US-CA") or AS number
	Groups []int
}

// Want is the policy of a name, for A and AAAA.
type Want struct {
	Kind      steering.PolicyKind
	Groups    []Group // PolicyFailover uses the groups in this order
	TTL       steering.TTL
	Count     int    // addresses per answer; 0: all
	Check     *Check // nil: not probed
	Fallback  string // name to answer with if all groups are unhealthy; "": none
	Closed    bool   // no address is returned if all groups are unhealthy
	Flat      bool   // the peer answers with the addresses of a host, and not with a CNAME
	Countries []Rule
	ASNs      []Rule
	Shares    map[netip.Addr]int  // weights within a group, of which an answer then has one address
	Needs     map[netip.Addr]Need // for addresses that count only while enough others are healthy
	At        Place
	Was       string // the policy as written on the peer: "DYNA geoip!www"
}

// Need says that Healthy addresses of a pool must be healthy for any of them to count. The pool has one family.
type Need struct{ Healthy, Of int }

// addrs returns all addresses without duplicates.
func (w *Want) addrs() []netip.Addr {
	return util.Unique(util.Map(w.Groups, func(g Group) []netip.Addr { return g.Addrs })...)
}

// unprobed returns the addresses that the check must leave out.
func (w *Want) unprobed() []netip.Addr {
	return slices.DeleteFunc(w.addrs(), func(a netip.Addr) bool {
		return slices.ContainsFunc(w.Groups, func(g Group) bool { return !g.Unprobed && slices.Contains(g.Addrs, a) })
	})
}

// perFamily returns the number of IPv4 or of IPv6 addresses, whichever is greater.
func perFamily(addrs []netip.Addr) int {
	v4 := len(util.Filter(addrs, netip.Addr.Is4))
	return max(v4, len(addrs)-v4)
}

// isLarge reports whether the name has too many addresses to steer them singly.
func (w *Want) isLarge() bool { return perFamily(w.addrs()) > steering.MaxAddresses }

// hasAside reports whether some clients get other groups than the rest.
func (w *Want) hasAside() bool {
	return len(w.Countries)+len(w.ASNs) > 0 || slices.ContainsFunc(w.Groups, func(g Group) bool { return g.Aside })
}

// hasLastResort reports whether the name has a special answer if all groups are unhealthy.
func (w *Want) hasLastResort() bool { return w.Fallback != "" || w.Closed }

// needsNoPolicy reports whether the name needs no policy, because every answer has the same addresses, and the peer has no colos for
// them.
func (w *Want) needsNoPolicy() bool {
	if w.HasHosts() && !w.hasLastResort() {
		return len(entries(w.Groups...)) < 2
	}
	if len(w.Countries)+len(w.ASNs) > 0 || w.hasLastResort() ||
		slices.ContainsFunc(w.Groups, func(g Group) bool { return g.Colo != "" }) {
		return false
	}
	return w.Kind == steering.PolicyNone || len(w.addrs()) < 2 || w.Kind == steering.PolicyAll && w.Check == nil
}

// merge adds another policy of the same name. It returns an error unless the two are equal, and for different families.
func (w *Want) merge(other *Want) error {
	if w.HasHosts() || other.HasHosts() {
		return fmt.Errorf("a name with a CNAME can have no other records: %s", w.Was)
	}

	sameFamily := slices.ContainsFunc(w.addrs(),
		func(a netip.Addr) bool { return a.Is4() == other.Groups[0].Addrs[0].Is4() })
	shift := len(w.Groups)
	err := w.AddGroups(other.Check, other.Groups...)
	for _, rules := range []struct{ to, from *[]Rule }{{&w.Countries, &other.Countries}, {&w.ASNs, &other.ASNs}} {
		for _, r := range *rules.from {
			moved := Rule{Of: r.Of}
			for _, g := range r.Groups {
				moved.Groups = append(moved.Groups, g+shift)
			}
			*rules.to = append(*rules.to, moved)
		}
	}

	switch {
	case sameFamily:
		return fmt.Errorf("in Leeward a name has one policy, which chooses among all these addresses: %s", w.Was)
	case w.Kind != other.Kind || w.Count != other.Count || w.TTL != other.TTL || w.Closed != other.Closed ||
		w.Fallback != other.Fallback:
		return fmt.Errorf("in Leeward a name has one policy for A and AAAA: %s", w.Was)
	}
	return err
}
