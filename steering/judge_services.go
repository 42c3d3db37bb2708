package steering

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// ServiceVerdict is the verdict of a node on one service.
type ServiceVerdict struct {
	Service
	Verdict
	Site Site // of an address outside all colos

	kept time.Time // see keptUntil
}

// judgeServices judges each service like an uplink with one target. Services do not count for upstreams, because a
// broken service says nothing about the path to it. Among many services, only the notable ones are judged one by one.
func (v *Verdicts) judgeServices(b *ballot, f *Facts) {
	drains, inherited := f.drainedAddresses(), v.inherit(f)
	notable := v.notableServices(b, f, drains, inherited)
	v.Services = make([]ServiceVerdict, len(notable))
	for i, s := range notable {
		if b.keeps(s.ID) {
			v.Services[i] = *f.Before.listed(s.ID)
			continue
		}
		if v.calm.roster.inBulletins(s) {
			b.addImplied(s.ID, v.calm.roster, f)
		}

		before := cmp.Or(f.Before.OfService(s.ID), inherited[s.ID])
		verdict := v.judgeTargets(s.Uplink, []Target{s.Target}, b, before, f)
		if s.Check == "" {
			verdict = Verdict{Reason: notChecked} // the guard may have taken its check away: forget the votes
		}
		if verdict.Lossy {
			verdict.Ramp = Ramp{}
		}
		if before != nil {
			verdict.former = before.former
		}
		if o, ok := drains[s.endpoint()]; ok {
			verdict.drainBy(o)
		}
		if verdict.Ramp.Active() {
			verdict.Reason += "; " + verdict.Ramp.summary(f.Now)
		}
		verdict.Since = f.Now
		if before != nil && before.State == verdict.State {
			verdict.Since = before.Since
		}
		if verdict.Measured == Unknown && f.Now.Sub(verdict.Since) >= FirstAnswer && f.Pending != nil && f.Pending(s.ID) {
			verdict.unreached = true
		}
		v.Services[i] = ServiceVerdict{Service: *s, Verdict: verdict, Site: v.calm.sites[s.ID]}
		v.Services[i].kept = v.Services[i].keptUntil(f)
	}

	v.needsObservers = v.sights.anyDoubtful() || f.Before != nil && f.Before.needsObservers &&
		slices.ContainsFunc(v.Services, func(s ServiceVerdict) bool {
			return slices.ContainsFunc(s.Votes, func(c Counted) bool { return c.Vote.State != VoteUp })
		})
	if len(notable) < len(f.Services) {
		v.judgeBuckets(f)
	}
}

// FirstAnswer is how long a new service has to answer. After that, those that have answered come first.
const FirstAnswer = time.Second

const notChecked = "not checked"

// fewServices is the number of services up to which each is judged by itself.
const fewServices = 100

// notableServices returns the services that need a verdict of their own, sorted by ID. These are all if there are few.
// Otherwise they are those with a vote in a sheet or bulletin, those that are drained, and those with a recent history.
func (v *Verdicts) notableServices(
	b *ballot, f *Facts, drains map[endpoint]Override, inherited map[TargetID]*Verdict,
) (list []*Service) {
	r := v.calm.roster
	if len(r.services) <= fewServices {
		for i := range r.services {
			list = append(list, &r.services[i])
		}
		return list
	}

	ids := slices.AppendSeq(slices.Clone(b.kept), maps.Keys(b.votes))
	ids = slices.AppendSeq(ids, maps.Keys(inherited))
	for i := range r.inSheets {
		ids = append(ids, r.inSheets[i].ID)
	}
	for e := range drains {
		for _, s := range r.with(e) {
			ids = append(ids, s.ID)
		}
	}
	if f.Before != nil {
		for i := range f.Before.Services {
			if s := &f.Before.Services[i]; s.isTroubled() || len(s.changes) > 0 {
				ids = append(ids, s.ID)
			}
		}
	}

	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if s := r.find(id); s != nil {
			list = append(list, s)
		}
	}
	return list
}

