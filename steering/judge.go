package steering

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"leeward/internal/util"
)

// Facts is the input of Judge.
type Facts struct {
	Sheets    []Heard                 // of all observers, including this node
	Self      Member                  // this node
	Addresses map[string][]netip.Addr // by observer: the addresses of its host, as far as known
	Overrides []Override              // all known overrides, including those that have ended
	Before    *Verdicts               // previous verdicts, of this or another network; nil: none

	// Upgraded says that all nodes run release 0.5 or later. Otherwise uplinks get the verdicts of the older nodes.
	Upgraded bool
	// AwaitsVotes says that all nodes run release 0.6 or later. Then a missing vote ends no down verdict.
	AwaitsVotes bool

	Asked [2]time.Time // while this node hears no other: the last query from another host over IPv4, and over IPv6

	Services []Service             // of all names, as returned by Services
	Pending  func(TargetID) bool   // reports whether this node waits for the first result of a service; may be nil
	Flaws    map[TargetID]Flaw     // of hosts, by service or HostID; the caller must not change the map later
	Locate   func(netip.Addr) Site // locates a service outside all colos; nil: no location is known
	HostsAt  map[string]Point      // by host: the location of its addresses
	Map      Digest                // of Locate and HostsAt; while it is unchanged, Judge locates only new services

	Regions *Regions // regions whose demand is distributed over the colos; nil: no colo has a capacity or a load
	Preempt bool     // steering.preempt: demand avoids uplinks that are at risk

	Stale time.Duration // votes are fresh while their sheet is at most this old
	Ramp  time.Duration // duration of the ramp after the first failure; 0: all clients return at once
	Now   time.Time     // present time; it decides which drains are active, and is the time of new changes
}

// heard reports whether the last heartbeat of an observer is at most this old.
func (f *Facts) heard(observer string, within time.Duration) bool {
	return slices.ContainsFunc(f.Sheets, func(h Heard) bool { return h.Sheet.Observer == observer && h.Age <= within })
}

// Judge computes the verdicts on all uplinks, upstreams and services from votes and drains. For an address outside all
// colos, the calls are judgeServices, judgeWithHistory, measure, judgeTarget and countNodes.
//
// The targets of an uplink are judged by address family, because a client of one family cannot use addresses of the
// other. Targets without a fresh vote are ignored:
//
//	the targets of the uplink                  the uplink is measured
//	all targets of one family are down         down
//	otherwise, any target is down or at risk   at risk
//	otherwise                                  up
//	no target has a fresh vote                 as in the last verdict, marked as stale; without one, unknown
//
// The remaining uplinks of a failing upstream are at risk. A drain overrides the measured state, which stays visible.
// Later judgements build on the measured state alone.
func Judge(n *Network, f Facts) *Verdicts {
	v := &Verdicts{network: n, Uplinks: make([]Verdict, len(n.uplinks)), index: f.indexServices(), now: f.Now}

	// Prepare the sheets.
	f.Sheets = util.Map(f.Sheets, func(h Heard) Heard { return h.sorted().typed() })
	if f.Upgraded && losesHeartbeats(n, &f) {
		f.Stale = max(f.Stale, sameTrouble)
	}
	f.Sheets = translateSheets(v, &f)
	f.Sheets = withoutDeadWitnesses(n, &f)
	v.self, v.left, v.flaws = f.Self.Name, f.leftByName(), f.Flaws

	// All nodes follow the rules of the oldest release. Release 0.1 sends no loss reports.
	fresh := util.Filter(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale })
	v.legacy = len(fresh) == 0 || slices.ContainsFunc(fresh, func(h Heard) bool { return h.Losses == nil })
	v.before03 = v.legacy || slices.ContainsFunc(fresh, func(h Heard) bool { return h.Losses.IgnoresBorders })
	v.unread = util.Map(util.Filter(fresh, func(h Heard) bool { return h.Bulletin == nil }),
		func(h Heard) string { return h.Sheet.Observer })

	// Find the observers whose own connection may be at fault (judge_trust.go, judge_visibility.go).
	blind := observersWhere(n, f.Sheets, visibility.blind)
	blindToHosts := v.findTrust(&f)
	if len(n.colos) == 0 {
		blind = blindToHosts // without colos, the hosts that an observer probes are the evidence
	}

	v.findIsolation(f, blind)
	if old := f.Before; old == nil || old.now.IsZero() || old.reconnected.After(f.Now) ||
		v.Alone == "" && old.Alone != "" && f.Now.Sub(old.aloneSince) > time.Second {
		v.reconnected = f.Now
	} else {
		v.reconnected = util.Later(v.reconnected, old.reconnected)
	}

	// Counted.Blind marks the votes of unreliable observers. A connected node uses a wider test than blindness.
	v.unreliable = blind
	if v.isConnected() {
		v.unreliable = observersWhere(n, f.Sheets, visibility.cutOff)
	}
	if !v.legacy {
		addImpaired(n, v.unreliable, &f)
	}

	// Judge the uplinks, and then the upstreams, services and hosters.
	b := v.collectVotes(f, v.unreliable)
	v.doubtful = map[TargetID]bool{}
	if !v.legacy && slices.ContainsFunc(fresh, func(h Heard) bool { return len(h.Losses.Targets) > 0 }) {
		v.judgePaths(b)
	}

	for u := range v.Uplinks {
		before, targets := f.Before.verdictOn(n, UplinkIndex(u)), targetsOf(n, UplinkIndex(u))
		v.Uplinks[u] = v.judgeWithHistory(UplinkIndex(u), targets, b, before, &f)
		if !v.legacy {
			v.judgeFamilies(UplinkIndex(u), targets, b, before, &f)
		}
	}

	if !v.legacy {
		v.judgeLoss(b, &f)
	}

	v.judgeUpstreams(f)
	v.judgeServices(b, &f)
	v.judgeHosters(&f)
	v.weighFlaws()

	// Apply the drains of uplinks, and note when each state began.
	for u := range v.Uplinks {
		verdict := &v.Uplinks[u]
		if o := n.drainOn(UplinkIndex(u), f.Overrides, f.Now); o != nil {
			verdict.drainBy(*o)
		}
		verdict.noteTimes(f.Before.verdictOn(n, UplinkIndex(u)), f.Now)
	}
	v.noteUndrains(&f)

	previous := cmp.Or(f.Before, v).allocation
	v.loads = coloLoads(n, &f)
	return v.finish(n, newAllocationInput(n, &f, v.loads), previous).withPartial(f.partialDrains())
}

