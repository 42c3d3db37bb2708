package metrics

import (
	"cmp"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// put sends the values of the service.
func (s *State) put(put put) {
	put(configSuccess, oneIf(s.ConfigAccepted))
	put(configOutdated, oneIf(s.ConfigOutdated))
	put(configLastGood, oneIf(s.LastGood))
	for kind, rate := range s.Floods {
		put(floodNow, float64(rate), kind)
	}
	put(configTaken, float64(s.ConfigTime.UnixNano())/1e9)
	if !s.Judged.IsZero() {
		put(viewAge, time.Since(s.Judged).Seconds())
	}
	put(probeStretch, max(s.Stretch, 1))
	put(probeCrowded, float64(s.Crowded))
	put(probeRefused, float64(s.Unprobed))
	put(ownHealthy, oneIf(s.OwnHealthy))
	for _, level := range api.EffectLevels() {
		put(namesNow, float64(s.Levels[level]), level)
	}
	for addr, until := range s.Expiring {
		put(probeExpiring, time.Until(until).Seconds(), addr.String())
	}
	for state, n := range s.Outside {
		put(outsideNow, float64(n), state)
	}
	for cause, n := range s.Questions {
		put(resolverTotal, float64(n), cmp.Or(string(cause), "addresses"))
	}
	for _, c := range s.Reports {
		put(beaconReports, float64(c.N), c.Source, c.Result, c.Reason)
	}
	put(zoneLoad, s.ZoneLoad.Seconds())
	for _, z := range s.Zones {
		if z.Origin != "" {
			put(zoneSerial, float64(z.Serial), z.Origin)
			put(zoneSuccess, oneIf(z.Error == ""), z.Origin)
		}
		if z.Expires != nil {
			put(zoneExpires, time.Until(*z.Expires).Seconds(), z.Origin)
		}
	}
	put(zonesHeld, float64(util.Count(s.Zones, func(z api.Zone) bool { return z.Held })))
	for _, f := range s.MapFiles {
		put(geoSuccess, oneIf(f.Error == ""), f.Key)
	}
	s.dynamic(put)
	barred := util.Count(s.Challenges, func(c api.Challenge) bool { return c.Problem != "" })
	put(challengesNow, float64(len(s.Challenges)-barred), "answered")
	put(challengesNow, float64(barred), "barred")
	if s.Dnstap != nil {
		counts := s.Dnstap.Counts()
		put(dnstapMessages, float64(counts.Written))
		put(dnstapDropped, float64(counts.Dropped))
		put(dnstapOpen, oneIf(counts.Open))
	}
}

// dynamic sends the values of dynamic records, if there can be any.
func (s *State) dynamic(put put) {
	if s.Dynamic == nil {
		return
	}
	records, hidden := 0, 0
	for _, z := range s.Zones {
		records, hidden = records+z.Dynamic, hidden+z.Hidden
	}
	missing := util.Count(s.Dynamic.Voters, func(v api.Voter) bool { return v.Problem != "" })
	put(dynamicRecords, float64(records-hidden), "served")
	put(dynamicRecords, float64(hidden), "hidden")
	put(dynamicBatches, float64(s.Dynamic.Batches))
	put(dynamicMajority, oneIf(s.Dynamic.Majority))
	put(dynamicMissing, float64(missing))
}
