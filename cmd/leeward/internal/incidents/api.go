package incidents

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/effect"
	"leeward/internal/util"
	"leeward/steering/incident"
)

// IncidentList returns all incidents for the admin API.
func (r *Recorder) IncidentList() api.Incidents {
	list := listed(r.Log(), r.sentKeys(""))
	r.withEffects(list.Incidents)
	return list
}

// listed returns the incidents of a log, and the withdrawn ones for which a notification was sent.
func listed(log *incident.Log, sent []string) api.Incidents {
	list := api.Incidents{Incidents: []api.Incident{}, Events: events(log.Loose)}
	for i := range log.Incidents {
		list.Incidents = append(list.Incidents, shown(&log.Incidents[i]))
	}

	announced := map[*incident.Incident]bool{}
	for _, key := range sent {
		if fields := strings.Fields(key); len(log.Withdrawn) > 0 && len(fields) > 1 { // target, ID, state
			announced[log.Find(fields[1])] = true
		}
	}
	for i := range log.Withdrawn {
		if announced[&log.Withdrawn[i]] {
			list.Incidents = append(list.Incidents, shown(&log.Withdrawn[i]))
		}
	}
	slices.SortStableFunc(list.Incidents, func(a, b api.Incident) int { return b.Start.Compare(a.Start) })
	return list
}

// newest is how many incidents Newest returns, unless more are open.
const newest = 20

// Newest returns the open incidents with their events, and the newest ended incidents without events.
func (r *Recorder) Newest() api.Incidents {
	list := api.Incidents{Incidents: []api.Incident{}, Events: []api.IncidentEvent{}}
	for _, i := range r.Log().Incidents {
		if len(list.Incidents) >= newest && !i.Open {
			continue
		}
		if !i.Open {
			i.Events = nil
		}
		list.Incidents = append(list.Incidents, shown(&i))
	}
	r.withEffects(list.Incidents)
	return list
}

// FindIncident returns the incident that has the given ID, or nil if there is none.
func (r *Recorder) FindIncident(id string) *api.Incident {
	found := r.Log().Find(id)
	if found == nil {
		return nil
	}
	return &r.withEffects([]api.Incident{shown(found)})[0]
}

// Open returns a summary of the open incidents. If effects is nil, it omits their effect.
func (r *Recorder) Open(effects *effect.Report) []api.OpenIncident {
	list := []api.OpenIncident{}
	for _, found := range r.Log().Open() {
		i := shown(&found)
		open := api.OpenIncident{ID: i.ID, Title: i.Title, Cause: i.Cause, Start: i.Start, Worst: i.Worst}
		if effects != nil {
			open.Effect = effectOf(i, effects)
		}
		list = append(list, open)
	}
	return list
}

// LastAgreement returns how long all members took to agree on the last outage, or nil.
func (r *Recorder) LastAgreement() *api.Agreement {
	a := r.agreement.last.Load()
	if a == nil {
		return nil
	}
	return &api.Agreement{On: a.On, FirstFailure: a.First.UTC().Truncate(time.Millisecond),
		JudgedAfter: a.Judged.Round(time.Millisecond).String(), AgreedAfter: a.Agreed.Round(time.Millisecond).String()}
}

// Refused returns how many reports the cluster did not accept.
func (r *Recorder) Refused() uint64 { return r.refused.Load() }

func shown(i *incident.Incident) api.Incident {
	a := api.Incident{ID: i.ID, State: "ended", Cause: api.Cause(i.Cause), Title: i.Title, Start: i.Start, Failures: i.Failed, FirstFailure: timeOrNil(i.First),
		End: timeOrNil(i.End), Colos: util.NotNil(i.Colos), Upstreams: util.NotNil(i.Upstreams), Names: util.NotNil(i.Names), NamesTotal: i.Total, Partly: i.Part,
		Detected: sinceFailure(i.Detected), Agreed: sinceFailure(i.Agreed), Moved: sinceFailure(i.Moved), Updated: i.Updated, Events: events(i.Events)}
	if i.Open {
		a.State = "open"
	}
	if i.Known {
		a.ClientShare, a.Worst = &i.Share, worstName(i)
	}
	if i.Demand.Known {
		a.DemandShare = &i.Demand.Share
	}
	return a
}

// worstName returns the name with the largest share of moved clients. It returns nil if there are none, or if the share is not known.
func worstName(i *incident.Incident) *api.WorstName {
	if i.Worst == 0 && i.Demand.Worst == 0 || len(i.Names) == 0 {
		return nil
	}

	worst := &api.WorstName{Name: i.Names[0], ClientShare: i.Worst}
	if i.Demand.Known {
		worst.DemandShare = new(i.Demand.Worst)
	}
	return worst
}

func events(of []incident.Event) []api.IncidentEvent {
	list := []api.IncidentEvent{}
	for _, e := range of {
		list = append(list, api.IncidentEvent{At: e.At, Kind: string(e.Kind), On: e.On, From: e.From, To: e.To, Reason: e.Reason, By: e.By, Node: e.Node})
	}
	return list
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// sinceFailure returns the time since the first failure as text, or "" if this time is not known.
func sinceFailure(d time.Duration) string {
	if d <= 0 {
		return ""
	}
	return seconds(d)
}

func seconds(d time.Duration) string {
	return fmt.Sprintf("%.1fs", d.Round(100*time.Millisecond).Seconds())
}