// noteTimes records when the state began, and adds the progress of a ramp to the reason. before may be nil.
func (v *Verdict) noteTimes(before *Verdict, now time.Time) {
	if v.Ramp.Active() {
		v.Reason += "; " + v.Ramp.summary(now)
	}
	if v.Since = now; before != nil && before.State == v.State {
		v.Since = before.Since
	}
}

// noteUndrains sets Verdict.undrained.
func (v *Verdicts) noteUndrains(f *Facts) {
	for _, o := range f.Overrides {
		_, _, ofName := o.Place.Left()
		if end := o.end(); !ofName && o.Stage == Begun && !o.Stands(f.Now) && f.Now.Sub(end) < confirmedFor {
			v.changeServices([]Place{o.Place}, func(s *ServiceVerdict) { s.undrained = util.Later(s.undrained, end) })
			for _, u := range v.network.Covers(o.Place) {
				v.Uplinks[u].undrained = util.Later(v.Uplinks[u].undrained, end)
			}
		}
	}
}

// Values of Verdicts.Alone.
const (
	alone         = "alone"
	blindAndAlone = "blind and alone"
)

// noColo is the value of homeColo while no colo is preferred.
const noColo = -1

// findIsolation sets Alone and Blind: it checks whether this node hears nodes outside its colo. Nodes of its own colo
// do not count, because one fault may cut off all of them.
//
//	nodes heard outside its colo     blind nodes in its colo     this node is
//	some                             any number                  connected
//	none                             not all                     alone: the votes of its colo decide
//	none                             all                         blind and alone: its answers prefer its colo
//
// A node that is blind and alone judges its own colo by the votes from inside. For all other colos, it keeps the last
// verdicts that it made while connected. It prefers its own colo, because clients that reach the node also reach that
// colo. That begins after 2 s, because a burst of loss looks the same. A node in a colo stays blind for afterReconnect,
// unless it hears others.
func (v *Verdicts) findIsolation(f Facts, blind map[string]bool) {
	v.homeColo = noColo
	if f.Self.Name == "" {
		return
	}

	v.Blind = blind[f.Self.Name]
	allBlind := v.Blind
	for _, h := range f.Sheets {
		switch {
		case h.Sheet.Observer == f.Self.Name || h.Age > f.Stale:
		case h.Sheet.Colo == "" || h.Sheet.Colo != f.Self.Colo:
			return
		default:
			allBlind = allBlind && blind[h.Sheet.Observer]
		}
	}

	v.Alone, v.aloneSince = alone, f.Now.Truncate(time.Millisecond)
	if f.Before != nil && f.Before.Alone != "" {
		v.aloneSince, v.blindAt = f.Before.aloneSince, f.Before.blindAt
	}
	if allBlind {
		v.blindAt = f.Now
	}

	if allBlind || f.Upgraded && f.Self.Colo != "" && f.Now.Sub(v.blindAt) < afterReconnect { // votes rise one by one
		v.Alone = blindAndAlone
		if c, ok := v.network.Colo(f.Self.Colo); ok && (!f.Upgraded || f.Now.Sub(v.aloneSince) >= afterReconnect/2) {
			v.homeColo = int(c)
		}
	}
}

