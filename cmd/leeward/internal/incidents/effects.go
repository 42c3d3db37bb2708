package incidents

import (
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/effect"
	"leeward/steering"
	"leeward/steering/incident"
)

// withEffects sets the present effect of the open incidents in a list, and returns the list.
func (r *Recorder) withEffects(list []api.Incident) []api.Incident {
	var report *effect.Report
	for at, i := range list {
		if i.State != "open" || r.opts.Effects == nil {
			continue
		}
		if report == nil {
			report = r.opts.Effects()
		}
		list[at].Effect = effectOf(i, report)
	}
	return list
}

// namesNow returns the state of the names for an incident that has ended, or that is about a node. Another failure may
// affect them. It returns nil for other incidents, and if there are no names.
func (r *Recorder) namesNow(i api.Incident) *api.Effect {
	if r.opts.Effects == nil || i.End == nil && i.Cause.Kind != "node" {
		return nil
	}

	report := r.opts.Effects()
	if i.Cause.Kind != "node" && i.Cause.Kind != "addresses" { // the log does not list the addresses
		return effectOf(i, report)
	}
	if all := report.All(); all.Names > 0 {
		return &all
	}
	return nil
}

// effectOf returns the effect on the names that an incident concerns, or nil if there are none.
func effectOf(i api.Incident, report *effect.Report) *api.Effect {
	if i.Cause.Kind == "zone" {
		return report.Zone(i.Cause.Name)
	}

	var places []steering.Place
	many := false
	for _, e := range i.Events {
		base, _ := cutLevel(e.On)
		many = many || base == incident.ManyAddresses || strings.HasPrefix(base, "hoster:")
		place, err := steering.ParsePlace(string(placeOf(string(steering.StoredPlace(base)))))
		if err == nil && !slices.Contains(places, place) {
			places = append(places, place)
		}
	}

	// A name that was down long before has an incident of its own, and must not make a drain or a failover look like an
	// outage.
	var before time.Time
	if slices.Contains([]string{"operator", "colo", "uplink", "upstream"}, i.Cause.Kind) {
		before = i.Start.Add(-2 * waitLimit)
	}
	return report.At(places, many, before)
}
