package control

import (
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config/rules"
	"leeward/cmd/leeward/internal/effect"
	"leeward/dnsserver"
	"leeward/zones"
)

// Effects returns what the clients of each name feel now.
func (c *Control) Effects() *effect.Report {
	facts := c.effectFacts(c.Server.View())
	facts.Drains, facts.Now = c.Cluster.Overrides(), c.Cluster.Time()
	return effect.Of(facts)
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
		byName[rules.Name(health.Name).Lower()] = &shown.Names[i]
	}
	for name, level := range effects.Levels() {
		if level != api.EffectOK && byName[name.Lower()] != nil {
			byName[name.Lower()].Level = level
		}
	}
	return shown
}
