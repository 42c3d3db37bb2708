package steering

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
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
	ownLoss := f.hasLossyHost()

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

		if verdict.Measured == Unknown && len(verdict.Votes) == 0 && before != nil && len(before.Votes) > 0 {
			verdict.Since = f.Now // this node has discarded its vote, and probes again
		}
		overdue := verdict.Measured == Unknown && f.Now.Sub(verdict.Since) >= FirstAnswer
		if overdue && f.Pending != nil && f.Pending(s.ID) && !ownLoss {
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

// hasLossyHost reports whether packets to this node's host are known to get lost. Then a late first answer says nothing
// about another server.
func (f *Facts) hasLossyHost() bool {
	for i := range f.Before.listedServices() {
		s := &f.Before.Services[i]
		if s.losesRequests() && !s.answers && slices.Contains(f.Addresses[f.Self.Name], s.Addr) {
			return true
		}
	}
	return false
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
		return verdict.losesRequests()
	}
	return slices.ContainsFunc(v.ServicesAt(Service{Target: t}.Place()), func(s *Service) bool {
		return v.OfService(s.ID).losesRequests() || voteOf(v.OfService(s.ID).Votes, v.self).Vote.isLosing()
	})
}

// A host is steered like an address: it has a run, a service and a verdict. But its addresses come from the DNS, and
// differ from node to node. So each node probes the addresses that it has, and combines the results into one vote on
// the host. A problem that only one node has with a host is a Flaw. It changes only the answers of that node.

// Flaw is a set of reasons for a node to avoid a host, whatever its verdict.
type Flaw uint8

// The flaws.
const (
	Unresolved Flaw = 1 << iota // the DNS of the host fails, so clients could not follow a CNAME
	NoAddress                   // this node has no address for the host
	NotAsked                    // NoAddress is set only because the first lookup has not ended
	DeadIPv4                    // all IPv4 addresses that this node has for the host are down
	DeadIPv6                    // the same for IPv6
)

func (f Flaw) String() string {
	switch {
	case f&Unresolved != 0:
		return "its DNS fails, so clients could not follow a CNAME"
	case f&NoAddress != 0:
		return "this node has no address of it"
	case f == DeadIPv6:
		return "all its IPv6 addresses that this node has fail"
	case f != 0:
		return "all its addresses that this node has are down"
	}
	return ""
}

// weighFlaws drops the flaws from this node's probes while its vote on the host does not count. It also drops them
// while the host may only lose some packets on the way to this node.
func (v *Verdicts) weighFlaws() {
	v.flaws = maps.Clone(v.flaws)
	unsure := func(c Counted) bool {
		lossy := c.wasLossy || !c.Vote.isDead(v.now) || !v.trust[v.self][ipv4].outvoted[VoteLossy].IsZero()
		return c.Observer == v.self && (c.doubted || c.Vote.worksAgain() || c.Vote.Silent() && lossy)
	}
	for id, flaw := range v.flaws {
		if s := v.listed(id); v.Blind || s != nil && s.Measured <= Up && slices.ContainsFunc(s.Votes, unsure) {
			v.flaws[id] = flaw &^ (DeadIPv4 | DeadIPv6)
		}
	}
}

// Probed is the result of probing one address of a host.
type Probed struct {
	Addr    netip.Addr
	Vote    Vote
	Voted   bool
	Pending bool // the first vote is still to come. If Voted and Pending are false, the address cannot be probed
}

// VoteOn combines the votes on the addresses of a host into one vote. before is the previous vote, and may be nil. The
// first row that fits applies:
//
//	the host has                                                    the vote is
//	min= or more addresses with a vote that is not down             the worst vote among the best min= addresses
//	enough pending addresses to reach min=, or only pending ones    as before
//	no address that can be probed                                   none
//	too few addresses that are not down                             down
func (s Service) VoteOn(addresses []Probed, before *Vote, now time.Time) *Vote {
	voted := util.Filter(addresses, func(a Probed) bool { return a.Voted && !a.Pending })
	votes := util.Map(voted, func(a Probed) Vote { return a.Vote.withCause() })
	usable := util.Count(votes, func(v Vote) bool { return v.State != VoteDown })
	pending := util.Count(addresses, func(a Probed) bool { return a.Pending })
	least := max(int(s.least), 1)

	slices.SortStableFunc(votes, compareVotes)

	var vote Vote
	switch {
	case usable < least && usable+pending >= least, len(votes) == 0 && pending > 0:
		return before
	case len(votes) == 0:
		return nil
	case len(votes) >= least:
		vote = votes[least-1]
	default:
		vote = Vote{State: VoteDown, Cause: CauseWrongAnswer, Detail: fmt.Sprintf("fewer addresses than min=%d", least)}
	}

	// The host keeps its own history, because its addresses come and go.
	switch vote.Target = s.ID; {
	case before != nil && before.State == vote.State:
		vote.Since, vote.Rose, vote.Falls, vote.Doubt = before.Since, before.Rose, before.Falls, before.Doubt
	case before != nil:
		vote.Since, vote.Rose = now.Truncate(time.Millisecond), before.State == VoteDown && vote.State == VoteUp
	case vote.Since.IsZero():
		vote.Since = now.Truncate(time.Millisecond)
	}
	return &vote
}

// compareVotes orders votes from the best to the worst.
func compareVotes(a, b Vote) int {
	worse := func(v Vote) int {
		if v.Turning == (v.State == VoteDown) {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.State, b.State), worse(a)-worse(b))
}

