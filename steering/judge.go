package steering

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"leeward/internal/util"
)

// Facts is the input of Judge.
type Facts struct {
	Sheets    []Heard                 // of all observers, including this node
	Preempt   bool                    // steering.preempt: decides where demand goes
	Regions   *Regions                // regions whose demand is distributed over the colos; nil: no colo has a capacity or a load
	Services  []Service               // of all names, as returned by Services
	Locate    func(netip.Addr) Site   // locates a service outside all colos; nil: none is known
	HostsAt   map[string]Point        // where the addresses of hosts are
	Flaws     map[TargetID]Flaw       // of hosts, by service or HostID; it must not change later
	Map       Digest                  // of Locate and HostsAt; while it is that of Before, only new services are located
	Overrides []Override              // all known overrides, including those that have ended
	Before    *Verdicts               // previous verdicts, of this or another network; nil: none
	Self      Member                  // this node
	Addresses map[string][]netip.Addr // of the hosts of the observers, as far as known
	Pending   func(TargetID) bool     // reports whether this node waits for the first result of a service; may be nil
	Stale     time.Duration           // votes are fresh while their sheet is at most this old
	Ramp      time.Duration           // duration of the ramp after the first fall; 0: all clients return at once
	Now       time.Time               // present time, which determines the active drains, and the times of new changes
}

