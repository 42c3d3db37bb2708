package hosts

import (
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"

	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Source is what a table of hosts is made from, besides the lookups.
type Source struct {
	Zones   *zones.Set
	Network *steering.Network

	// Vouches reports whether an address of a host in the zones may be probed, although it is not public.
	Vouches func(host zones.Name, in zones.Result, addr netip.Addr) bool
}

// Table keeps the hosts of the view up to date. Only the node's loop may call its methods, except for Problems and
// Outside.
type Table struct {
	*Resolver

	from    Source
	exits   map[zones.Name][]*zones.RRset // by origin
	next    map[zones.Name]zones.Name     // the name in the zones to which an outside name leads
	current *dnsserver.Hosts
	plan    atomic.Pointer[plan]
	faults  atomic.Pointer[map[zones.Name]string] // of hosts in the zones, for status
}

// plan is what the zones ask for. It is immutable.
type plan struct {
	outside map[zones.Name]bool
	over    int                           // number of outside names beyond MaxNames
	trails  map[zones.Name]zones.Trail    // of the hosts that are in the zones, or lead there
	leaving map[zones.Name][]*zones.RRset // by origin: the ALIAS records that lead outside
}

// NewTable returns an empty table.
func NewTable(r *Resolver) *Table {
	t := &Table{Resolver: r, exits: map[zones.Name][]*zones.RRset{}}
	t.plan.Store(&plan{})
	t.faults.Store(new(map[zones.Name]string))
	return t
}

// Hosts returns the hosts by name, or nil if the zones name none.
func (t *Table) Hosts() *dnsserver.Hosts { return t.current }

// Leaving returns the ALIAS records that lead outside or through hosts=, by origin. Any goroutine may call it, and must
// not change the result.
func (t *Table) Leaving() map[zones.Name][]*zones.RRset { return t.plan.Load().leaving }

// Outside returns the outside names of the zones.
func (t *Table) Outside() []zones.Name { return slices.Collect(maps.Keys(t.plan.Load().outside)) }

// OutsideIn returns the outside names of those zones of a set that another set lacks.
func OutsideIn(set, before *zones.Set) (names []zones.Name) {
	for z := range set.Each() {
		if !z.HasAliases() || before != nil && before.Zone(z.Origin()) == z {
			continue
		}
		for _, s := range z.Exits() {
			names = append(names, set.Follow(s.Owner.Lower(), func(zones.Name) zones.Name { return "" }).Outside...)
		}
	}
	return names
}

// Use changes to other zones, or another network.
func (t *Table) Use(from Source) {
	before := t.from
	if t.from = from; from.Zones == before.Zones && from.Network == before.Network {
		return
	}

	for _, origin := range from.Zones.Changed(before.Zones) {
		delete(t.exits, origin)
		if z := from.Zones.Zone(origin); z != nil && z.HasAliases() {
			t.exits[origin] = z.Exits()
		}
	}
	if from.Network != before.Network {
		t.current = nil // it may permit other addresses
	}
	t.rebuild(t.takeNews())
}

// Refresh takes up new lookups. It reports whether other ALIAS records may lead outside now.
func (t *Table) Refresh() (replanned bool) {
	news, p := t.takeNews(), t.plan.Load()
	maps.DeleteFunc(news, func(name zones.Name, _ bool) bool { return !p.outside[name] })
	if len(news) == 0 {
		return false
	}
	for name := range news {
		if t.nextOf(t.Lookup(name)) != t.next[name] {
			t.rebuild(news)
			return true
		}
	}

	byName := maps.Clone(t.current.ByName)
	for name := range news {
		byName[name] = t.outsideHost(name)
	}
	t.publish(byName)
	return false
}

// nextOf returns the first name in the zones through which a lookup has led, or "".
func (t *Table) nextOf(l Lookup) zones.Name {
	if at := slices.IndexFunc(l.Via, t.from.Zones.Serves); at >= 0 {
		return l.Via[at]
	}
	return ""
}

// rebuild makes a new plan and all its hosts. It keeps those of outside names without news.
func (t *Table) rebuild(news map[zones.Name]bool) {
	before, wasNext := t.current, t.next
	p := t.makePlan()
	t.plan.Store(p)
	t.want(p.outside)

	byName := make(map[zones.Name]*dnsserver.Host, len(p.outside))
	for name := range p.outside {
		if byName[name] = before.Named([]byte(name)); byName[name] == nil || news[name] || wasNext[name] != "" {
			byName[name] = t.outsideHost(name)
		}
	}
	t.publish(byName)
}

// makePlan follows all records that leave their zone.
func (t *Table) makePlan() *plan {
	p := &plan{
		outside: map[zones.Name]bool{},
		trails:  map[zones.Name]zones.Trail{},
		leaving: map[zones.Name][]*zones.RRset{},
	}
	set := t.from.Zones
	t.next = map[zones.Name]zones.Name{}
	back := func(name zones.Name) zones.Name {
		next := t.nextOf(t.Lookup(name))
		if next != "" {
			t.next[name] = next
		}
		return next
	}

	for origin, exits := range t.exits {
		for _, s := range exits {
			trail := set.Follow(s.Owner.Lower(), back)
			for _, name := range trail.Outside {
				p.outside[name] = true
			}
			if trail.Leaves && s.Type == zones.TypeALIAS {
				p.leaving[origin] = append(p.leaving[origin], s)
			}
			for _, host := range hostsOf(s) {
				if set.Serves(host) {
					p.trails[host] = set.Follow(host, back)
				}
			}
		}
	}
	for _, name := range slices.Collect(maps.Keys(t.next)) {
		p.trails[name] = set.Follow(name, back)
	}

	if p.over = len(p.outside) - MaxNames; p.over > 0 {
		p.dropNew(t.plan.Load())
	}
	return p
}

// dropNew removes the names beyond the limit. Those of an earlier plan stay, so that a new zone cannot displace them.
func (p *plan) dropNew(before *plan) {
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(p.outside))) {
		if len(p.outside) > MaxNames && !before.outside[name] {
			delete(p.outside, name)
		}
	}
}

// hostsOf returns the hosts and the fallback name of a policy that steers a CNAME or ALIAS.
func hostsOf(s *zones.RRset) (names []zones.Name) {
	if s.Targets() == nil {
		return nil
	}
	for _, service := range s.Reach().Services() {
		if service.Host != "" {
			names = append(names, zones.HostName(service.Host))
		}
	}
	if fallback := s.Reach().Policy().FallbackName; fallback != nil {
		names = append(names, zones.Name(fallback))
	}
	return names
}
