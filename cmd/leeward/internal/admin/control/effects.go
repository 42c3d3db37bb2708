package control

import (
	"strings"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/effect"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// Effects returns what the clients of each name feel now.
func (c *Control) Effects() *effect.Report {
	facts := c.effectFacts(c.Server.View())
	facts.Drains, facts.Now = c.Cluster.Overrides(), c.Cluster.Time()
	facts.OfCustomer = c.ofCustomer
	return effect.Of(facts)
}

// ofCustomer reports whether a name is in a zone that a customer steers, or was before the zone was deleted.
func (c *Control) ofCustomer(name zones.Name) bool {
	z, own := c.Zones.Current(), update.Scope(util.Map(c.Settings.InForce().Config.Incidents.OwnZones, derive.Name))
	if zone := z.WithRecords.Find([]byte(name.Lower()), 0); zone != nil {
		name = zone.Origin()
	}
	file := z.File(name)
	return (file == nil || file.Steered() == 0) && (own == nil || !own.Has(name)) && z.OwnerOfName(name.String()) != ""
}

// noteCustomers asks for incidents.own_zones if it would have an effect. A mistyped entry would cost a page.
func (c *Control) noteCustomers(f *api.Findings) {
	i, served := c.Settings.InForce().Config.Incidents, c.Zones.Current().WithRecords
	for _, entry := range i.OwnZones {
		if !strings.HasPrefix(entry, "*") && served.Zone(derive.Name(entry)) == nil {
			f.Warn("incidents.own_zones has %s, but there is no such zone", entry).Do("correct or remove the entry")
		}
	}
	if i.OwnZones != nil || len(i.Webhooks) == 0 {
		return
	}

	for _, z := range served.All() {
		if z.Steered() > 0 && c.ofCustomer(z.Origin()) {
			f.Note("failed servers in zones of tokens, such as %s, page you: to leave out customers, "+
				`list your zones in incidents.own_zones (["*"]: all are yours)`, z.Origin().Bare())
			return
		}
	}
}

// effects is like Control.Effects, for the customer's zones. It does not tell why something is drained.
func (c *Customer) effects() *effect.Report {
	facts := c.control.effectFacts(c.view)
	facts.Sees = c.sees
	return effect.Of(facts)
}

func (c *Control) effectFacts(view *dnsserver.View) effect.Facts {
	if view == nil {
		return effect.Facts{}
	}
	return effect.Facts{View: view, Groups: c.Server.NameGroups(view), Aliases: c.aliasesIn(view).sets}
}

// withLevels adds the level of each name to a list.
func withLevels(list dnsserver.NameList, effects *effect.Report) api.NameList {
	shown := api.NameList{Total: list.Total, Unhealthy: list.Unhealthy, Reduced: list.Reduced, Unknown: list.Unknown,
		Matched: list.Matched, Names: make([]api.SteeredName, len(list.Names))}

	byName := map[zones.Name]*api.SteeredName{}
	for i, health := range list.Names {
		shown.Names[i] = api.SteeredName{NameHealth: health, Level: api.EffectOK}
		byName[derive.Name(health.Name).Lower()] = &shown.Names[i]
	}
	for name, level := range effects.Levels() {
		if level != api.EffectOK && byName[name.Lower()] != nil {
			byName[name.Lower()].Level = level
		}
	}
	return shown
}
