package hosts

import (
	"maps"
	"net/netip"
	"slices"

	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

const noAddress = "the ALIAS leads to a host without an address, or to a loop"

// outsideHost returns the host for the lookup of a name.
func (t *Table) outsideHost(name zones.Name) *dnsserver.Host {
	l := t.Lookup(name)
	for i := range l.Families { // the network may have changed since the lookup, or since it was saved
		if f := &l.Families[i]; f.Addrs != nil {
			if f.Addrs = util.Filter(f.Addrs, t.from.Network.Permits); f.Addrs == nil {
				f.Cause = NotPublic
			}
		}
	}

	h := &dnsserver.Host{Fault: l.fault(), Flaw: l.flaw()}
	h.Unanswered = h.Fault != "" && (l.Pending() || l.Main().Cause == NoResolver && !l.Main().answered)
	h.A, _ = zones.NewAddresses(name, l.Families[ipv4].TTL, l.Families[ipv4].Addrs)
	_, h.AAAA = zones.NewAddresses(name, l.Families[ipv6].TTL, l.Families[ipv6].Addrs)
	return h
}

// publish adds the hosts that depend on the zones to those of outside names, and makes them the current ones.
func (t *Table) publish(byName map[zones.Name]*dnsserver.Host) {
	faults := map[zones.Name]string{}
	for name, trail := range t.plan.Load().trails {
		h, fault := t.hostOfTrail(name, trail, byName)
		if before := t.current.Named([]byte(name)); before != nil && sameHost(before, h) {
			h = before
		}
		if byName[name] = h; fault != "" {
			faults[name] = fault
		}
	}

	t.faults.Store(&faults)
	switch {
	case len(byName) == 0:
		t.current = nil
	case t.current == nil || !maps.Equal(byName, t.current.ByName):
		t.current = &dnsserver.Hosts{ByName: byName}
	}
}

// hostOfTrail returns a host with all addresses on its trail, and its fault, if any.
func (t *Table) hostOfTrail(
	name zones.Name, trail zones.Trail, byName map[zones.Name]*dnsserver.Host,
) (h *dnsserver.Host, fault string) {
	h = &dnsserver.Host{Next: t.next[name], Through: trail.Through}
	if trail.Steered && h.Next == "" {
		h.Next = name
	}

	var addrs []netip.Addr
	for _, end := range trail.Ends {
		for _, addr := range end.Set.Addrs() {
			if addrs = append(addrs, addr); !t.from.Network.Permits(addr) && !t.from.Vouches(name, end, addr) {
				h.Unchecked, fault = append(h.Unchecked,
					addr), "is not checked at "+addr.String()+", which is not public"
			}
		}
	}

	ttl, flaw := trail.TTL, steering.Unresolved|steering.NoAddress|steering.NotAsked // those that all its ends have
	for _, outside := range trail.Outside {
		if end := byName[outside]; end != nil && t.next[outside] == "" {
			addrs, flaw = slices.Concat(addrs, end.A.Addrs(), end.AAAA.Addrs()), flaw&end.Flaw
			h.Unanswered = h.Unanswered || end.Unanswered
			for _, set := range []*zones.RRset{end.A, end.AAAA} {
				if set != nil {
					ttl = min(ttl, set.TTL)
				}
			}
		}
	}

	switch l := t.Lookup(name); {
	case trail.Loops:
		addrs, h.Flaw, fault = nil, steering.Unresolved|steering.NoAddress, "leads back to itself, or through too many names"
	case l.Main().Cause == Failed && l.Unresolved():
		h.Flaw = steering.Unresolved
	case trail.Ends == nil && flaw&steering.Unresolved != 0 && trail.Outside == nil:
		h.Flaw, fault = steering.Unresolved|steering.NoAddress, "has no address in the zones of this server"
	case trail.Ends == nil:
		h.Flaw = flaw
	}
	if h.Flaw&steering.NoAddress != 0 {
		h.Fault = noAddress
	}

	slices.SortFunc(addrs, netip.Addr.Compare)
	h.A, h.AAAA = zones.NewAddresses(name, ttl, slices.Compact(addrs))
	return h, fault
}

func sameHost(a, b *dnsserver.Host) bool {
	same := func(x, y *zones.RRset) bool {
		return slices.Equal(x.Addrs(), y.Addrs()) && (x == nil || x.TTL == y.TTL)
	}
	return same(a.A, b.A) && same(a.AAAA, b.AAAA) && a.Next == b.Next && a.Flaw == b.Flaw &&
		a.Unanswered == b.Unanswered && slices.Equal(a.Through, b.Through) &&
		slices.Equal(a.Unchecked, b.Unchecked)
}