// AddressesToGive returns the addresses that an ALIAS answers with, for one family of a host. It also reports whether
// all of them are down. before is the previous result. It returns the first of these lists that is not empty:
//
//	addresses that are up
//	addresses that are lossy
//	while some wait for their first probe: the last result, without those that are down now
//	addresses without a vote
//	all addresses
func AddressesToGive(addresses []Probed, before []netip.Addr) (given []netip.Addr, dead bool) {
	where := func(fits func(Probed) bool) []netip.Addr {
		return util.Map(util.Filter(addresses, fits), func(a Probed) netip.Addr { return a.Addr })
	}
	in := func(state VoteState) []netip.Addr {
		return where(func(a Probed) bool { return a.Voted && a.Vote.State == state })
	}

	var bridge []netip.Addr
	if down := in(VoteDown); slices.ContainsFunc(addresses, func(a Probed) bool { return a.Pending }) {
		bridge = util.Filter(before, func(addr netip.Addr) bool { return !slices.Contains(down, addr) })
	}

	withoutVote := where(func(a Probed) bool { return !a.Voted })
	for _, list := range [][]netip.Addr{in(VoteUp), in(VoteLossy), bridge, withoutVote} {
		if len(list) > 0 {
			return list, false
		}
	}
	return in(VoteDown), len(addresses) > 0
}

// What follows keeps verdicts steady during an edit of check=, while some nodes still have the old check.

// inheritedVerdicts returns the previous verdicts for new services that replace others. An edit of check= creates new
// services, but the servers stay the same. So a new service starts with the verdict on the one that it replaces.
func inheritedVerdicts(v *Verdicts, f *Facts) map[TargetID]*Verdict {
	if f.Before == nil || f.Before.index.roster == v.index.roster {
		return nil
	}

	gone := map[endpoint]*Verdict{}
	for i := range f.Before.Services {
		s := &f.Before.Services[i]
		worse := gone[s.endpoint()]
		if v.index.roster.find(s.ID) != nil || worse != nil && worse.Measured >= s.Measured {
			continue
		}

		gone[s.endpoint()] = &Verdict{
			State: s.State, Measured: s.Measured, Since: s.Since, Seen: s.Seen, Lossy: s.Lossy,
			answers: s.answers, failure: s.failure, measuredSince: s.measuredSince, lastConnected: s.lastConnected,
			inherited: true, former: s.ID, newVoters: f.Now,
		}
	}

	heirs := map[TargetID]*Verdict{}
	for e, verdict := range gone {
		for _, s := range v.index.roster.with(e) {
			if s.byAddress && f.Before.OfService(s.ID) == nil {
				heirs[s.ID] = verdict
			}
		}
	}
	return heirs
}

// NamePort adds the address and port to vote, which is this node's own. It does so if the port is closed or silent, and
// another node does not have the same checks. That node then counts the vote for all its checks of the port. Without
// such votes, a node that runs on the server itself would never notice a firewall.
//
// NamePort uses the fields Self, Before, Sheets and Stale of f.
func (n *Network) NamePort(vote Vote, r *Roster, f *Facts) Vote {
	vote = vote.withCause()
	portFails := vote.State != VoteUp && (vote.unanswered() || vote.Cause == CauseRefused)
	if !portFails || !f.checksDiffer(r, vote.Target) {
		return vote
	}

	s, fault := r.find(vote.Target), portRefuses
	if s == nil || f.Before == nil {
		return vote
	}

	if vote.Silent() {
		if fault = portSilent; f.Before.trust[f.Self.Name][s.family()].doubts(vote) {
			fault = portDoubted
		}
	}
	if detail := fmt.Sprintf("%s port %d %s", s.Label(), n.portOf(s), fault); len(detail) <= 64 {
		vote.Detail = detail
	}
	return vote.Typed()
}

// checksDiffer reports whether a node that is heard may lack a service.
func (f *Facts) checksDiffer(r *Roster, id TargetID) bool {
	return slices.ContainsFunc(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale && !r.sharedBy(&h, id.Bucket()) })
}

// Concerned returns this node's services for which a vote of another node counts.
func (n *Network) Concerned(vote Vote, r *Roster) []TargetID {
	port, ok := portIn(vote.Detail)
	if !ok || r.find(vote.Target) != nil {
		return []TargetID{vote.Target}
	}

	var list []TargetID
	for _, s := range r.with(port.endpoint()) {
		if s.Check != "" && s.byAddress && n.portOf(s) == port.number {
			list = append(list, s.ID)
		}
	}
	return list
}

// translateSheets returns the sheets as if all nodes had this node's checks. Two kinds of votes can be translated:
// votes that name a port, and votes on a check that this node has replaced.
func translateSheets(v *Verdicts, f *Facts) []Heard {
	own := map[TargetID][]TargetID{} // this node's services, by the ID in such a vote
	for i := range f.Sheets {
		for vote := range f.Sheets[i].votes() {
			if _, ok := portIn(vote.Detail); ok && own[vote.Target] == nil {
				own[vote.Target] = v.network.Concerned(vote, v.index.roster)
			}
		}
	}

	for i := range f.Before.listedServices() {
		s := &f.Before.Services[i]
		votesOnIt := func(h Heard) bool { _, ok := h.voteOn(s.former); return ok }
		if s.former != 0 && v.index.roster.find(s.former) == nil && slices.ContainsFunc(f.Sheets, votesOnIt) {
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

// translated returns votes, plus copies that refer to this node's checks. own maps the observer's check IDs to this
// node's. If the observer also votes on this node's own check, that vote wins. A vote that reports a wrong page is not
// copied, because it says nothing about another check.
func (h *Heard) translated(votes []Vote, own map[TargetID][]TargetID) (list []Vote) {
	for _, vote := range votes {
		id, trusted := vote.Target, vote.State == VoteUp || vote.unanswered() || vote.Cause == CauseRefused
		if port, ok := portIn(vote.Detail); ok {
			trusted = !port.doubted
			vote.Detail = timedOut
			if vote.Cause == CauseRefused {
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
