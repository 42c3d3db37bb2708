package control

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/effect"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/incident"
)

// allServicesUpTo is the number of services up to which a status lists all. Of more, it lists the worst.
const allServicesUpTo = 1000

// worstFirst is the order in which lists show states.
var worstFirst = []steering.State{steering.Down, steering.AtRisk, steering.Drained, steering.Unknown, steering.Up}

// services returns the verdicts on the addresses that are probed for check= policies, and their numbers. name
// fills in the names that use them.
func (c *Control) services(
	view *dnsserver.View, all iter.Seq[*steering.ServiceVerdict], name func(map[steering.TargetID]*dnsserver.ServiceNames),
) ([]api.Service, api.ServiceCounts) {
	var byState [steering.Drained + 1][]*steering.ServiceVerdict
	var count [steering.Drained + 1]int
	total := 0
	for s := range all {
		if s.Check == "" {
			continue
		}
		if total, count[s.State] = total+1, count[s.State]+1; count[s.State] <= allServicesUpTo {
			byState[s.State] = append(byState[s.State], new(*s))
		}
	}

	worst := slices.Concat(util.Map(worstFirst, func(s steering.State) []*steering.ServiceVerdict { return byState[s] })...)
	down := util.Map(byState[steering.Down], func(s *steering.ServiceVerdict) *steering.Verdict { return &s.Verdict })
	counts := api.ServiceCounts{Total: total, Down: count[steering.Down], AtRisk: count[steering.AtRisk],
		Drained: count[steering.Drained], Unknown: count[steering.Unknown], Cause: steering.CommonCause(down)}
	if total > allServicesUpTo {
		worst = worst[:api.ListedFirst]
	}

	names := map[steering.TargetID]*dnsserver.ServiceNames{}
	for _, s := range worst {
		names[s.ID] = &dnsserver.ServiceNames{}
	}
	name(names)

	list := []api.Service{}
	for _, s := range worst {
		shown := service(view.Network, s, names[s.ID])
		if s.Silent() && view.Verdicts.Hoster(s.Site.ASN) != nil {
			shown.Hoster = s.Site.ASN
		}
		if shown.Slow {
			shown.ProbeTime = c.probeTime(s.VotedAs())
		}
		list = append(list, shown)
	}
	slices.SortStableFunc(list, func(a, b api.Service) int {
		return cmp.Or(strings.Compare(a.Check, b.Check), strings.Compare(a.Colo, b.Colo), strings.Compare(a.Address, b.Address))
	})
	return list, counts
}

// probeTime returns how long this node's recent probes of a service took, or "".
func (c *Control) probeTime(id steering.TargetID) string {
	if took := c.Health.ProbeTime(id); took > 0 {
		return util.Seconds(took)
	}
	return ""
}

func service(n *steering.Network, s *steering.ServiceVerdict, names *dnsserver.ServiceNames) api.Service {
	shown := api.Service{
		Check: s.Check, Address: s.Label(), Host: s.Host != "", Source: s.Source(),
		Colo: n.ColoName(s.Uplink), Upstreams: util.NotNil(n.UpstreamsOf(s.Uplink)),
		Verdict: s.State, Measured: s.Measured, Reason: s.Reason, Since: s.Since.Truncate(time.Second), Stale: s.Stale,
		Names: util.NotNil(names.First), NamesTotal: names.Total, ByAddress: names.ByAddress, Ramp: ramp(s.Ramp), Votes: []api.Vote{},
		Lossy: s.Lossy, Recovering: s.Recovering(), Slow: s.Slow(), Limited: s.Limited(),
	}
	for _, counted := range s.Votes {
		shown.Votes = append(shown.Votes, vote(counted, s.Label()))
	}
	return shown
}

// hosters returns the failing hosters.
func hosters(view *dnsserver.View) []api.Hoster {
	if view == nil || view.Verdicts == nil {
		return []api.Hoster{}
	}
	return util.NotNil(util.Map(view.Verdicts.Hosters, func(h steering.HosterVerdict) api.Hoster {
		return api.Hoster{ASN: h.ASN, Name: h.Name, Down: h.Down, Total: h.Of, Since: h.Since.Truncate(time.Second), Reason: h.Reason()}
	}))
}

// becauseOf returns a cause as an addition to a message.
func becauseOf(cause string) string {
	if cause == "" {
		return ""
	}
	return "; most probes say: " + cause
}

// checked returns the number of all services, as in "12 addresses".
func checked(st api.Status) string {
	if slices.ContainsFunc(st.Services, func(s api.Service) bool { return s.Host }) {
		return fmt.Sprintf("%d checked hosts and addresses", st.ServiceCounts.Total)
	}
	return fmt.Sprintf("%d addresses", st.ServiceCounts.Total)
}

const doubtTheChecks = "repair a server now. If the servers work, only the checks fail: " +
	"look for an expired certificate, a changed path or a firewall"

// allChecksFail reports that all addresses fail their checks. Then the check is often wrong.
func allChecksFail(f *api.Findings, st api.Status) {
	all := st.ServiceCounts
	works := func(s api.Service) bool { return s.Recovering || s.Slow || s.Limited }
	anyWorks := slices.ContainsFunc(st.Services, works)
	if all.Total > 1 && all.Down == all.Total && st.Names.Unhealthy == st.Names.Total && !anyWorks {
		f.Cause("all %s fail their checks", checked(st)).Do(doubtTheChecks)
	}
}

