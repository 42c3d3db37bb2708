package steering

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"leeward/internal/util"
)

// This file decides which services are judged, and adds the votes that bulletins imply.

// ServiceVerdict is the verdict of a node on one service.
type ServiceVerdict struct {
	Service
	Verdict
	Site Site // of an address outside all colos

	kept       time.Time // until when Judge may reuse this verdict, see keptUntil
	onlyItself bool      // no node votes but the one on its server, and no edit explains that
}

// isUnprobed reports whether the other address of the server says more than this verdict. Many nodes have no IPv6.
func (s *ServiceVerdict) isUnprobed() bool {
	return s.Measured == Unknown || s.Addr.Is6() && (s.Stale || s.onlyItself)
}

// judgeServices judges each service like an uplink with one target. Services do not count for upstreams, because a
// broken service says nothing about the path to it. If there are many services, those that notableServices omits share
// one verdict for each bucket.
func (v *Verdicts) judgeServices(b *ballot, f *Facts) {
	drains, inherited := f.drainedAddresses(), inheritedVerdicts(v, f)
	notable := v.notableServices(b, f, drains, inherited)
	v.Services = make([]ServiceVerdict, len(notable))

	for i, s := range notable {
		if b.keeps(s.ID) {
			v.Services[i] = *f.Before.listed(s.ID)
			continue
		}

		if v.index.roster.inBulletins(s) {
			b.addImplied(s.ID, v.index.roster, f)
		}

		before := cmp.Or(f.Before.OfService(s.ID), inherited[s.ID])
		verdict := v.judgeWithHistory(s.Uplink, []Target{s.Target}, b, before, f)
		if s.Check == "" {
			verdict = Verdict{Reason: notChecked} // the guard may have removed the check, so forget earlier votes
		}

		if verdict.Lossy {
			verdict.Ramp = Ramp{}
		}
		if before != nil {
			verdict.former = before.former
		}

		if o, ok := drains[s.endpoint()]; ok {
			verdict.drainBy(o)
		} else if o, ok := drains[endpoint{source: s.source}]; ok {
			verdict.drainBy(o)
		}
		verdict.noteTimes(before, f.Now)

		overdue := verdict.Measured == Unknown && f.Now.Sub(verdict.Since) >= FirstAnswer
		if overdue && f.Pending != nil && f.Pending(s.ID) {
			verdict.unreached = true
		}

		v.Services[i] = ServiceVerdict{Service: *s, Verdict: verdict, Site: v.index.sites[s.ID]}
		v.Services[i].onlyItself = len(verdict.Votes) == 1 && verdict.Votes[0].fromItself &&
			(len(v.unread) > 0 || !f.checksDiffer(v.index.roster, s.ID))
		v.Services[i].kept = v.Services[i].keptUntil(f)
	}

	v.needsObservers = v.trust.anyDoubtful() || len(v.defects) > 0 || f.Before != nil && f.Before.needsObservers &&
		slices.ContainsFunc(v.Services, func(s ServiceVerdict) bool {
			return slices.ContainsFunc(s.Votes, Counted.isBad)
		})

	if len(notable) < len(f.Services) {
		v.judgeBuckets(f)
	} else if len(f.Services) <= fewServices {
		v.doubtServices(f)
	}
}

// doubtServices asks for more probes where another node has just found loss: at that service, and at the host of
// that node. One probe a second can miss bursts of loss for a long time.
func (v *Verdicts) doubtServices(f *Facts) {
	for i := range v.Services {
		s := &v.Services[i]
		for _, c := range s.Votes {
			isNews := c.Fresh && c.Observer != v.self && v.now.Sub(c.Vote.Since) <= sameTrouble
			if !isNews || c.explained || !c.Vote.isLosing() {
				continue
			}

			v.doubtful[s.ID] = true
			for _, addr := range f.Addresses[c.Observer] {
				for _, back := range v.index.roster.with(endpoint{addr: addr}) {
					v.doubtful[back.ID] = true
				}
			}
		}
	}
}

// FirstAnswer is how long a new service may take to answer its first probe. After this time, services that have
// answered are preferred to it.
const FirstAnswer = time.Second

const notChecked = "not checked"

// fewServices is a threshold. With at most this many services, every service gets its own verdict.
const fewServices = 100

