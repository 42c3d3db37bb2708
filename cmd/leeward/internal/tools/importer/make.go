package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leeward/steering"
	"leeward/zones"
)

// File is a file to write.
type File struct {
	Name string // relative path, with slashes
	Text string
}

// Names of the files.
const (
	ConfigFile = "leeward.yaml"
	netsFile   = "nets.txt"
	listFile   = "not-carried-over.txt"
	zonesDir   = "zones"
)

// Result is a converted site.
type Result struct {
	Files   []File
	Lost    []Note // what could not be converted, sorted by place
	Refused []Note // the part of Lost that is about records with errors
	To      []Note // what the operator still has to do

	skipped []error // errors of skipped zones
}

// Make returns the configuration, the zones, and the list of what it could not convert. It locates clients with the geo
// database world.
func (s *Site) Make(world World) (*Result, error) {
	s.skipDuplicates()
	s.fitChecks()
	n, checks := s.layout(), s.namedChecks()
	net, err := steering.NewNetwork(n.colos, steering.Check{})
	if err == nil {
		net, err = net.WithChecks(checks.byName())
	}
	if err != nil {
		return nil, fmt.Errorf("the colos from %s are not a valid network: %w", s.Peer, err)
	}
	m := conversion{n, net, checks, map[string]parsedPolicy{}}
	zoneFiles, refused := s.zoneFiles(m)

	var files []File
	if len(s.Zones) > 0 { // a configuration without zones is invalid
		nets := s.netsText(n, world)
		config, err := s.configText(n, checks, nets != "")
		if err != nil {
			return nil, err
		}
		if files = []File{{ConfigFile, config}}; nets != "" {
			files = append(files, File{netsFile, nets})
		}
	}

	r := &Result{Lost: append(s.Lost, refused...), Refused: refused, skipped: s.skipped}
	r.To = append(s.leftToDo(n), s.tasks...)
	slices.SortStableFunc(r.Lost, func(a, b Note) int {
		return cmp.Or(strings.Compare(a.At.File, b.At.File), cmp.Compare(a.At.Line, b.At.Line))
	})
	r.Files = append(append(files, zoneFiles...), File{listFile, r.List(s.Peer)})
	return r, nil
}

// skipDuplicates skips duplicate zones.
func (s *Site) skipDuplicates() {
	s.origins = map[zones.Name]bool{}
	s.Zones = slices.DeleteFunc(s.Zones, func(z *Zone) bool {
		origin := wireName(z.Origin)
		if s.origins[origin] {
			s.Skip(z.At.Errorf("zone %s is already in another file", z.Origin))
			return true
		}
		s.origins[origin] = true
		return false
	})
}

// leftToDo lists what the operator must add, because the peer does not know it.
func (s *Site) leftToDo(n *network) (to []Note) {
	add := func(needed bool, what, instead string) {
		if needed {
			to = append(to, Note{What: what, Instead: instead})
		}
	}
	located := map[string]bool{}
	for _, c := range s.Colos {
		located[c.Name] = c.Location != nil || len(s.Maps) > 0
	}
	isGuessed := func(g Group) bool { return !located[g.Colo] }

	var byASN, byState, nearest, checked bool
	for w := range s.eachPolicy() {
		byASN, checked = byASN || len(w.ASNs) > 0, checked || w.Check != nil
		byState = byState || slices.ContainsFunc(w.Countries, func(r Rule) bool { return strings.Contains(r.Of, "-") })
		nearest = nearest ||
			w.Kind == steering.PolicyNearest && !w.hasAside() && slices.ContainsFunc(w.Groups, isGuessed)
	}

	add(len(n.colos) > 0, "upstreams", "if colos share a provider, give them the same name in upstreams in "+ConfigFile+
		". Otherwise they are not recognized as failing together")
	add(byASN, "autonomous systems", "set steering.geo.asn to a database of them: until then, asn= has no effect")
	add(byState && s.Database == "", "states", "set steering.geo.database to a city database: until then, clients "+
		"in a state get the same as the rest of their country")
	add(nearest && s.Database == "", "locations of addresses", "the built-in map has one location for each country: "+
		"set steering.geo.database to a city database, or locate the addresses in a nets file")
	add(s.resolves(), "outside names", "each node resolves the targets of ALIAS and hosts=: set steering.resolvers "+
		"unless those in /etc/resolv.conf will do. Private addresses, as of internal load balancers, need steering.allow_targets")
	add(checked, "checks", "let the probes of all nodes through your firewalls. Where a check has no interval, fall "+
		"or rise, Leeward's defaults apply. After a failure it probes faster, so it moves clients sooner than "+s.Peer)
	return to
}

// conversion contains the data for the conversion of all zones.
type conversion struct {
	*network
	net    *steering.Network
	checks namedChecks
	read   map[string]parsedPolicy // parsed policies by their text, because many names have the same policy
}

// parsedPolicy is a parsed policy.
type parsedPolicy struct {
	policy *steering.Policy
	err    error
}

func (m conversion) parse(text string) (*steering.Policy, error) {
	p, done := m.read[text]
	if !done {
		p.policy, p.err = steering.ParsePolicy(text, m.net)
		m.read[text] = p
	}
	return p.policy, p.err
}

// List describes what could not be converted and what is left to do.
func (r *Result) List(peer string) string {
	var b strings.Builder
	if len(r.skipped) > 0 {
		b.WriteString("Skipped zones, because of errors:\n\n")
		for _, err := range r.skipped {
			fmt.Fprintf(&b, "%v\n", err)
		}
		b.WriteString("  do:    correct them, and import again\n\n")
	}
	switch {
	case len(r.Lost) > 0:
		fmt.Fprintf(&b, "Not converted from %s:\n", peer)
	case len(r.skipped) > 0:
		fmt.Fprintf(&b, "All other zones from %s were converted.\n", peer)
	default:
		fmt.Fprintf(&b, "Everything from %s was converted.\n", peer)
	}
	for _, n := range r.Lost {
		fmt.Fprintf(&b, "\n%s: %s\n", n.At, n.What)
		if n.Meant != "" {
			fmt.Fprintf(&b, "  meant: %s\n", n.Meant)
		}
		fmt.Fprintf(&b, "  do:    %s\n", n.Instead)
	}
	if len(r.To) > 0 {
		b.WriteString("\nLeft to do:\n")
	}
	for _, n := range r.To {
		fmt.Fprintf(&b, "\n%s\n  do:    %s\n", n.What, n.Instead)
	}
	return b.String()
}