// serviceProblems reports addresses that fail the check of a policy. Those of a failing hoster share one line.
func serviceProblems(f *api.Findings, st api.Status) {
	for _, h := range st.Hosters {
		name := incident.HosterName(fmt.Sprint("AS", h.ASN), h.Name)
		f.Cause("hoster %s is down since %s: %s", name, util.Clock(h.Since, time.Now()), h.Reason).
			Do("report the outage to %s", name)
	}

	counts := st.ServiceCounts
	if counts.Down+counts.AtRisk > mostLines {
		f.Cause("%d of %s are down, and %d at risk%s", counts.Down, checked(st), counts.AtRisk, becauseOf(counts.Cause))
	}

	bad := util.Filter(st.Services, func(s api.Service) bool {
		return s.Hoster == 0 && !failsWithUplink(st, s) && (s.Verdict == steering.Down || s.Verdict == steering.AtRisk)
	})
	bad = sumUpSources(f, bad)
	slices.SortStableFunc(bad, func(a, b api.Service) int { return cmp.Compare(b.Verdict, a.Verdict) })
	for _, s := range bad[:min(len(bad), api.ListedFirst)] {
		s.Check = steering.ShortCheck(s.Check)
		if s.Lossy {
			s.Reason += "; it gets clients only if nothing is better"
		}
		if s.Check == steering.UplinkCheck {
			serverProblem(f, s)
			continue
		}
		if !s.ByAddress && s.Colo != "" {
			f.Cause("%s of %s in %s/%s is %s since %s: %s", s.Check, s.Address, s.Colo, strings.Join(s.Upstreams, "+"), s.Verdict,
				util.Clock(s.Since, time.Now()), s.Reason).Do("%s", adviceOn(s, "the service "+s.Check+" in "+s.Colo))
			continue
		}

		names := strings.Join(util.Map(s.Names, func(name string) string { return effect.Known(name, s.Check) }), ", ")
		if more := s.NamesTotal - len(s.Names); more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		if s.Recovering {
			f.Cause("%s: %s works again, and waits out its recovery delay", names, s.Address)
			continue
		}
		if s.Slow {
			f.Cause("%s: %s is %s", names, s.Address, s.Slowness()).Do("check the load of the server %s", s.Address)
			continue
		}
		if s.Limited {
			f.Cause("%s: %s limits the rate of the probes: %s", names, s.Address, s.Reason).Do(api.RateLimitAdvice)
			continue
		}
		found := f.Cause("%s: %s is %s: %s", names, s.Address, s.Verdict, s.Reason)
		if found.Do("check the server %s: it fails %s", s.Address, s.Check); s.Host && len(s.Names) > 0 {
			found.Do("check the host %s; for the state of each address: leeward explain %s", s.Address, s.Names[0])
		}
	}
}

// adviceOn says what to do about a failed service. suspect names what to check, unless a rate limit is the cause.
func adviceOn(s api.Service, suspect string) string {
	if s.Limited {
		return api.RateLimitAdvice
	}
	return "check " + suspect
}

// failsWithUplink reports whether a service is a server whose uplink is down. That has a line of its own.
func failsWithUplink(st api.Status, s api.Service) bool {
	isDown := func(u api.Uplink) bool { return slices.Equal(u.Upstreams, s.Upstreams) && u.Verdict == steering.Down }
	hasFailed := func(c api.Colo) bool { return c.Name == s.Colo && slices.ContainsFunc(c.Uplinks, isDown) }
	return s.Check == steering.UplinkCheck && slices.ContainsFunc(st.Colos, hasFailed)
}

// serverProblem reports a server in a colo that fails the check of the uplinks.
func serverProblem(f *api.Findings, s api.Service) {
	state, advice := s.Verdict.String(), adviceOn(s, "the server "+s.Address)
	if s.Slow && s.Verdict == steering.AtRisk {
		state, advice = s.Slowness(), "check the load of the server "+s.Address
	}
	f.Cause("server %s in %s/%s is %s since %s: %s", s.Address, s.Colo, strings.Join(s.Upstreams, "+"), state,
		util.Clock(s.Since, time.Now()), s.Reason).Do("%s", advice)
}

// sumUpSources reports each source with several failed checks in one line, and returns the other failed services.
func sumUpSources(f *api.Findings, bad []api.Service) []api.Service {
	of := map[string][]api.Service{}
	for _, s := range bad {
		of[s.Source] = append(of[s.Source], s)
	}
	maps.DeleteFunc(of, func(source string, list []api.Service) bool { return source == "" || len(list) == 1 })

	for _, source := range slices.Sorted(maps.Keys(of)) {
		first := of[source][0]
		f.Cause("source %s fails several checks, such as %s of %s: %s",
			source, steering.ShortCheck(first.Check), first.Address, first.Reason).
			Do("%s", adviceOn(first, "the servers of the source "+source))
	}
	return slices.DeleteFunc(bad, func(s api.Service) bool { return of[s.Source] != nil })
}

// sourceProblems reports where sources and policies do not fit. leeward check cannot, as it has no dynamic records.
func sourceProblems(f *api.Findings, view *dnsserver.View) {
	if view == nil || view.Zones == nil {
		return
	}

	for zone := range view.Zones.Each() {
		unlisted, absent, noSpare := zone.UnmatchedSources()
		for _, source := range slices.Sorted(maps.Keys(unlisted)) {
			f.Warn("source %s gets no clients of %s: the policy does not list it", source, firstOf(unlisted[source])).
				Do("add %s to order=, weight= or colos=", source)
		}
		if len(absent) > 0 {
			f.Warn("zone %s: a policy names %s, but there is no such colo, and no such source has records",
				zone.Origin().Bare(), firstOf(absent)).Do("correct the policy, or let the source write its records")
		}
		if len(noSpare) > 0 {
			f.Note("spare= adds no address to %s for most clients: it needs addresses, not hosts, from two sources "+
				"that have colos of their names, for spare=near within 1,000 km", firstOf(noSpare))
		}
	}
}