// isConnected reports whether this node hears nodes outside its colo, and no node runs release 0.1. A connected node
// ignores the down votes of cut-off observers. Those votes are out of date, since the observers can be heard again.
func (v *Verdicts) isConnected() bool { return !v.legacy && v.Alone == "" }

// hasJustJoined reports whether this node has just started, or has just heard others again.
func (v *Verdicts) hasJustJoined() bool { return v.now.Sub(v.reconnected) < afterReconnect }

// usesVotes reports whether this node may use votes on the uplink. A node that is blind and alone uses only votes on
// uplinks of its own colo. For addresses outside colos, the type trust has the rules.
func (v *Verdicts) usesVotes(u UplinkIndex, f *Facts) bool {
	return u == NoUplink || v.Alone != blindAndAlone || v.network.ColoName(u) == f.Self.Colo
}

// ballot holds the votes and loss reports of all observers, for one call of Judge.
type ballot struct {
	votes       map[TargetID][]Counted
	lossReports map[string]Heard  // by observer; only observers that were heard recently and report losses
	kept        []TargetID        // services that keep their previous verdict, see findKept
	blind       map[string]bool   // by observer
	blindTo     map[observed]bool // the observer is blind in the address family of the target
}

type observed struct {
	observer string
	target   TargetID
}

// collectVotes groups the votes by target. It omits votes on witnesses, which only help to find blind nodes, and votes
// on services of zones that this node does not serve. It also omits votes on other unknown targets, and counts them in
// Strangers.
func (v *Verdicts) collectVotes(f Facts, blind map[string]bool) *ballot {
	n := v.network
	b := &ballot{
		votes:       map[TargetID][]Counted{},
		lossReports: map[string]Heard{},
		blind:       blind,
		blindTo:     map[observed]bool{},
		kept:        findKept(v, &f, blind),
	}

	for _, h := range f.Sheets {
		if v.isConnected() {
			lost := inFamilies(n, h.Sheet.Votes, func(of []Vote) bool { return f.Upgraded && hasLostBoth(n, &h, of, &f) })
			for _, vote := range append(lost, inBlindFamily(n, h.Sheet.Colo, h.Sheet.Votes)...) {
				b.blindTo[observed{h.Sheet.Observer, vote.Target}] = true
			}
		}
		if h.Age <= f.Stale && h.Losses != nil {
			b.lossReports[h.Sheet.Observer] = h
		}

		for _, vote := range h.Sheet.Votes {
			if _, ok := n.byID[vote.Target]; !ok && v.index.roster.find(vote.Target) == nil {
				if vote.Target&serviceBit == 0 && !n.isWitness(vote.Target) {
					v.Strangers++
				}
				continue
			}
			b.add(&h, vote, &f)
		}

		if h.Bulletin == nil {
			continue
		}
		for _, vote := range h.Bulletin.Votes {
			if !b.keeps(vote.Target) && v.index.roster.find(vote.Target) != nil {
				b.add(&h, vote, &f)
			}
		}
	}

	for _, list := range b.votes {
		sortByObserver(list)
	}
	return b
}