// Judge computes the verdicts on all uplinks, upstreams and services from votes and drains. The targets of an uplink
// are judged by address family, because a client of one family cannot use addresses of the other. Targets without a
// fresh vote are ignored:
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
	v := &Verdicts{network: n, Uplinks: make([]Verdict, len(n.uplinks)), calm: f.indexServices(), now: f.Now}
	f.Sheets = util.Map(f.Sheets, Heard.sorted)
	f.Sheets = v.translate(&f)
	f.Sheets = withoutDeadWitnesses(n, &f)
	v.unread = util.Map(util.Filter(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale && h.Bulletin == nil }),
		func(h Heard) string { return h.Sheet.Observer })
	v.legacy, v.left, v.flaws = !f.allReportLosses(), f.leftByName(), f.Flaws
	blind := observersWhere(n, f.Sheets, visibility.blind)
	if forAddresses := v.findSights(&f); len(n.colos) == 0 {
		blind = forAddresses
	}
	v.findIsolation(f, blind)
	if old := f.Before; old != nil {
		if v.met = old.met; v.Alone == "" && old.Alone != "" && f.Now.Sub(old.aloneSince) > time.Second {
			v.met = f.Now
		}
	}
	v.hearsOthers = f.Self.Name != "" && v.Alone == ""
	if v.isConnected() {
		blind = observersWhere(n, f.Sheets, visibility.cutOff)
	}
	if !v.legacy {
		addImpaired(n, blind, &f)
	}
	b := v.collectVotes(f, blind)
	if !v.legacy {
		v.judgePaths(b)
	}
	for u := range v.Uplinks {
		before, targets := f.Before.verdictOn(n, UplinkIndex(u)), targetsOf(n, UplinkIndex(u))
		v.Uplinks[u] = v.judgeTargets(UplinkIndex(u), targets, b, before, &f)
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
	for u := range v.Uplinks {
		verdict := &v.Uplinks[u]
		if o := n.drainOn(UplinkIndex(u), f.Overrides, f.Now); o != nil {
			verdict.drain()
			verdict.Reason = fmt.Sprintf("%s; measured %s: %s", o, verdict.Measured, verdict.Reason)
		}
		if verdict.Ramp.Active() {
			verdict.Reason += "; " + verdict.Ramp.summary(f.Now)
		}
		verdict.Since = f.Now
		if before := f.Before.verdictOn(n, UplinkIndex(u)); before != nil && before.State == verdict.State {
			verdict.Since = before.Since
		}
	}
	var previous *allocation
	if f.Before != nil {
		previous = f.Before.allocation
	}
	v.loads = coloLoads(n, &f)
	return v.finish(n, newAllocationInput(n, &f, v.loads), previous)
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

func byFamily(targets []Target) (of [families][]Target) {
	for _, t := range targets {
		of[familyOf(t.Addr)] = append(of[familyOf(t.Addr)], t)
	}
	return of
}

// forFamily returns the verdict for addresses of a family. If only one family is probed, this is the verdict on the uplink.
func (v *Verdict) forFamily(f family) *Verdict {
	if v.Families == nil {
		return v
	}
	return &v.Families[f]
}

// familyBefore is like forFamily, for a previous verdict that may be nil.
func (v *Verdict) familyBefore(f family) *Verdict {
	if v == nil {
		return nil
	}
	return v.forFamily(f)
}

// judgeFamilies judges each family separately if the uplink has probe addresses of both. The uplink gets the worse state.
func (v *Verdicts) judgeFamilies(u UplinkIndex, targets []Target, b *ballot, before *Verdict, f *Facts) {
	of := byFamily(targets)
	if of[ipv4] == nil || of[ipv6] == nil {
		return
	}
	both := &[families]Verdict{}
	for i := range both {
		both[i] = v.judgeTargets(u, of[i], b, before.familyBefore(family(i)), f)
	}
	uplink := &v.Uplinks[u]
	uplink.Families = both
	if down4 := both[ipv4].Measured == Down; down4 != (both[ipv6].Measured == Down) {
		worse := ipv6
		if down4 {
			worse = ipv4
		}
		uplink.Reason = familyNames[worse] + " only: " + uplink.Reason
	}
}

// judgeTargets returns the verdict that follows from some targets of an uplink, and from the previous verdict.
func (v *Verdicts) judgeTargets(u UplinkIndex, targets []Target, b *ballot, before *Verdict, f *Facts) Verdict {
	verdict, found := v.measure(u, targets, b.votes, before, f)
	verdict.carryOver(before, v.Alone == "", f.Now)
	if len(targets) == 0 || targets[0].ID&serviceBit == 0 {
		verdict.Lossy = false // for an uplink, only the findings of loss decide this
	}
	verdict.Ramp = uplinkRamp(v.network, u, verdict.Measured, found, before, *f)
	return verdict
}

// measure judges an uplink, or a service, by the votes on its targets. Without usable votes the last verdict stays.
func (v *Verdicts) measure(u UplinkIndex, of []Target, votes map[TargetID][]Counted, before *Verdict, f *Facts) (verdict Verdict, targets []targetVerdict) {
	for i := range of {
		t := &of[i]
		if v.countsNodes(*t, votes[t.ID]) {
			v.sights.mark(t, votes[t.ID], f.Addresses)
			verdict.newVoters = before.lastNewVoters(votes[t.ID], f.Now, func(observer string) bool {
				return f.hearsOnTime(observer) && !v.sights[observer][t.family()].blind
			})
		}
		verdict.Votes = append(verdict.Votes, votes[t.ID]...)
		if found, ok := v.judgeTarget(*t, votes[t.ID], before.standing(t.ID, verdict.newVoters, v.met, f.Now)); ok && v.usesVotes(u) {
			targets = append(targets, found)
		}
	}

	blinded := u == NoUplink && slices.ContainsFunc(verdict.Votes, func(c Counted) bool { return c.Fresh && c.Blind })
	switch {
	case len(targets) > 0:
		verdict.conclude(targets, before, f.Now)
	case !v.usesVotes(u), blinded && v.Alone != "":
		verdict.useLast(before, true, f.Now)
		verdict.unreached = blinded
	case before != nil && before.Measured != Unknown:
		verdict.useLast(before, false, f.Now)
	case len(of) == 0:
		verdict.Reason = "no probe address is configured"
	default:
		verdict.Reason = "no vote heard yet"
	}
	return verdict, targets
}

// conclude fills in the verdict that follows from the verdicts on the targets.
func (v *Verdict) conclude(targets []targetVerdict, before *Verdict, now time.Time) {
	v.Measured, v.Reason = combine(targets)
	v.failure = failureOf(targets)
	v.Lossy = v.Measured == AtRisk && targets[0].target.ID&serviceBit != 0 && targets[0].failsInPart()
	v.confirmed, v.answers = before.confirm(targets, now), before.nextAnswers(targets)
	v.Seen = now.Truncate(time.Second)
	v.groupSaysDown = map[string]bool{}
	for _, t := range targets {
		v.Turning = v.Turning || t.turning
		for i := range t.groups {
			v.groupSaysDown[t.groups[i].name()] = v.groupSaysDown[t.groups[i].name()] || t.groups[i].majorityBad()
		}
	}
}

// combine returns the state of an uplink with these targets, and the reason of the target that decides.
func combine(targets []targetVerdict) (State, string) {
	worst := slices.MaxFunc(targets, func(a, b targetVerdict) int { return cmp.Compare(a.state, b.state) })
	reason := worst.reason
	if len(targets) > 1 {
		reason = worst.target.Addr.String() + ": " + reason
	}
	if worst.state != Down {
		return worst.state, reason
	}
	for _, is4 := range []bool{true, false} {
		of, down := 0, 0
		for _, t := range targets {
			if t.target.Addr.Is4() == is4 {
				of++
				if t.state == Down {
					down++
				}
			}
		}
		if of > 0 && down == of {
			return Down, reason
		}
	}
	return AtRisk, reason
}

// copyFamilies gives a copied verdict its own Families, so that a change does not affect the original.
func (v *Verdict) copyFamilies() {
	if v.Families != nil {
		both := *v.Families
		v.Families = &both
	}
}

// drain marks a verdict as drained, in both families.
func (v *Verdict) drain() {
	v.State, v.Ramp = Drained, Ramp{}
	if v.Families != nil {
		v.Families[ipv4].drain()
		v.Families[ipv6].drain()
	}
}