// echoTime is how long a node with other zones may take to answer a bad vote with its own.
const echoTime = 500 * time.Millisecond

// addImplied adds the up votes on a service that bulletins imply. An observer that probes its bucket, and does not list
// it, votes up:
//
//	it has in the bucket     the service has                     it votes up
//	the same services        a down vote younger than Stale      while its heartbeats are on time
//	the same services        none such                           while its sheet is fresh
//	other services           a bad vote younger than echoTime    while its heartbeats are on time
//	other services           none such                           never
//
// Heartbeats matter because a server that fails may take a node with it.
func (b *ballot) addImplied(id TargetID, r *Roster, f *Facts) {
	fellWithin := func(d time.Duration, least VoteState) bool {
		return slices.ContainsFunc(b.votes[id], func(c Counted) bool {
			return c.Vote.State >= least && f.Now.Sub(c.Vote.Since).Abs() < d
		})
	}
	limit, awaitsEcho := f.Stale, fellWithin(echoTime, VoteLossy)
	if fellWithin(f.Stale, VoteDown) || awaitsEcho {
		limit /= 2
	}

	for i := range f.Sheets {
		h := &f.Sheets[i]
		if h.Age <= limit && h.Bulletin != nil && h.Bulletin.Buckets[id.Bucket()].Probed &&
			(awaitsEcho || r.sharedBy(h, id.Bucket())) && !h.Bulletin.lists(id) {
			b.add(h, Vote{Target: id}, f)
		}
	}
	sortByObserver(b.votes[id])
}

// judgeBuckets makes the verdicts on the services that are not notable. They are up if anyone probes them, and
// otherwise unknown.
func (v *Verdicts) judgeBuckets(f *Facts) {
	c := &v.calm
	c.buckets, c.unchecked = make([]Verdict, Buckets), Verdict{Reason: notChecked}
	reasons := map[int]string{0: "no vote heard yet"} // by number of observers
	for i := range c.buckets {
		observers := util.Count(f.Sheets, func(h Heard) bool {
			return h.Age <= f.Stale && c.roster.probedBy(&h, uint8(i))
		})
		if reasons[observers] == "" {
			reasons[observers] = fmt.Sprintf("up (%d of %s)", observers, util.Plural(observers, "node"))
		}

		verdict := Verdict{Reason: reasons[observers], Since: f.Now}
		if observers > 0 {
			verdict.State, verdict.Measured, verdict.Seen = Up, Up, f.Now.Truncate(time.Second)
			verdict.lastShared = pastVerdict{Up, verdict.Seen}
		}
		if f.Before != nil && f.Before.calm.buckets != nil && f.Before.calm.buckets[i].State == verdict.State {
			verdict.Since = f.Before.calm.buckets[i].Since
		}
		c.buckets[i] = verdict
	}

	// Since must be true of all services of a bucket, also of one that has recovered.
	for i := range f.Before.listedServices() {
		if s := &f.Before.Services[i]; v.listed(s.ID) == nil && s.State == Up {
			c.buckets[s.ID.Bucket()].Since = util.Later(c.buckets[s.ID.Bucket()].Since, s.Since)
		}
	}
}

// calmServices has what Verdicts knows about the services that it does not list. It is immutable.
type calmServices struct {
	roster    *Roster
	sites     map[TargetID]Site // of the services that are located
	points    pointTable        // the locations in sites, for answers
	sitesFrom Digest            // Facts.Map
	buckets   []Verdict         // the one verdict on all of them in a bucket; nil: every service is listed
	unchecked Verdict           // on those without a check
}

// of returns the verdict on a service that is not listed.
func (c *calmServices) of(s *Service) *Verdict {
	if s.Check == "" {
		return &c.unchecked
	}
	return &c.buckets[s.ID.Bucket()]
}

