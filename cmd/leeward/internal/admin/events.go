package admin

import (
	"crypto/sha256"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
)

// newScene returns the scene of a status.
func newScene(s api.Status) api.Scene {
	all := len(s.Zones)
	zones, bad := worstZones(s.Zones, api.ListedFirst)
	s.Zones = zones
	return api.Scene{At: s.Time, Zones: all, BadZones: bad, Status: s}
}

// fingerprint hashes a status without ages and other values that change all the time. Readers get a new status only when the
// fingerprint changes.
func fingerprint(s api.Status) []byte {
	s.Time = time.Time{}
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		m := &s.Members[i]
		m.HeartbeatAge, m.SheetAge, m.ClockSkew = "", "", ""
		if m.Differs != "0.0s" {
			m.Differs = "differs"
		}
	}
	s.Colos = slices.Clone(s.Colos)
	for i := range s.Colos {
		c := &s.Colos[i]
		c.Demand, c.Uplinks = nil, slices.Clone(c.Uplinks)
		for j := range c.Uplinks {
			u := &c.Uplinks[j]
			u.Seen, u.Ramp, u.Votes = nil, roundRamp(u.Ramp), votesWithoutAges(u.Votes)
		}
	}
	s.Services = slices.Clone(s.Services)
	for i := range s.Services {
		s.Services[i].Ramp, s.Services[i].Votes = roundRamp(s.Services[i].Ramp), votesWithoutAges(s.Services[i].Votes)
	}
	if s.Dynamic != nil {
		s.Dynamic = &api.Dynamic{Majority: s.Dynamic.Majority, Leader: s.Dynamic.Leader, Problem: s.Dynamic.Problem}
	}
	s.Beacon = beaconWithoutFigures(s.Beacon)
	s.Problems, s.Findings = slices.Clone(s.Problems), slices.Clone(s.Findings)
	for i := range s.Problems {
		s.Problems[i] = withoutDigits(s.Problems[i])
	}
	for i := range s.Findings {
		s.Findings[i].Text = withoutDigits(s.Findings[i].Text)
	}

	// A status can always be encoded. Its zones may take megabytes, so they go one by one.
	hash := sha256.New()
	to := json.NewEncoder(hash)
	var z api.Zone
	for _, z = range s.Zones {
		z.Checked, z.Expires, z.Dynamic = nil, nil, 0
		_ = to.Encode(&z)
	}
	s.Zones = nil
	_ = to.Encode(s)
	return hash.Sum(nil)
}

// beaconWithoutFigures removes what changes with each report of a client.
func beaconWithoutFigures(b *api.Beacon) *api.Beacon {
	if b == nil {
		return nil
	}

	bare := &api.Beacon{Mode: b.Mode, CutsTotal: b.CutsTotal, OvertakesTotal: b.OvertakesTotal, Broken: b.Broken}
	for _, c := range b.Cuts {
		bare.Cuts = append(bare.Cuts,
			api.Cut{Clients: c.Clients, Uplink: c.Uplink, State: c.State, To: c.To, Ramp: roundRamp(c.Ramp)})
	}
	return bare
}

// withoutDigits removes the numbers from a sentence, because they may be durations that change all the time.
func withoutDigits(sentence string) string {
	return strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r == '.' {
			return -1
		}
		return r
	}, sentence)
}

// roundRamp returns a ramp with its progress in tenths, so that the status does not change all the time during a ramp.
func roundRamp(r *api.Ramp) *api.Ramp {
	if r == nil {
		return nil
	}
	return &api.Ramp{Start: r.Start, End: r.End, Back: r.Back / 10}
}

// votesWithoutAges removes the ages of votes. It also removes the details of successful votes, which change with each probe.
func votesWithoutAges(votes []api.Vote) []api.Vote {
	votes = slices.Clone(votes)
	for i := range votes {
		votes[i].Age = ""
		if votes[i].Up {
			votes[i].Detail = ""
		}
	}
	return votes
}

const (
	ratesEvery   = 2 * time.Second
	ratesHistory = 90 // maximum number of values in Rates.History
)

// meter computes rates from counters.
type meter struct {
	last  api.Counters
	at    time.Time
	rates api.Rates
}

// update computes the rates since the last update. A counter that has decreased was reset.
func (m *meter) update(c api.Counters, at time.Time) {
	passed := at.Sub(m.at).Seconds()
	if !m.at.IsZero() && passed > 0 {
		rate := func(now, before uint64) float64 {
			if now < before {
				before = 0
			}
			return math.Round(10*float64(now-before)/passed) / 10
		}
		r := api.Rates{Node: m.rates.Node, Every: ratesEvery.Seconds(), Queries: rate(c.Queries, m.last.Queries),
			Steered: rate(c.Steered, m.last.Steered), Dropped: rate(c.Dropped, m.last.Dropped), Rcodes: map[string]float64{}}
		for rcode, n := range c.Rcodes {
			if perSecond := rate(n, m.last.Rcodes[rcode]); perSecond > 0 {
				r.Rcodes[rcode] = perSecond
			}
		}
		history := append(m.rates.History, r.Queries)
		r.History = append([]float64{}, history[max(0, len(history)-ratesHistory):]...)
		m.rates = r
	}
	m.last, m.at = c, at
}
