// Package effect decides what the clients of each name feel, and says it in one line. It does no I/O.
package effect

import (
	"iter"
	"slices"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Facts is the input of Of.
type Facts struct {
	View   *dnsserver.View               // in service, or with supposed verdicts; may be nil
	Groups iter.Seq[dnsserver.NameGroup] // from Server.NameGroups(View)
	Drains []steering.Override           // only for the end and the reason of maintenance; nil: the text omits them
	Now    time.Time
}

// Report has the level of each name. It is immutable.
type Report struct {
	facts  Facts
	groups []group
}

// group is a group of names with its level.
type group struct {
	dnsserver.NameGroup
	level string
}

// Of decides the level of each name.
func Of(f Facts) *Report {
	r := &Report{facts: f}
	for g := range f.Groups {
		level := api.EffectOK
		switch g.Health {
		case dnsserver.HealthEmpty, dnsserver.HealthFailingOpen:
			level = api.EffectDown
		case dnsserver.HealthFallback, dnsserver.HealthReduced, dnsserver.HealthLossy, dnsserver.HealthDrained:
			level = api.EffectMoved
		}
		r.groups = append(r.groups, group{g, level})
	}
	return r
}

// All returns the effect on all names.
func (r *Report) All() api.Effect { return r.sum(r.groups) }

// Name returns the effect on one name.
func (r *Report) Name(name zones.Name) api.Effect {
	for _, g := range r.groups {
		if slices.Contains(g.Names, name) {
			g.Names = []zones.Name{name}
			return r.sum([]group{g})
		}
	}
	return r.sum(nil)
}

// Among returns the effect on the names that have an RRset for which concerns is true, or nil if there are none.
func (r *Report) Among(concerns func(*steering.Reach) bool) *api.Effect {
	var list []group
	for _, g := range r.groups {
		if g.A != nil && concerns(g.A) || g.AAAA != nil && concerns(g.AAAA) {
			list = append(list, g)
		}
	}

	if list == nil {
		return nil
	}
	sum := r.sum(list)
	return &sum
}

// Levels returns each name with its level.
func (r *Report) Levels() iter.Seq2[zones.Name, string] {
	return func(yield func(zones.Name, string) bool) {
		for _, g := range r.groups {
			for _, name := range g.Names {
				if !yield(name, g.level) {
					return
				}
			}
		}
	}
}

func (r *Report) sum(list []group) api.Effect {
	e := api.Effect{Level: api.EffectOK, Text: "All names are up"}
	for _, g := range list {
		if api.EffectRank(g.level) > api.EffectRank(e.Level) {
			e = api.Effect{Level: g.level, Text: g.Names[0].Bare() + " is up, on other servers"}
			if g.level == api.EffectDown {
				e.Text = "DOWN: " + g.Names[0].Bare() + " has no working server"
			}
		}
		if g.level == e.Level {
			e.Names += len(g.Names)
		}
	}
	return e
}