// add adds a vote, unless the observer has already voted on the target. That can happen while the vote on a service
// moves between the sheet and the bulletin. For NoVote, add only creates an entry for the target.
func (b *ballot) add(h *Heard, vote Vote, f *Facts) {
	list, name := b.votes[vote.Target], h.Sheet.Observer
	again := vote.Target&serviceBit != 0 && voteOf(list, name).Observer != ""

	if vote.State != NoVote && !again {
		list = append(list, Counted{
			Observer: name,
			Colo:     h.Sheet.Colo,
			Vote:     vote,
			Age:      h.Age,
			Fresh:    h.Age <= f.Stale,
			Blind:    b.blind[name] || b.blindTo[observed{name, vote.Target}],
		})
	}
	b.votes[vote.Target] = list
}

func sortByObserver(list []Counted) {
	slices.SortFunc(list, func(a, b Counted) int { return cmp.Compare(a.Observer, b.Observer) })
}

// judgeWithHistory returns the verdict on a service, or on some targets of an uplink. It counts the votes, and then
// applies the previous verdict and the ramp.
func (v *Verdicts) judgeWithHistory(u UplinkIndex, targets []Target, b *ballot, before *Verdict, f *Facts) Verdict {
	verdict, found := v.measure(u, targets, b.votes, before, f)
	last, upgraded := cmp.Or(before, &v.outside), u == NoUplink || f.Upgraded
	if upgraded {
		verdict.cuts = last.cuts.next(&verdict, last, f)
	}
	verdict.limitChanges(last, upgraded && v.excusesChanges(last.changes.withinWindow(f.Now), verdict.Votes), f.Now)
	verdict.carryOver(last, v.Alone == "", upgraded, f.Now)
	if len(targets) == 0 || targets[0].ID&serviceBit == 0 {
		verdict.Lossy = false // only judgeLoss can make an uplink lossy
	}

	// The ramp follows from the votes that rose, but this node knows best whether clients have left an address.
	// If it has just joined, it may have missed the failure.
	for i := 0; i < len(found) && before != nil && upgraded; i++ {
		found[i].counted = util.Filter(found[i].counted, func(c Counted) bool {
			if before.Measured == Down || c.Observer == v.self {
				brief := c.Observer == v.self && f.Now.Sub(before.measuredSince) < tieDelay
				return c.Vote.Rose && before.Measured > Up && !brief
			}
			return before.Measured != Up || v.hasJustJoined() && c.Vote.Since.Before(v.reconnected)
		})
	}
	verdict.Ramp = uplinkRamp(v.network, u, verdict.Measured, found, before, *f)
	return verdict
}

