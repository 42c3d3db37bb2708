package statuspage

import (
	"slices"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/steering/incident"
)

// titleOfOutage returns the title for an ended incident of a server that failed while another was down, or "". The log
// keeps no levels, so only the targets of a service can tell that no server was left.
func (o *Options) titleOfOutage(i *incident.Incident, shown []*incident.Incident) string {
	if i.Cause.Kind != "address" && i.Cause.Kind != "host" {
		return ""
	}

	title := ""
	for _, e := range util.Filter(i.Events, isFailure) {
		failed := failedAt(e.At, shown)
		lost := util.Filter(o.Services, func(s Service) bool { return s.hitBy(e) && s.lostAll(failed, e.At) })
		switch {
		case len(failed) < 2:
		case len(lost) > 0:
			return "All servers of " + listed(util.Map(lost, Service.title)) + " were down"
		default:
			title = "More than one of our servers was down"
		}
	}
	return title
}

func isVerdictOnServer(e incident.Event) bool {
	return e.Kind == incident.Verdict && incident.OnAddresses(e.On)
}

func isFailure(e incident.Event) bool { return isVerdictOnServer(e) && e.To == "down" }

// failedAt returns the addresses and hosts that were down at a time.
func failedAt(at time.Time, shown []*incident.Incident) map[string]bool {
	failed := map[string]bool{}
	for _, i := range shown {
		if !i.Open && i.End.Before(at) {
			continue
		}

		last := map[string]incident.Event{}
		for _, e := range i.Events { // oldest first
			if isVerdictOnServer(e) && !e.At.After(at) {
				last[e.On] = e
			}
		}
		for on, e := range last {
			if isFailure(e) {
				failed[on] = true
			}
		}
	}
	return failed
}

// lostAll reports whether all targets of a service are among the failed ones. It may have had other targets at that
// time, so its history must have an outage on that day.
func (s Service) lostAll(failed map[string]bool, at time.Time) bool {
	days, day := s.History.History.Buckets, int(at.Sub(s.Start)/(24*time.Hour))
	if at.Before(s.Start) || day >= len(days) {
		return false
	}

	works := func(t api.TargetHistory) bool { return !failed[t.Target] }
	return days[day].Down > 0 && !slices.ContainsFunc(s.History.Targets, works)
}