// notableServices returns the services that need a verdict of their own, sorted by ID. If there are few services, it
// returns all. Otherwise it returns those that a sheet or bulletin lists, that are drained, or that had trouble
// recently.
func (v *Verdicts) notableServices(
	b *ballot, f *Facts, drains map[endpoint]Override, inherited map[TargetID]*Verdict,
) (list []*Service) {
	r := v.index.roster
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

	places := slices.Collect(maps.Keys(drains))
	for _, addr := range f.Addresses[v.self] {
		if v.trust[v.self][familyOf(addr)].unplugged {
			places = append(places, endpoint{addr: addr})
		}
	}
	for _, e := range places {
		for _, s := range r.with(e) {
			ids = append(ids, s.ID)
		}
	}

	for i := range f.Before.listedServices() {
		if s := &f.Before.Services[i]; s.isTroubled() || len(s.changes) > 0 || !s.undrained.IsZero() {
			ids = append(ids, s.ID)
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

// echoTime is how long an observer has to add its own vote after another votes lossy or down. It applies to observers
// whose bucket does not have the same services as this node's. Until then, they count as voting up.
const echoTime = 500 * time.Millisecond

// addImplied adds the up votes on a service that bulletins imply. A bulletin lists only exceptions. So if an observer
// probes the service's bucket and does not list the service, it may count as voting up:
//
//	the observer's bucket    the service has                     the observer votes up
//	has the same services    a down vote younger than Stale      while its heartbeats are on time
//	has the same services    no such vote                         while its sheet is fresh
//	has other services       a non-up vote within echoTime       while its heartbeats are on time
//	has other services       no such vote                         never
//
// Heartbeats matter because an observer may run on the server that has failed.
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

// judgeBuckets makes one verdict for each bucket. Services without their own verdict share that of their bucket. They
// are up if any node probes the bucket, and otherwise unknown.
func (v *Verdicts) judgeBuckets(f *Facts) {
	c := &v.index
	c.buckets, c.unchecked = make([]Verdict, Buckets), Verdict{Reason: notChecked}
	reasons := map[int]string{0: "no vote heard yet"} // by number of observers

	for i := range c.buckets {
		observers := util.Count(f.Sheets, func(h Heard) bool {
			return h.Age <= f.Stale && c.roster.probedBy(&h, uint8(i))
		})
		if reasons[observers] == "" {
			reasons[observers] = withCount("up", nil, observers)
		}

		verdict := Verdict{Reason: reasons[observers], Since: f.Now}
		if observers > 0 {
			verdict.State, verdict.Measured, verdict.Seen = Up, Up, f.Now.Truncate(time.Second)
			verdict.lastConnected = pastVerdict{Up, verdict.Seen}
		}

		if f.Before != nil && f.Before.index.buckets != nil && f.Before.index.buckets[i].State == verdict.State {
			verdict.Since = f.Before.index.buckets[i].Since
		}
		c.buckets[i] = verdict
	}

	// Since must hold for every service of the bucket, so a service that has just recovered moves it forward.
	for i := range f.Before.listedServices() {
		if s := &f.Before.Services[i]; v.listed(s.ID) == nil && s.State == Up {
			c.buckets[s.ID.Bucket()].Since = util.Later(c.buckets[s.ID.Bucket()].Since, s.Since)
		}
	}
}

// serviceIndex has the roster and the sites of all services. It also has the verdicts that Verdicts.Services omits. It
// is immutable.
type serviceIndex struct {
	roster    *Roster
	sites     map[TargetID]Site // of the services whose location is known
	points    pointTable        // the locations in sites, for answers
	sitesFrom Digest            // the Facts.Map from which sites was made
	buckets   []Verdict         // by bucket: the verdict on its unlisted services; nil: every service is listed
	unchecked Verdict           // the verdict on unlisted services without a check
}

// of returns the verdict on a service that Verdicts.Services does not list.
func (c *serviceIndex) of(s *Service) *Verdict {
	if s.Check == "" {
		return &c.unchecked
	}
	return &c.buckets[s.ID.Bucket()]
}

// indexServices returns the index and the sites of the services. It reuses the sites in the previous verdicts, and
// locates only new services.
func (f *Facts) indexServices() serviceIndex {
	before := cmp.Or(f.Before, &Verdicts{}).index
	c := serviceIndex{roster: RosterOf(f.Services, before.roster), sitesFrom: f.Map}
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

	// Both lists are sorted by ID, so one pass finds the services that were added or removed.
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

// WasLossy reports whether a service is lossy. For a new service, it reports whether another check of the same address
// is lossy, at least for this node.
func (v *Verdicts) WasLossy(t Target) bool {
	if verdict := v.OfService(t.ID); verdict != nil {
		return verdict.Lossy
	}
	return slices.ContainsFunc(v.ServicesAt(Service{Target: t}.Place()), func(s *Service) bool {
		return v.OfService(s.ID).Lossy || voteOf(v.OfService(s.ID).Votes, v.self).Vote.isLosing()
	})
}