// measure judges an uplink, or a service, by the votes on its targets. Without usable votes the last verdict stays.
func (v *Verdicts) measure(
	u UplinkIndex, of []Target, votes map[TargetID][]Counted, before *Verdict, f *Facts,
) (verdict Verdict, targets []targetVerdict) {
	for i := range of {
		t := &of[i]
		byNode := v.isCountedByNode(*t, votes[t.ID])
		if byNode {
			v.mark(t, votes[t.ID], cmp.Or(before, &verdict).Votes, f)
			verdict.newVoters = before.lastNewVoters(votes[t.ID], f.Now, func(observer string) bool {
				return f.heard(observer, f.Stale/2) && !v.trust[observer][t.family()].blind
			})
		}

		if byNode || f.Upgraded {
			v.explain(t, votes[t.ID], cmp.Or(before, &verdict).Votes, f)
		}

		verdict.Votes = append(verdict.Votes, votes[t.ID]...)
		was := before.historyOf(t.ID, verdict.newVoters, f.Now)
		if found, ok := v.judgeTarget(*t, votes[t.ID], was); ok && v.usesVotes(u, f) {
			targets = append(targets, found)
		}
	}

	blinded := u == NoUplink && slices.ContainsFunc(verdict.Votes, func(c Counted) bool { return c.Fresh && c.Blind })
	unplugged := u == NoUplink && v.trust[f.Self.Name][of[0].family()].unplugged

	// A server's own node reaches it even if nobody else does. So its word alone ends no silence, and is no first verdict.
	onlyItself := len(targets) == 1 && targets[0].state == Up && !slices.ContainsFunc(targets[0].counted, Counted.isOutside)
	withdrawn := func() bool { // the other node would name a closed port, whatever its check
		return len(verdict.Votes) == 1 && len(f.Sheets) == 2 && len(v.unread) == 0 && !v.trust.anyDoubtful() &&
			f.Now.Sub(util.Later(before.Seen, v.reconnected)) > afterReconnect &&
			f.checksDiffer(v.index.roster, of[0].ID)
	}
	switch {
	case onlyItself && len(f.Addresses) > 1 && before.outlasts(verdict.Votes, f.Now) && !withdrawn():
		verdict.useLast(before, false, f.Now)
		verdict.failure = gradeHidden
	case onlyItself && (before == nil || before.Measured == Unknown) && f.Pending != nil && f.Pending(of[0].ID):
		verdict.Reason = "no vote heard yet"
	case len(targets) > 0 && v.improvesByMissingVotes(targets, verdict.Votes, before, f):
		verdict.useLast(before, false, f.Now)
	case len(targets) > 0:
		verdict.conclude(targets, before, f.Now)
		inside := func(c Counted) bool { return f.Upgraded && c.Fresh && !c.Blind && c.Vote.State == VoteUp }
		if verdict.failure == gradeSilent && len(targets[0].counted) == 1 &&
			(u == NoUplink && slices.Contains(v.unread, f.nodeAt(of[0].Addr)) ||
				slices.ContainsFunc(votes[of[0].ID], inside)) {
			verdict.failure = gradeHidden // its node is heard, and would report a failure
		}
		if v.hasLostSight(&of[0], f) {
			verdict.failure = gradeWhenAlone(verdict.failure, targets[0].counted)
		}
		verdict.unreached = onlyItself && unplugged && targets[0].counted[0].Observer == f.Self.Name
	case !v.usesVotes(u, f), blinded && v.Alone != "":
		verdict.useLast(before, true, f.Now)
		verdict.unreached = blinded && !unplugged || u != NoUplink && before != nil && before.unreached
	case before != nil && before.Measured > Up && !before.isSettled(f.Now) &&
		(blinded || slices.ContainsFunc(verdict.Votes, func(c Counted) bool { return c.explained })):
		verdict.Reason = "no usable vote"
	case before != nil && before.Measured != Unknown:
		verdict.useLast(before, false, f.Now)
		verdict.unreached = f.Upgraded && u != NoUplink &&
			slices.ContainsFunc(verdict.Votes, func(c Counted) bool { return c.Fresh && c.Vote.isDead(f.Now) })
	case len(of) == 0:
		verdict.Reason = "no probe address is configured"
	default:
		verdict.Reason = "no vote heard yet"
	}
	return verdict, targets
}

// hasLostSight reports whether the silence of a service may be a cut, because this node has lost all other nodes, too.
func (v *Verdicts) hasLostSight(t *Target, f *Facts) bool {
	return t.ID&serviceBit != 0 && v.Alone != "" && len(f.Addresses) > 1
}

// gradeWhenAlone returns the grade of a failure that no other node can confirm. A bad certificate may be the fault of
// this node, so it must not send clients to a server that may be dead.
func gradeWhenAlone(grade gradeSet, votes []Counted) gradeSet {
	switch {
	case grade == gradeSilent:
		return gradeUnseen
	case grade == gradeWrong && commonFailure(votes, VoteDown).Cause == CauseCertificate:
		return gradePartial
	}
	return grade
}

// conclude fills in the verdict that follows from the verdicts on the targets.
func (v *Verdict) conclude(targets []targetVerdict, before *Verdict, now time.Time) {
	v.Measured, v.Reason = combine(targets)
	v.byOneNode = worstOf(targets).byOneNode
	v.failure = failureOf(targets)
	v.Lossy = targets[0].target.ID&serviceBit != 0 && (targets[0].failsInPart() || targets[0].isSlow())
	v.confirmed, v.answers = before.confirm(targets, now), before.nextAnswers(targets)
	v.Seen = now.Truncate(time.Second)

	v.groupSaysDown = map[string]bool{}
	for _, t := range targets {
		v.Turning = v.Turning || t.turning
		v.accusers = t.addAccusers(v.accusers)
		for i := range t.groups {
			v.groupSaysDown[t.groups[i].name()] = v.groupSaysDown[t.groups[i].name()] || t.groups[i].majorityBad()
		}
	}
}

