package steering

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leeward/internal/util"
)

// This file has the four ways in which earlier verdicts affect a new one. They decide close votes (targetHistory),
// replace missing votes (useLast), and delay an improvement (limitChanges). If nothing has changed, Judge reuses them
// (findKept).

// targetHistory has the facts from earlier verdicts that decide a close vote on a target.
type targetHistory struct {
	state    VoteState // a tie keeps this: down if the target is confirmed down, lossy if it was lossy, else up
	up, down bool      // the last verdict
	answers  bool      // the failed probes got an answer
	ramping  bool      // it has just recovered
	awaits   bool      // further votes are expected, see lastNewVoters
}

// afterReconnect is how long votes need, after a network partition has ended, to show that a target answers again.
const afterReconnect = 4 * time.Second

// historyOf returns the history of a target. v is the previous verdict, and may be nil.
func (v *Verdict) historyOf(t TargetID, newVoters, now time.Time) targetHistory {
	s := targetHistory{awaits: now.Sub(newVoters) < 2*tieDelay}
	s.up, s.down = v != nil && v.Measured == Up, v != nil && v.Measured == Down
	s.answers, s.ramping = v != nil && v.answers, v != nil && v.Ramp.Active()

	switch {
	case v.isConfirmed(t, now),
		v != nil && (v.Stale && v.failure == gradeHidden && !v.Lossy || v.unreached && v.Measured == Unknown):
		s.state = VoteDown
	case v != nil && v.Lossy:
		s.state = VoteLossy
	}
	return s
}

// lastNewVoters returns the time of the last sign that more votes will arrive soon, as happens during an edit. One sign
// is that a node's up vote disappears, although the node can vote. The other is that a node's first vote on a new check
// is not up. v is the previous verdict, and may be nil.
func (v *Verdict) lastNewVoters(votes []Counted, now time.Time, canVote func(observer string) bool) time.Time {
	if v == nil {
		return time.Time{}
	}

	lacks := func(list []Counted, c Counted) bool { return voteOf(list, c.Observer).Observer == "" }
	left := func(c Counted) bool { return c.Vote.State == VoteUp && lacks(votes, c) && canVote(c.Observer) }
	joined := func(c Counted) bool { return c.Vote.State != VoteUp && lacks(v.Votes, c) }

	if slices.ContainsFunc(v.Votes, left) || v.former != 0 && slices.ContainsFunc(votes, joined) {
		return now
	}
	return v.newVoters
}

// confirmedFor is how long a target counts as confirmed down after a quorum found it down. During this time a majority
// keeps it down, even if another upstream could explain the votes (see countQuorum). It is longer than the slowest
// recovery.
const confirmedFor = 10 * time.Minute

// isConfirmed reports whether a full quorum found the target down within confirmedFor, and the target has stayed down
// since. A node that has just started does not know of that quorum. It agrees with the others again after confirmedFor
// at the latest.
func (v *Verdict) isConfirmed(t TargetID, now time.Time) bool {
	return v != nil && !v.confirmed[t].IsZero() && now.Sub(v.confirmed[t]) <= confirmedFor
}

// confirm returns when a full quorum last found each target down.
//
//	the target is                                   last full quorum
//	not down                                        -
//	down, with a full quorum                        now
//	down, because it was confirmed before           as before
func (v *Verdict) confirm(targets []targetVerdict, now time.Time) map[TargetID]time.Time {
	var list map[TargetID]time.Time
	for _, t := range util.Filter(targets, func(t targetVerdict) bool { return t.state == Down }) {
		if list == nil {
			list = map[TargetID]time.Time{}
		}
		if list[t.target.ID] = now; t.byHistory {
			list[t.target.ID] = v.confirmed[t.target.ID]
		}
	}
	return list
}

// outlasts reports whether the closed port in v, the previous verdict, still holds although no vote from outside the
// server counts. That is so for confirmedFor, if the observers are gone, or if their own trouble has begun much later.
// What this node has found alone, it can also end alone.
func (v *Verdict) outlasts(votes []Counted, now time.Time) bool {
	if v == nil || v.Measured <= Up || v.lastConnected.measured == Up || v.answers && v.failure != gradeHidden ||
		v.failure == gradeRecovering || now.Sub(v.Seen) > confirmedFor {
		return false
	}
	return !slices.ContainsFunc(votes, func(c Counted) bool {
		return c.Fresh && c.isOutside() && (!v.isSettled(now) || c.Doubt != "" || c.Vote.worksAgain())
	})
}

