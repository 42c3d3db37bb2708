package control

import (
	"errors"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Limits of the cache: the number of flows, and how long they may be used after the view has changed. While the verdicts stay the same,
// flows change slowly.
const (
	flowsCached = 16
	flowsKept   = 2 * time.Second
)

// flowCache caches flows. With a large client map, they take some tenths of a second to compute.
type flowCache struct {
	mu     sync.Mutex
	view   *dnsserver.View
	before *steering.Verdicts
	at     time.Time
	flows  map[question]api.Flows
}

type question struct {
	name  zones.Name
	qtype uint16
}

// valid reports whether the cached flows can still be used.
func (f *flowCache) valid(view *dnsserver.View, before *steering.Verdicts, now time.Time) bool {
	if f.view == view && f.before == before {
		return true
	}
	return f.view != nil && view != nil && f.before == before && now.Sub(f.at) < flowsKept && f.view.Zones == view.Zones &&
		f.view.Network == view.Network && f.view.Map == view.Map && view.Verdicts != nil && f.view.Verdicts.Digest() == view.Verdicts.Digest()
}

// Flows returns where clients are sent now, and where they were sent earlier, for comparison. The first matching row determines the
// earlier time:
//
//	an incident is open     before the newest open incident
//	verdicts have changed   before their last change
//	otherwise               no comparison
func (c *Control) Flows(name zones.Name, qtype uint16) (api.Flows, error) {
	view := c.Server.View()
	var before *api.FlowsBefore
	var verdicts *steering.Verdicts
	if view != nil && view.Network != nil {
		if change, incident, ok := c.lastEvent(scopeOf(view)); ok {
			before, verdicts = &api.FlowsBefore{At: change.at.UTC(), Incident: incident}, change.before
		}
	}
	f := &c.flows
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); !f.valid(view, verdicts, now) || len(f.flows) >= flowsCached {
		f.view, f.before, f.at, f.flows = view, verdicts, now, map[question]api.Flows{}
	}
	q := question{name.Lower(), qtype}
	if cached, ok := f.flows[q]; ok {
		return cached, nil
	}
	found, err := c.Server.Flows(dnsserver.FlowsOf{View: view, Name: name, Type: qtype, Before: verdicts})
	if unsteered, ok := errors.AsType[*dnsserver.NotSteered](err); ok {
		return api.Flows{}, &api.Refusal{Reason: unsteered.Error()}
	}
	if err != nil {
		return api.Flows{}, err
	}
	flows := api.Flows{Before: before, Flows: found}
	f.flows[q] = flows
	return flows, nil
}

// lastEvent returns the change to compare with. If this change began an open incident, lastEvent also returns the ID of the incident.
func (c *Control) lastEvent(s scope) (before change, incident string, ok bool) {
	for _, i := range c.Incidents.Log().Incidents {
		if !i.Open || i.Cause.Kind == "clients" || i.Cause.Kind == "node" { // these change no verdict
			continue
		}
		began := i.Start
		if !i.First.IsZero() && i.First.Before(began) {
			began = i.First
		}
		if before, ok = c.history.firstAfter(s, began.Add(-incidents.ClocksApart)); ok { // the time may come from another node's clock
			return before, i.ID, true
		}
	}
	before, ok = c.history.startOfLastEvent(s)
	return before, "", ok
}
