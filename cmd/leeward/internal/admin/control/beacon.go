package control

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/evidence"
	"leeward/steering/geo"
)

// Beacon returns all cuts and overtakes.
func (c *Control) Beacon() (api.Beacon, error) {
	if b := c.systems.describe(c.Server.View(), c.Settings.InForce().Config.Beacon); b != nil {
		return *b, nil
	}
	return api.Beacon{}, &api.Refusal{Reason: "this node has no beacon in its configuration, or beacon.mode is off"}
}

// systems caches an address of each autonomous system, by which the client map can place the system.
type systems struct {
	mu    sync.Mutex
	of    *geo.Map
	first map[uint32]netip.Addr
}

// addressIn returns an address in the largest prefix of a network, or the zero address.
func (s *systems) addressIn(m *geo.Map, n steering.ClientNetwork) netip.Addr {
	if n.ASN() == 0 {
		return n.Prefix().Addr()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of != m.Plain() {
		s.of, s.first = m.Plain(), m.Systems()
	}
	return s.first[n.ASN()]
}

// describe returns the evidence of a view with all cuts and overtakes, or nil without a beacon.
func (s *systems) describe(view *dnsserver.View, cfg *config.Beacon) *api.Beacon {
	if cfg == nil {
		return nil
	}
	b := &api.Beacon{
		Mode: cfg.Mode, MaxShare: cfg.MaxShare, Cuts: []api.Cut{}, Overtakes: []api.Overtake{}, Broken: []string{},
	}
	if view == nil || view.Evidence == nil {
		return b
	}

	n, v := view.Network, view.Evidence
	b.Subnets, b.Share, b.CutsTotal, b.OvertakesTotal = v.Subnets, v.Share, len(v.Cuts), len(v.Overtakes)
	b.Broken = append(b.Broken, util.Map(v.Broken, n.UplinkName)...)

	countries := sync.OnceValue(geo.Countries)
	for _, c := range v.Cuts {
		addr := s.addressIn(view.Map, c.Network)
		shown := api.Cut{
			Clients: clientNetwork(view.Map, c.Network, addr, countries), State: detourState(cfg, c.OverLimit, c.Ramp),
			Uplink: n.UplinkName(c.Uplink), Colo: n.ColoName(c.Uplink), Upstreams: n.UpstreamsOf(c.Uplink),
			Source: c.Source.String(), Lossy: c.Lossy, Failed: c.Failed, Tried: c.Tried, Reason: c.Reason(), Share: c.Share,
			Since: c.Since.UTC().Truncate(time.Second), Expires: c.Expires.UTC().Truncate(time.Second), Ramp: ramp(c.Ramp),
		}
		if to := alternative(view, c.Network, addr); to != steering.NoUplink {
			shown.To, shown.ToColo = n.UplinkName(to), n.ColoName(to)
		}
		b.Cuts = append(b.Cuts, shown)
	}
	slices.SortStableFunc(b.Cuts, func(a, b api.Cut) int { return cmp.Compare(b.Share, a.Share) })

	for _, o := range v.Overtakes {
		shown := api.Overtake{
			Clients: clientNetwork(view.Map, o.Network, s.addressIn(view.Map, o.Network), countries),
			Nearest: n.Colos()[o.Nearest].Name,
			State:   detourState(cfg, o.OverLimit, steering.Ramp{}),
			Since:   o.Since.UTC().Truncate(time.Second),
		}
		for _, l := range o.Order {
			shown.Order = append(shown.Order, api.RoundTrip{Colo: n.Colos()[l.Colo].Name, Ms: tenth(1000 * l.RTT.Seconds())})
		}
		b.Overtakes = append(b.Overtakes, shown)
	}
	return b
}

func detourState(cfg *config.Beacon, overLimit bool, r steering.Ramp) string {
	switch {
	case r.Active():
		return api.DetourReturning
	case cfg.Mode != api.BeaconOn:
		return api.DetourReported
	case overLimit:
		return api.DetourOverLimit
	}
	return api.DetourMoved
}

// clientNetwork describes a network by one of its addresses. Most maps have no locations of single clients. Then the
// country counts, or else the middle of the region.
func clientNetwork(
	m *geo.Map, n steering.ClientNetwork, addr netip.Addr, countries func() map[string]steering.Location,
) api.ClientNetwork {
	shown, site := api.ClientNetwork{Network: n.String()}, m.Site(addr)
	if n.ASN() != 0 {
		shown.Name = site.ASName
	}

	at, known := site.At.Location()
	if country, _ := m.Country(addr); !known {
		at, known = countries()[country.String()]
	}
	if !known && addr.IsValid() {
		region, _ := m.Lookup(addr)
		at, known = m.Place(region)
	}
	if known {
		shown.Location = &api.Location{Lat: tenth(at.Lat), Lon: tenth(at.Lon)}
	}
	return shown
}

// alternative returns the first usable uplink for a client from which its network is not cut off, or NoUplink.
func alternative(view *dnsserver.View, n steering.ClientNetwork, addr netip.Addr) steering.UplinkIndex {
	cuts := view.Evidence.CutsOf(n)
	region, _ := view.Map.Lookup(addr)
	for _, colo := range region.Order() {
		for i := range view.Verdicts.Uplinks {
			u := steering.UplinkIndex(i)
			isCut := func(c evidence.Cut) bool { return c.Uplink == u }
			if view.Network.ColoOf(u) == colo && view.Verdicts.Uplinks[u].Usable() && !slices.ContainsFunc(cuts, isCut) {
				return u
			}
		}
	}
	return steering.NoUplink
}