// indexServices returns the index and the sites of the services. It locates only those that earlier verdicts lack.
func (f *Facts) indexServices() calmServices {
	var before calmServices
	if f.Before != nil {
		before = f.Before.calm
	}
	c := calmServices{roster: RosterOf(f.Services, before.roster), sitesFrom: f.Map}
	if f.Locate == nil {
		return c
	}

	var old []Service
	if c.sites = (map[TargetID]Site{}); before.sites != nil && before.sitesFrom == f.Map {
		if c.sites, old = before.sites, before.roster.services; c.roster == before.roster {
			c.points = before.points
			return c
		}
		c.sites = maps.Clone(c.sites)
	}
	for _, s := range f.Services {
		for ; len(old) > 0 && old[0].ID <= s.ID && old[0] != s; old = old[1:] {
			delete(c.sites, old[0].ID)
		}
		if len(old) > 0 && old[0] == s {
			old = old[1:]
		} else if s.Uplink == NoUplink {
			if site := f.locate(&s); site != (Site{}) {
				c.sites[s.ID] = site
			}
		}
	}
	for _, s := range old {
		delete(c.sites, s.ID)
	}
	c.points = newPointTable(c.sites)
	return c
}

// locate returns the site of a service. A host has no hoster, because its addresses change.
func (f *Facts) locate(s *Service) Site {
	if s.Host != "" {
		return Site{At: f.HostsAt[s.Host]}
	}
	return f.Locate(s.Addr)
}

// An edit of check= makes new services, but the servers are the same. So a new service begins with the verdict on the
// one that it replaces. And while nodes have different checks, a vote that finds a port closed names the port, and
// counts for every check of it: a node on the server itself would never notice a firewall.

// inherit returns earlier verdicts for new services that replace others.
func (v *Verdicts) inherit(f *Facts) map[TargetID]*Verdict {
	if f.Before == nil || f.Before.calm.roster == v.calm.roster {
		return nil
	}

	gone := map[endpoint]*Verdict{}
	for i := range f.Before.Services {
		s := &f.Before.Services[i]
		if worse := gone[s.endpoint()]; v.calm.roster.find(s.ID) != nil || worse != nil && worse.Measured >= s.Measured {
			continue
		}
		gone[s.endpoint()] = &Verdict{
			State: s.State, Measured: s.Measured, Since: s.Since, Seen: s.Seen, Lossy: s.Lossy,
			answers: s.answers, failure: s.failure, measuredSince: s.measuredSince, lastShared: s.lastShared,
			inherited: true, former: s.ID,
		}
	}

	heirs := map[TargetID]*Verdict{}
	for e, verdict := range gone {
		for _, s := range v.calm.roster.with(e) {
			if s.byAddress && f.Before.OfService(s.ID) == nil {
				heirs[s.ID] = verdict
			}
		}
	}
	return heirs
}

// WasLossy reports whether a service is lossy or, if it is new, another check of its address.
func (v *Verdicts) WasLossy(t Target) bool {
	if verdict := v.OfService(t.ID); verdict != nil {
		return verdict.Lossy
	}
	return slices.ContainsFunc(v.ServicesAt(Service{Target: t}.Place()), func(s *Service) bool {
		return v.OfService(s.ID).Lossy
	})
}

// NamePort returns a vote of this node as the others need it. Of the facts, it uses Self, Before, Sheets and Stale.
func (n *Network) NamePort(vote Vote, r *Roster, f *Facts) Vote {
	lacksIt := func(h Heard) bool {
		return h.Age <= f.Stale && !r.sharedBy(&h, vote.Target.Bucket())
	}
	if vote.State == VoteUp || !vote.unanswered() && vote.Detail != refused || !slices.ContainsFunc(f.Sheets, lacksIt) {
		return vote
	}
	s, fault := r.find(vote.Target), portRefuses
	if s == nil || f.Before == nil {
		return vote
	}

	if vote.Silent() {
		if fault = portSilent; f.Before.sights[f.Self.Name][s.family()].doubts(vote) {
			fault = portDoubted
		}
	}
	if detail := fmt.Sprintf("%s port %d %s", s.Label(), n.portOf(s), fault); len(detail) <= 64 {
		vote.Detail = detail
	}
	return vote
}