// addAccusers adds to a list the observers that have taken the target down, and still find it failing.
func (t *targetVerdict) addAccusers(list []string) []string {
	for _, c := range t.counted {
		if t.state == Down && c.Vote.State == VoteDown && c.Vote.Cause != 0 && !c.Blind && !c.doubted {
			list = util.AppendNew(list, c.Observer)
		}
	}
	return list
}

// improvesByMissingVotes reports whether a down verdict would end only because a node can no longer probe, for example
// because it is overloaded. The verdict then stays until a vote rises, for confirmedFor at most. Nodes that were cut
// off, or have another check, remove their votes on purpose.
func (v *Verdicts) improvesByMissingVotes(targets []targetVerdict, votes []Counted, before *Verdict, f *Facts) bool {
	if before == nil || before.Measured != Down || worstOf(targets).state == Down {
		return false
	}
	if !f.AwaitsVotes || v.hasJustJoined() || f.Now.Sub(before.Seen) > confirmedFor {
		return false
	}
	id := targets[0].target.ID
	if id&serviceBit != 0 && f.checksDiffer(v.index.roster, id) {
		return false
	}

	isMissing := func(observer string) bool {
		return f.heard(observer, f.Stale) && voteOf(votes, observer).Observer == ""
	}
	hasRisen := func(c Counted) bool {
		isNews := slices.Contains(before.accusers, c.Observer) || c.Vote.Since.After(before.Seen)
		return c.Fresh && c.Vote.Cause == 0 && isNews
	}
	return slices.ContainsFunc(before.accusers, isMissing) && !slices.ContainsFunc(votes, hasRisen)
}

// isSettled reports whether a verdict is too old to be the work of an observer whose fault shows only now.
func (v *Verdict) isSettled(now time.Time) bool {
	return now.Sub(v.measuredSince) > sameTrouble
}

// wasMistake reports whether a lossy verdict that ends now was a mistake: no real loss is forgotten so soon. After
// earlier changes, only the shortest counts as one, because the ramp also calms a verdict that comes and goes.
func (v *Verdict) wasMistake(now time.Time) bool {
	isFirst := len(v.changes) > 0 && now.Sub(v.changes[0]) < sameTrouble
	return isFirst || now.Sub(v.Since) < time.Second
}

// pastVerdict is an earlier verdict on an uplink. The zero value means none.
type pastVerdict struct {
	measured State
	seen     time.Time
}

// useLast repeats an earlier verdict, because there are no usable votes. isolated is true if this node is blind and
// alone. useLast then repeats the last verdict made while connected, because the node's own failure may have caused
// later verdicts.
func (v *Verdict) useLast(before *Verdict, isolated bool, now time.Time) {
	var kept pastVerdict
	switch {
	case before == nil:
	case isolated:
		kept = before.lastConnected
	default:
		kept = pastVerdict{before.Measured, before.Seen}
	}

	v.Measured, v.Seen, v.Stale = kept.measured, kept.seen, kept.measured != Unknown
	if before != nil {
		v.accusers = before.accusers
		v.confirmed, v.answers, v.inherited = before.confirmed, before.answers, before.inherited
		v.failure, v.Lossy = before.failure, before.Lossy && v.Measured == AtRisk && before.failure != 0
	}

	since := ""
	if !kept.seen.IsZero() {
		since = " since " + util.Clock(kept.seen, now)
	}

	switch {
	case !isolated:
		v.Reason = "no fresh vote" + since + "; the last verdict stays"
	case v.Stale:
		v.Reason = "this node is blind and alone: no usable vote" + since +
			"; the last verdict reached with other nodes stays"
	default:
		v.Reason = "this node is blind and alone, and has no earlier verdict that it reached with other nodes"
	}
}

// carryOver copies the times that are still valid from the previous verdict. If this node is connected to nodes outside
// its colo, carryOver also saves the new verdict in lastConnected, for use when the node is blind and alone.
func (v *Verdict) carryOver(before *Verdict, connected, upgraded bool, now time.Time) {
	v.State, v.measuredSince, v.lastConnected = v.Measured, now, before.lastConnected
	if before.Measured == v.Measured {
		v.measuredSince = before.measuredSince
	}
	if connected && !v.Stale && v.Measured != Unknown {
		v.lastConnected = pastVerdict{v.Measured, v.Seen}
	} else if !connected && upgraded && v.failure&(gradeSilent|gradeUnseen) != 0 && v.lastConnected.measured == Down {
		v.failure = gradeRefused // worse than a silence that began with the cut
	}
}

