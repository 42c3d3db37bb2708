package control

import (
	"fmt"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/internal/util"
)

// beaconProblems reports cuts, with one line for all networks that have the same uplink and fate. b must have all cuts.
func beaconProblems(f *api.Findings, b *api.Beacon) {
	if b == nil {
		return
	}

	type fate struct {
		uplink, state string
		stranded      bool
	}
	var order []fate
	groups := map[fate][]*api.Cut{}
	for i := range b.Cuts {
		c := &b.Cuts[i]
		key := fate{c.Uplink, c.State, c.To == ""}
		if groups[key] == nil {
			order = append(order, key)
		}
		groups[key] = append(groups[key], c)
	}
	for _, key := range order {
		cutProblem(f, b, groups[key][0], len(groups[key])-1)
	}

	if len(b.Broken) > 0 {
		f.Warn("the ping URL of %s fails for most clients everywhere, although probes succeed", firstOf(b.Broken)).
			Do("check the name, certificate and server of the ping URL (uplinks[].beacon) of %s", firstOf(b.Broken))
	}
	if len(b.Overtakes) > 0 {
		moved := util.Count(b.Overtakes, func(o api.Overtake) bool { return o.State == api.DetourMoved })
		f.Note("some clients reach another colo faster than their nearest: %s, %d in use (beacon.mode is %s); "+
			"see leeward beacon status", util.Plural(len(b.Overtakes), "overtake"), moved, b.Mode)
	}
}

// uncountedClients reports colos with a capacity that get the clients of a cut. Demand is counted without detours.
func uncountedClients(f *api.Findings, st api.Status) {
	for _, colo := range st.Colos {
		arrives := func(c api.Cut) bool { return c.State == api.DetourMoved && c.ToColo == colo.Name }
		if st.Beacon != nil && colo.Demand != nil && colo.Demand.Capacity > 0 && util.Count(st.Beacon.Cuts, arrives) > 0 {
			f.Warn("%s gets the clients of a cut, and its capacity does not count them", colo.Name).
				Do("watch the load of %s; to move fewer clients, lower beacon.max_share", colo.Name)
		}
	}
}

// quietAfter is how long after a start the first reports must have come.
const quietAfter = 5 * time.Minute

// quietBeacon reports a beacon that hears nothing. That is only a note, because a small site has quiet hours.
func quietBeacon(f *api.Findings, st api.Status, cfg *config.Beacon) {
	if st.Beacon != nil && cfg != nil && cfg.URL != "" && st.Beacon.Subnets == 0 && st.Time.Sub(st.Started) > quietAfter {
		f.Note("no client has reported to %s recently, so cuts go unnoticed; test it: leeward beacon setup", cfg.URL)
	}
}

// cutProblem reports a cut, and counts the networks that share it. The first row that fits applies:
//
//	the clients             level
//	are returning           note
//	have no other uplink    users
//	are not moved           users
//	are moved               cause
func cutProblem(f *api.Findings, b *api.Beacon, c *api.Cut, others int) {
	who, whose := "clients in "+c.Clients.String(), ""
	if others > 0 {
		who, whose = who+" and "+util.Plural(others, "other network"), "in "+c.Clients.Network+", "
	}
	what := fmt.Sprintf("%s cannot reach %s since %s: %s%s", who, c.Uplink, util.Clock(c.Since, time.Now()), whose, c.Reason)
	report := "report the broken path to " + firstOf(c.Upstreams) + "; all cuts: leeward beacon status"

	switch {
	case c.State == api.DetourReturning:
		f.Note("the cut of %s from %s is ending", who, c.Uplink)
	case c.To == "":
		f.Users("%s; no other working uplink is left for them", what).Do("%s", report)
	case c.State == api.DetourReported:
		f.Users("%s; they are NOT moved, because beacon.mode is report", what).
			Do(`to move these clients, set beacon.mode to "on" on all nodes, and run: leeward reload --config-too`)
	case c.State == api.DetourOverLimit:
		f.Users("%s; they are NOT moved, because beacon.max_share allows only %.4g %% of all clients", what, 100*b.MaxShare).
			Do("if %s fails for many clients, drain it: leeward drain uplink:%s; or raise beacon.max_share", c.Uplink, c.Uplink)
	case others > 0:
		f.Cause("%s; they are moved", what).Do("%s", report)
	default:
		f.Cause("%s; they are moved, and use %s", what, c.To).Do("%s", report)
	}
}
