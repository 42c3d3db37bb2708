package incidents

import (
	"slices"
	"strings"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/incidents/notification"
	"leeward/steering"
	"leeward/steering/incident"
	"leeward/zones"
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

// withoutCustomers limits the failures of addresses and hosts to their effect on the operator's names. It keeps an
// incident that hits only customers, because a name of the operator may join it, or may have been in it.
func (r *Recorder) withoutCustomers(list []api.Incident) []api.Incident {
	own := sync.OnceValue(func() *effect.Report { return r.opts.Effects().Own() })
	isOwn := func(rrset string) bool {
		text, _, _ := strings.Cut(rrset, " ")
		name, err := zones.ParseName(text)
		return err != nil || !own().OfCustomer(name)
	}
	onNetwork := func(e api.IncidentEvent) bool { return e.Kind == string(incident.Verdict) && !onServices(e.On) }
	hurts := func(e *api.Effect) bool {
		return e != nil && api.EffectRank(e.Level) >= api.EffectRank(api.EffectAtRisk)
	}

	for at, i := range list {
		if slices.Contains([]string{"address", "addresses", "host", "service", "upstream"}, i.Cause.Kind) &&
			!slices.ContainsFunc(i.Events, onNetwork) {
			theirs := len(i.Names) > 0 && !slices.ContainsFunc(i.Names, isOwn)
			switch {
			case i.End != nil && theirs: // a target that knows it, or has missed it, still gets the end
				i.Effect = new(notification.OnlyCustomers())
			case i.End == nil && (theirs || hurts(i.Effect)):
				if i.Effect = effectOf(i, own()); !hurts(i.Effect) {
					i.Effect = new(notification.OnlyCustomers())
				}
			}
		}
		list[at] = i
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