// The detail of a vote that names a port ends in one of these. Earlier releases read "unreachable" as silence.
const (
	portSilent  = "unreachable"
	portDoubted = "seems unreachable" // the observer may be the cause: others answer the vote, but do not count it
	portRefuses = "refuses"

	refused = "connection refused"
)

// namedPort returns the port that a vote names.
func (v Vote) namedPort() (e endpoint, port string, ok bool) {
	host, rest, _ := strings.Cut(v.Detail, " port ")
	port, fault, _ := strings.Cut(rest, " ")
	if fault != portSilent && fault != portDoubted && fault != portRefuses {
		return e, "", false
	}

	if e.addr, _ = netip.ParseAddr(host); !e.addr.IsValid() {
		e.host = host
	}
	return e, port, true
}

// Concerned returns the services for which a vote of another node counts.
func (n *Network) Concerned(vote Vote, r *Roster) []TargetID {
	e, port, ok := vote.namedPort()
	if !ok || r.find(vote.Target) != nil {
		return []TargetID{vote.Target}
	}

	var list []TargetID
	for _, s := range r.with(e) {
		if s.Check != "" && s.byAddress && fmt.Sprint(n.portOf(s)) == port {
			list = append(list, s.ID)
		}
	}
	return list
}

// translate returns the sheets as if all nodes had the checks of this one, as far as their votes name ports, or are on a
// check that this node has replaced.
func (v *Verdicts) translate(f *Facts) []Heard {
	own := map[TargetID][]TargetID{} // by the ID in such a vote
	for i := range f.Sheets {
		for vote := range f.Sheets[i].votes() {
			if _, _, ok := vote.namedPort(); ok && own[vote.Target] == nil {
				own[vote.Target] = v.network.Concerned(vote, v.calm.roster)
			}
		}
	}
	for i := range f.Before.listedServices() {
		s := &f.Before.Services[i]
		votesOnIt := func(h Heard) bool { _, ok := h.voteOn(s.former); return ok }
		if s.former != 0 && v.calm.roster.find(s.former) == nil && slices.ContainsFunc(f.Sheets, votesOnIt) {
			own[s.former] = append(own[s.former], s.ID)
		}
	}
	if len(own) == 0 {
		return f.Sheets
	}

	sheets := slices.Clone(f.Sheets)
	for i, h := range f.Sheets {
		sheets[i].Sheet = new(*h.Sheet)
		if sheets[i].Sheet.Votes = h.translated(h.Sheet.Votes, own); h.Bulletin != nil {
			sheets[i].Bulletin = &Bulletin{h.Bulletin.Buckets, h.translated(h.Bulletin.Votes, own)}
		}
	}
	return sheets
}

// translated returns votes of the observer with this node's IDs. A vote on the same check comes first. Of another
// check, a wrong page says nothing.
func (h *Heard) translated(votes []Vote, own map[TargetID][]TargetID) (list []Vote) {
	for _, vote := range votes {
		id, trusted := vote.Target, vote.State == VoteUp || vote.unanswered() || vote.Detail == refused
		if _, _, ok := vote.namedPort(); ok {
			trusted = !strings.HasSuffix(vote.Detail, portDoubted)
			if vote.Silent() {
				vote.Detail = "timeout"
			} else {
				vote.Detail = refused
			}
		}

		list = append(list, vote)
		for _, vote.Target = range own[id] {
			if _, has := h.voteOn(vote.Target); trusted && !has {
				list = append(list, vote)
			}
		}
	}
	slices.SortStableFunc(list, byTarget)
	return slices.CompactFunc(list, func(a, b Vote) bool { return a.Target == b.Target })
}
