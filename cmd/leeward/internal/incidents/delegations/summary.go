package delegations

import (
	"cmp"
	"maps"
	"slices"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/incidents/risks"
	"leeward/internal/trouble"
	"leeward/internal/util"
	"leeward/zones"
)

// summary is what all results mean together. It is immutable.
type summary struct {
	faults []fault // with their whole texts

	byZone map[zones.Name]effect.Stray
	byName map[zones.Name]effect.Stray // a steered name with a site depends on that, and not on its own zone

	notLive   []string // the operator's steered zones and sites
	customers []string // their zones with faults
	untested  []string // the operator's steered zones and sites
	why       string   // the first of these is untested
}

// knowledge is the input of a summary.
type knowledge struct {
	*plan
	results    map[subject]*result // the last of each subject that was not untested
	untested   map[subject]string  // why the last test had no result
	live       map[subject]string  // those that have been live, and for a site its target
	isFromInit bool
	listed     []risks.Risk // the open ones
	accepts    func(id string) bool
}

func (k knowledge) wasLive(s subject) bool {
	_, was := k.live[s]
	return was
}

// resultOf returns the last result of a subject, or nil. The list of risks may know better: after a restart, or if
// another node has tested later. A result from that list has no faults, because the list has them already.
func (k knowledge) resultOf(s subject) *result {
	own := k.results[s]
	if !k.wasLive(s) || (own != nil && !own.live) || own.hasOutage() {
		return own
	}

	strays := map[trouble.Kind]effect.StrayKind{trouble.Delegation: effect.Lost, trouble.DS: effect.Lost}
	if s.isSite {
		strays = map[trouble.Kind]effect.StrayKind{trouble.SiteLost: effect.Lost, trouble.CNAME: effect.Bypassed}
	}
	for _, r := range k.listed {
		if stray := strays[r.Kind()]; stray != 0 && !r.Accepted && r.Subject() == bare(s.name) {
			return &result{stray: stray}
		}
	}
	return cmp.Or(own, &result{live: true, target: k.live[s]})
}

// zoneOf returns the served zone that has a name.
func (k knowledge) zoneOf(name string) subject {
	if z := k.zones.Find([]byte(wire(name)), dns.TypeA); name != "" && z != nil {
		return subject{name: z.Origin().Lower().String()}
	}
	return subject{}
}

func (k knowledge) summarize() *summary {
	s := &summary{byZone: map[zones.Name]effect.Stray{}, byName: map[zones.Name]effect.Stray{}}
	sitesIn, wasUsed := map[subject][]string{}, map[subject]bool{}
	for _, site := range k.urgent {
		if !site.isSite || !k.wasLive(site) {
			continue
		}
		zone := k.zoneOf(k.live[site])
		wasUsed[zone] = true
		if k.resultOf(site).live {
			sitesIn[zone] = append(sitesIn[zone], site.name)
		}
	}

	for _, each := range slices.Concat(k.urgent, k.others) { // zones come before their sites
		switch r := k.resultOf(each); {
		case r == nil:
		case each.isSite:
			s.addSite(k, each, r)
		case k.hasSites[each.name] && !wasUsed[each]: // the set-up is not complete
		default:
			s.addZone(k, each, r, sitesIn[each])
		}
	}

	for _, each := range k.urgent {
		matters := !each.isSite || k.wasLive(each)
		if why := k.untested[each]; why != "" && matters {
			s.untested = append(s.untested, each.name)
			s.why = cmp.Or(s.why, why)
		}
	}
	return s
}

// addZone adds the result of a zone. sites are those that lead into it.
func (s *summary) addZone(k knowledge, zone subject, r *result, sites []string) {
	switch {
	case k.customers[zone]:
		if k.wasLive(zone) && len(r.faults) > 0 {
			s.customers = append(s.customers, zone.name)
		}
	case k.wasLive(zone):
		failing := []string{zone.name}
		if k.hasSites[zone.name] {
			failing = sites
		}
		if stray := s.addFaults(k, r, failing); stray != 0 {
			s.byZone[wire(zone.name)] = effect.Stray{Kind: stray}
		}
	case k.isFromInit && k.zones.Zone(wire(zone.name)).Steered() > 0: // others may serve only inside a network
		s.byZone[wire(zone.name)] = effect.Stray{Kind: effect.NotLive}
		s.notLive = append(s.notLive, zone.name)
	}
}