// cutCount counts how often in a row a target fell silent together with the other nodes, while clients still reached
// this node. The others overrule each such failure when they are heard again, so no recovery delay grows.
type cutCount struct {
	times int
	last  time.Time
}

// next returns the count after a new verdict. Half a minute without a cut ends the row.
func (c cutCount) next(v, before *Verdict, f *Facts) cutCount {
	if f.Now.Sub(c.last).Abs() > changeWindow/2 {
		c = cutCount{}
	}
	if v.Silent() && !v.Recovering() && f.Asked != [2]time.Time{} {
		if c.last = f.Now; before.Measured != Down {
			c.times++
		}
	}
	return c
}

// limitChanges keeps a verdict from changing too often. Unknown counts as up.
//
//	the measured state is               recent changes               the verdict is
//	as good as the last one, or worse   any number                   as measured
//	better than the last one            three cuts (cutCount)        as before
//	up                                  excused (excusesChanges)     as measured
//	lossy, and the last one was down    over two, or a second fall   as before: it only fails a little less
//	better than the last one            fewer than maxChanges-2      as measured
//	better than the last one            maxChanges-2 or more         as before
func (v *Verdict) limitChanges(before *Verdict, excused bool, now time.Time) {
	v.changes = before.changes.withinWindow(now)
	was, is := max(before.Measured, Up), max(v.Measured, Up)
	flaps := len(v.changes) > 2 || slices.ContainsFunc(v.Votes, func(c Counted) bool { return c.Vote.Falls > 1 })

	switch cut := v.cuts.times >= several; {
	case is == was, is == Up && excused && !cut:
	case is < was && (v.changes.mustWait() || v.Lossy && flaps || cut):
		v.Measured, v.Turning = before.Measured, true
		if v.failure == 0 && before.failure != 0 {
			v.failure, v.Lossy = gradeRecovering, v.Measured == AtRisk
		}

		v.Reason = "kept: changed too often; " + v.Reason
		if before.byOneNode && !v.byOneNode {
			v.byOneNode = true
			v.Reason += "; " + OneNode
		}
	default:
		v.changes = append(v.changes, now)
	}
}

// excusesChanges reports whether the recent changes of a verdict were the work of one observer: of this node while it
// was alone, or of the only one among at least three that has not voted up all the time. A colo is one observer.
func (v *Verdicts) excusesChanges(changes changeTimes, votes []Counted) bool {
	var all, unsteady few[string]
	for i := 0; i < len(votes) && len(changes) > 0; i++ {
		c, name := &votes[i], cmp.Or(votes[i].Colo, votes[i].Observer)
		if all.add(name); !c.Fresh || c.isBad() || c.Vote.Since.After(changes[0].Add(-sameTrouble)) {
			unsteady.add(name)
		}
	}
	return len(all) == several && len(unsteady) == 1 || v.hasJustJoined() && v.Alone == "" && v.self != ""
}

// A verdict changes at most maxChanges times within changeWindow. The last two changes are reserved for getting worse,
// from up to at risk to down. Improvements must wait while only these two are left.
const (
	maxChanges   = 8
	changeWindow = time.Minute
)

// changeTimes lists when a verdict changed within changeWindow, oldest first. It is immutable.
type changeTimes []time.Time

// withinWindow returns the times within changeWindow. It also drops times in the future, which appear if the clock is
// set back, and would not expire.
func (f changeTimes) withinWindow(now time.Time) changeTimes {
	return util.Filter(f, func(t time.Time) bool { return !t.After(now) && now.Sub(t) < changeWindow })
}

// mustWait reports whether an improvement must wait.
func (f changeTimes) mustWait() bool { return len(f) >= maxChanges-2 }

const (
	// settleTime is added to Facts.Stale. Once a vote is older than the sum, its age no longer affects a verdict.
	settleTime = 3 * time.Second
	// keepTime is how long Judge reuses a verdict. The limit keeps the times in the verdict recent. Some verdicts are
	// reused up to twice as long, to spread the work.
	keepTime = 10 * time.Second
)

// basis records the input from which the verdicts on services were made. It is immutable.
type basis struct {
	sheets []Heard
	common string // all other input as text, except for the time and the roster
}