// combine merges the verdicts on targets into one State. It also returns the reason from the worst verdict. The chart
// above Judge has the rules.
func combine(targets []targetVerdict) (State, string) {
	worst := worstOf(targets)
	reason := worst.reason
	if len(targets) > 1 {
		reason = worst.target.Addr.String() + ": " + reason
	}
	if worst.state != Down {
		return worst.state, reason
	}

	for f := range families {
		of := util.Filter(targets, func(t targetVerdict) bool { return familyOf(t.target.Addr) == f })
		if len(of) > 0 && !slices.ContainsFunc(of, func(t targetVerdict) bool { return t.state != Down }) {
			return Down, reason
		}
	}
	return AtRisk, reason
}

func worstOf(targets []targetVerdict) targetVerdict {
	return slices.MaxFunc(targets, func(a, b targetVerdict) int { return cmp.Compare(a.state, b.state) })
}

// judgeFamilies judges each family separately if the uplink has probe addresses of both. The uplink gets the worse
// state.
func (v *Verdicts) judgeFamilies(u UplinkIndex, targets []Target, b *ballot, before *Verdict, f *Facts) {
	of := byFamily(targets)
	if of[ipv4] == nil || of[ipv6] == nil {
		return
	}

	both := &[families]Verdict{}
	for i := range both {
		both[i] = v.judgeWithHistory(u, of[i], b, before.forFamily(family(i)), f)
	}

	uplink := &v.Uplinks[u]
	uplink.Families = both
	for in := range families {
		if both[in].Measured == Down && both[1-in].Measured != Down {
			uplink.Reason = familyNames[in] + " only: " + uplink.Reason
		}
	}
}

func byFamily(targets []Target) (of [families][]Target) {
	for _, t := range targets {
		of[familyOf(t.Addr)] = append(of[familyOf(t.Addr)], t)
	}
	return of
}

// forFamily returns the verdict for the addresses of one family. If v is nil or has one family, it returns v.
func (v *Verdict) forFamily(f family) *Verdict {
	if v == nil || v.Families == nil {
		return v
	}
	return &v.Families[f]
}

// copyFamilies gives a copied verdict its own Families, so that a change does not affect the original.
func (v *Verdict) copyFamilies() {
	if v.Families != nil {
		v.Families = new(*v.Families)
	}
}

func targetsOf(n *Network, u UplinkIndex) []Target {
	from := slices.IndexFunc(n.targets, func(t Target) bool { return t.Uplink == u })
	if from < 0 {
		return nil
	}
	return n.targets[from : from+len(n.uplinks[u].Probe)]
}

// verdictOn returns the verdict on an uplink of n, or nil. v may belong to another network.
func (v *Verdicts) verdictOn(n *Network, u UplinkIndex) *Verdict {
	if v == nil {
		return nil
	}
	if v.network == n {
		return &v.Uplinks[u]
	}

	for i := range v.Uplinks {
		if v.network.placeOf(UplinkIndex(i)) == n.placeOf(u) {
			return &v.Uplinks[i]
		}
	}
	return nil
}

// drain marks a verdict as drained, in both families.
func (v *Verdict) drain() {
	v.State, v.Ramp = Drained, Ramp{}
	if v.Families != nil {
		v.Families[ipv4].drain()
		v.Families[ipv6].drain()
	}
}

// drainBy marks a verdict as drained by an override. The measured state stays visible in the reason.
func (v *Verdict) drainBy(o Override) {
	v.drain()
	v.Reason = o.String() + "; measured " + v.Measured.String() + ": " + v.Reason // Sprintf is slow with many drains
}

// drainedAddresses returns the active drains of single addresses and hosts.
func (f *Facts) drainedAddresses() map[endpoint]Override {
	drains := make(map[endpoint]Override, len(f.Overrides))
	for _, o := range f.Overrides {
		if e, ok := o.Place.endpoint(); ok && o.Active(f.Now) {
			drains[e] = o
		}
	}
	return drains
}

// leftByName returns, for each name with return=manual, the addresses and colos that its clients have left.
func (f *Facts) leftByName() map[string][]string {
	left := map[string][]string{}
	for _, o := range f.Overrides {
		if name, at, ok := o.Place.Left(); ok && o.Active(f.Now) {
			left[name] = append(left[name], at)
		}
	}
	return left
}