func (s *summary) addSite(k knowledge, site subject, r *result) {
	stray := effect.Stray{Name: bare(site.name), Addrs: r.addrs}
	switch {
	case r.live:
		stray.Kind = s.byZone[wire(k.zoneOf(r.target).name)].Kind
	case k.wasLive(site) && s.byZone[wire(k.zoneOf(k.live[site]).name)].Kind != 0:
		stray.Kind = s.addFaults(k, afterZone(r, k.zoneOf(k.live[site]).name), []string{site.name})
	case k.wasLive(site):
		stray.Kind = s.addFaults(k, r, []string{site.name})
	default:
		stray.Kind = effect.NotLive
	}

	for _, steered := range k.steered[site.name] {
		if !standsFor(steered, site.name) && steered.String() != k.live[site] {
			continue
		}
		s.byName[steered] = stray
		if !r.live && !k.wasLive(site) {
			s.notLive = util.AppendNew(s.notLive, site.name)
		}
	}
}

// afterZone returns the result of a site with other advice. A CNAME into a zone that clients do not find would take the
// site down.
func afterZone(r *result, zone string) *result {
	changed := *r
	changed.faults = util.Map(r.faults, func(f fault) fault {
		if f.kind != trouble.Domain {
			f.do = "first repair the delegation of " + bare(zone) + ", and only then restore the CNAME"
		}
		return f
	})
	return &changed
}

// addFaults adds the faults of a result, and returns how its names stray. failing are the names that an outage hits.
// Without any, it is no outage.
func (s *summary) addFaults(k knowledge, r *result, failing []string) effect.StrayKind {
	for _, f := range r.faults {
		switch {
		case len(failing) == 0:
			f.isOutage = false
		case f.isOutage && len(failing) > 1:
			f.text = series(failing) + " do not resolve: " + f.text
		case f.isOutage:
			f.text = series(failing) + " does not resolve: " + f.text
		}
		s.faults = append(s.faults, f)
	}

	if r.stray != 0 && len(r.faults) > 0 && k.accepts(r.faults[0].id()) {
		return effect.NotLive
	}
	return r.stray
}

// strayOf says how a steered name does not lead here.
func (s *summary) strayOf(origin, name zones.Name) effect.Stray {
	if stray, hasSite := s.byName[name]; hasSite {
		return stray
	}
	return s.byZone[origin.Lower()]
}

func (s *summary) hasStrays() bool {
	isStray := func(stray effect.Stray) bool { return stray.Kind != 0 }
	return len(s.byZone) > 0 || slices.ContainsFunc(slices.Collect(maps.Values(s.byName)), isStray)
}

// report adds the findings. inSetup says that the status shows the next step of the set-up anyway.
func (s *summary) report(f *api.Findings, inSetup bool) {
	for _, found := range s.faults {
		finding := api.NewFinding(found.kind, found.subject, found.text, found.do)
		if !found.isOutage {
			finding = finding.Unfelt()
		}
		f.Put(finding)
	}

	if len(s.customers) > 0 {
		f.Add(trouble.CustomerDelegation, bare(s.customers[0]),
			"the delegation is broken for %s of customers: %s. For details: leeward check --delegation ZONE",
			util.Plural(len(s.customers), "zone"), series(s.customers))
	}
	if len(s.notLive) > 0 && !inSetup {
		f.Add(trouble.NotLive, bare(s.notLive[0]),
			"not live yet, because the DNS hoster or registrar does not send clients here: %s", series(s.notLive))
	}
	if len(s.untested) > 0 && !inSetup {
		f.Add(trouble.NotTested, bare(s.untested[0]),
			"not tested whether clients find %s: %s", series(s.untested), s.why)
	}
}