// keptUntil returns until when Judge may reuse a new verdict on a service, provided that the votes and other input stay
// the same.
func (s *ServiceVerdict) keptUntil(f *Facts) time.Time {
	recent := func(c Counted) bool { return f.Now.Sub(c.Vote.Since) < f.Stale+settleTime }
	allUp := s.State == Up && !slices.ContainsFunc(s.Votes, Counted.isBad)
	mayChange := f.Now.Sub(s.newVoters) < settleTime || s.Ramp.Active() || s.Turning || s.State == Drained
	if allUp || mayChange || slices.ContainsFunc(s.Votes, recent) {
		return time.Time{}
	}
	return f.Now.Add(keepTime + time.Duration(s.ID%TargetID(keepTime)))
}

// findKept sets v.basis, and returns the sorted IDs of the services that keep their previous verdict.
//
// In a mass failure, tens of thousands of services are down, and few of them change from one judgement to the next. So
// Judge reuses a verdict if its votes are the same, unless time alone could change it.
func findKept(v *Verdicts, f *Facts, blind map[string]bool) (kept []TargetID) {
	if len(f.Services) <= fewServices {
		return nil
	}

	common := fmt.Append(nil, v.Alone, v.hasJustJoined(), v.legacy, blind, v.trust, f.Stale, f.Ramp, f.Map)
	for _, h := range f.Sheets {
		common = fmt.Append(common, h.Sheet.Observer, h.Sheet.Colo, h.Age <= f.Stale, h.Bulletin != nil)
	}
	v.basis = basis{slices.Clone(f.Sheets), string(common)}

	old := f.Before
	if old == nil || old.basis.common != v.basis.common || old.network != v.network ||
		old.index.roster != v.index.roster ||
		len(old.badBorders[ipv4])+len(old.badBorders[ipv6]) > 0 {
		return nil
	}

	changed, buckets := v.basis.changesSince(&old.basis)
	for e := range f.drainedAddresses() {
		for _, s := range v.index.roster.with(e) {
			changed[s.ID] = true
		}
	}
	for i := range old.Services {
		s := &old.Services[i]
		if left := s.kept.Sub(f.Now); left > 0 && left <= 2*keepTime && !changed[s.ID] && !buckets[s.ID.Bucket()] {
			kept = append(kept, s.ID)
		}
	}
	return kept
}

// changesSince returns the targets and buckets on which votes may have changed. b and old must have the same observers.
func (b *basis) changesSince(old *basis) (targets map[TargetID]bool, buckets [Buckets]bool) {
	targets = map[TargetID]bool{}
	for i, h := range b.sheets {
		was := old.sheets[i]
		addDifferences(targets, was.Sheet.Votes, h.Sheet.Votes)
		if h.Bulletin == was.Bulletin {
			continue
		}

		addDifferences(targets, was.Bulletin.Votes, h.Bulletin.Votes)
		for j := range buckets {
			buckets[j] = buckets[j] || was.Bulletin.Buckets[j] != h.Bulletin.Buckets[j]
		}
	}
	return targets, buckets
}

// addDifferences adds the targets on which two lists of votes differ. If the lists are not sorted, it may also add
// other targets.
func addDifferences(targets map[TargetID]bool, a, b []Vote) {
	for len(a)+len(b) > 0 {
		switch {
		case len(a) > 0 && len(b) > 0 && a[0] == b[0]:
			a, b = a[1:], b[1:]
		case len(b) == 0 || len(a) > 0 && a[0].Target < b[0].Target:
			targets[a[0].Target], a = true, a[1:]
		default:
			targets[b[0].Target], b = true, b[1:]
		}
	}
}

// keeps reports whether the earlier verdict on a service stays, so that its votes need not be counted.
func (b *ballot) keeps(id TargetID) bool {
	_, found := slices.BinarySearch(b.kept, id)
	return found
}

// Ramp is the gradual return of clients to an uplink that recovered. The zero value means that all clients are back.
type Ramp struct {
	Start, End time.Time
	Back       uint8 // number of slices of clients that have returned, counted from slice 0
}

// maxRampFactor limits the length of a ramp, as a multiple of Facts.Ramp.
const maxRampFactor = 10

// Active reports whether some clients are not back yet.
func (r Ramp) Active() bool { return !r.End.IsZero() }

// slicesBack returns how many slices are back.
func (r Ramp) slicesBack() uint8 {
	if r.Active() {
		return r.Back
	}
	return Slices
}

