package hosts

import (
	"maps"
	"slices"

	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Hidden reports whether a host leads through a private zone that a caller does not see. host may be nil.
func Hidden(view *dnsserver.View, host *dnsserver.Host, sees func(origin zones.Name) bool) bool {
	unseen := func(origin zones.Name) bool { return !view.Private.Public(origin) && !sees(origin) }
	return host != nil && slices.ContainsFunc(host.Through, unseen)
}

// Hide returns the view from which a caller gets reports. In it, hidden hosts have never had an address or a verdict.
// Otherwise a customer could guess a private name, list it in a policy, and learn whether it exists. view may be nil.
func Hide(view *dnsserver.View, sees func(origin zones.Name) bool) *dnsserver.View {
	if view == nil || view.Private == nil || view.Hosts == nil {
		return view
	}

	var hidden []string
	table := &dnsserver.Hosts{ByName: maps.Clone(view.Hosts.ByName), ByService: maps.Clone(view.Hosts.ByService)}
	for name, h := range table.ByName {
		if !Hidden(view, h, sees) {
			continue
		}

		h = &dnsserver.Host{Fault: noAddress, Flaw: steering.Unresolved | steering.NoAddress, Through: h.Through}
		table.ByName[name], hidden = h, append(hidden, name.Bare())
		for _, s := range view.Verdicts.ServicesAt(steering.PlaceOfHost(name.Bare())) {
			if table.ByService[s.ID] != nil {
				table.ByService[s.ID] = h
			}
		}
	}
	if hidden == nil {
		return view
	}

	shown := *view
	shown.Hosts, shown.Verdicts = table, view.Verdicts.SupposeUnresolved(hidden)
	return &shown
}