// summary describes the progress of a ramp.
func (r Ramp) summary(now time.Time) string {
	return fmt.Sprintf("clients return until %s: %d %% are back", util.Clock(r.End, now), int(r.Back)*100/Slices)
}

// atTime returns the ramp at a later time, or none if it is over.
func (r Ramp) atTime(now time.Time) Ramp {
	if !r.End.After(now) {
		return Ramp{}
	}
	r.Back = uint8(Slices * max(now.Sub(r.Start), 0) / r.End.Sub(r.Start))
	return r
}

// uplinkRamp returns the ramp of an uplink. Once a ramp has begun, it runs to its end, so that clients that have
// returned are not sent away again. Later votes do not change it, because they may not show when the uplink recovered:
// a vote may be lossy, or its observer may have just started.
//
//	the uplink is       a ramp is under way    the ramp is
//	down, or unknown    any                    none
//	up or at risk       yes                    the same ramp, until it ends
//	up or at risk       no, and it was lossy   from now, for Facts.Ramp; judgeLoss ends it if the uplink is still lossy
//	up                  no                     the ramp of the target whose ramp ends last
//	at risk             no                     none
//
// A loss that was a mistake starts no ramp. The end of a drain starts no ramp, and ends a ramp that began earlier:
// operators expect their commands to work at once.
func uplinkRamp(n *Network, u UplinkIndex, measured State, targets []targetVerdict, before *Verdict, f Facts) Ramp {
	var r Ramp
	switch {
	case f.Ramp <= 0 || measured != Up && measured != AtRisk:
	case before != nil && before.Ramp.atTime(f.Now).Active():
		r = before.Ramp.atTime(f.Now)
	case before != nil && before.Lossy && (u != NoUplink || !before.Stale && !before.wasMistake(f.Now)):
		r = Ramp{Start: f.Now, End: f.Now.Add(f.Ramp)}
	case measured == Up:
		for _, t := range targets {
			if of := targetRamp(t.counted, f); of.End.After(r.End) {
				r = of
			}
		}
	}

	if !r.Active() {
		return r
	}

	places := n.placesOf(u)
	if len(targets) == 1 && targets[0].target.ID&serviceBit != 0 {
		places = append(places, Service{Target: targets[0].target}.Places()...)
	}
	if lastUndrained(places, f.Overrides, f.Now).After(r.Start) {
		return Ramp{}
	}
	return r
}

// targetRamp returns the ramp of a target that is up. It depends on votes alone, so that it is the same on all nodes.
// It uses only the up votes. Such a vote "rose" if its observer saw the target down before. The target's own node may
// have missed the failure, so it counts only if it rose.
//
//	Facts.Ramp is 0                                                   no ramp
//	at most half of the votes rose                                    no ramp
//	the ramp would be over                                            no ramp
//	it would start in the future, by more time than a ramp takes      no ramp: a clock is wrong
//	it would start in the future                                      it starts now
//	otherwise                                                         it starts at the median time at which votes rose
//
// After one failure, the ramp takes the time Facts.Ramp. Each further failure doubles this time, up to maxRampFactor
// times Facts.Ramp. The number of failures is the median of Vote.Falls among the votes that rose.
func targetRamp(counted []Counted, f Facts) Ramp {
	up := util.Filter(counted, func(c Counted) bool { return c.Vote.State == VoteUp && (c.isOutside() || c.Vote.Rose) })
	rose := util.Filter(util.Map(up, func(c Counted) Vote { return c.Vote }), func(v Vote) bool { return v.Rose })
	if f.Ramp <= 0 || 2*len(rose) <= len(up) {
		return Ramp{}
	}

	start := median(rose, func(a, b Vote) int { return a.Since.Compare(b.Since) }).Since
	falls := median(rose, func(a, b Vote) int { return int(a.Falls) - int(b.Falls) }).Falls
	length := f.Ramp * min(maxRampFactor, time.Duration(1)<<min(max(falls, 1)-1, maxRampFactor))

	if start.Sub(f.Now) > length {
		return Ramp{}
	}
	if start.After(f.Now) {
		start = f.Now
	}
	return Ramp{Start: start, End: start.Add(length)}.atTime(f.Now)
}

// median returns the lower median of a list that is not empty.
func median[T any](list []T, compare func(a, b T) int) T {
	return slices.SortedFunc(slices.Values(list), compare)[(len(list)-1)/2]
}
