package steering

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// pastVerdict is an earlier verdict on an uplink. The zero value means none.
type pastVerdict struct {
	measured State
	seen     time.Time
}

// useLast repeats an earlier verdict for an uplink without usable votes. If shared is true, this node is blind and alone. Then it
// repeats the last verdict from the time when it was connected, because later verdicts may come from its own trouble.
func (v *Verdict) useLast(before *Verdict, shared bool, now time.Time) {
	var kept pastVerdict
	switch {
	case before == nil:
	case shared:
		kept = before.lastShared
	default:
		kept = pastVerdict{before.Measured, before.Seen}
	}
	v.Measured, v.Seen, v.Stale = kept.measured, kept.seen, kept.measured != Unknown
	if before != nil {
		v.confirmed, v.answers, v.inherited = before.confirmed, before.answers, before.inherited
		v.failure, v.Lossy = before.failure, before.Lossy && v.Measured == AtRisk && before.failure != 0
	}
	since := ""
	if !kept.seen.IsZero() {
		since = " since " + util.Clock(kept.seen, now)
	}
	switch {
	case !shared:
		v.Reason = "no fresh vote" + since + "; the last verdict stays"
	case v.Stale:
		v.Reason = "this node is blind and alone: no usable vote" + since + "; the last verdict reached with other nodes stays"
	default:
		v.Reason = "this node is blind and alone, and has no earlier verdict that it reached with other nodes"
	}
}

// carryOver copies the valid parts of the previous verdict. If shared is true, this node is connected. Then carryOver also keeps the
// new verdict in lastShared, for the time when the node may be blind and alone.
func (v *Verdict) carryOver(before *Verdict, shared bool, now time.Time) {
	if before == nil {
		before = &Verdict{}
	}
	v.limitChanges(before, now)
	v.State, v.measuredSince, v.lastShared = v.Measured, now, before.lastShared
	if before.Measured == v.Measured {
		v.measuredSince = before.measuredSince
	}
	if shared && !v.Stale && v.Measured != Unknown {
		v.lastShared = pastVerdict{v.Measured, v.Seen}
	}
}

// A verdict changes at most maxChanges times within changeWindow. The last two changes are reserved for getting worse, from up to at
// risk to down. Improvements must wait while only these two are left.
const (
	maxChanges   = 8
	changeWindow = time.Minute
)

// changeTimes lists when a verdict changed within changeWindow, oldest first. It is immutable.
type changeTimes []time.Time

// withinWindow returns the times within the window. It also drops times in the future: they come from a clock that was set back, and
// would never expire.
func (f changeTimes) withinWindow(now time.Time) changeTimes {
	var list changeTimes
	for _, t := range f {
		if age := now.Sub(t); age >= 0 && age < changeWindow {
			list = append(list, t)
		}
	}
	return list
}

// mustWait reports whether an improvement must wait.
func (f changeTimes) mustWait() bool { return len(f) >= maxChanges-2 }

// limitChanges keeps a verdict from changing too often. Unknown counts as up.
//
//	the measured state is               recent changes               the verdict is
//	as good as the last one, or worse   any number                   as measured
//	lossy, and the last one was down    more than two                as before: it only fails a little less
//	better than the last one            fewer than maxChanges-2      as measured
//	better than the last one            maxChanges-2 or more         as before
func (v *Verdict) limitChanges(before *Verdict, now time.Time) {
	v.changes = before.changes.withinWindow(now)
	was, is := max(before.Measured, Up), max(v.Measured, Up)
	switch {
	case is == was:
	case is < was && (v.changes.mustWait() || v.Lossy && len(v.changes) > 2):
		v.Measured, v.Turning = before.Measured, true
		if v.failure == 0 && before.failure != 0 {
			v.failure, v.Lossy = gradeRecovering, v.Measured == AtRisk
		}
		v.Reason = fmt.Sprintf("kept: changed %s in a minute; %s", util.Plural(len(v.changes), "time"), v.Reason)
		if strings.Contains(before.Reason, OneNode) && !strings.Contains(v.Reason, OneNode) {
			v.Reason += "; " + OneNode
		}
	default:
		v.changes = append(v.changes, now)
	}
}

// confirmedFor is how long a simple majority can keep a target down after a full quorum found it down. It is longer than the slowest
// recovery.
const confirmedFor = 10 * time.Minute

// isConfirmed reports whether a full quorum found the target down, at most confirmedFor ago, and the target has stayed down since. A
// node that has just started does not know of this quorum, but agrees with the others again when this time has passed.
func (v *Verdict) isConfirmed(t TargetID, now time.Time) bool {
	if v == nil {
		return false
	}
	at, ok := v.confirmed[t]
	return ok && now.Sub(at) <= confirmedFor
}

// standing is what the past says about a tie of votes.
type standing struct {
	state   VoteState // that a tie keeps: down if the target is confirmed, lossy if it was so, otherwise up
	up      bool      // the last verdict was up
	answers bool      // the failed probes got an answer
	awaits  bool      // further votes are about to come, see lastNewVoters
	met     bool      // a cut has just ended, so the votes are about to change
}

// afterMeeting is how long the votes from the time of a cut take to show that a target answers again.
const afterMeeting = 4 * time.Second

func (v *Verdict) standing(t TargetID, newVoters, met, now time.Time) standing {
	s := standing{awaits: now.Sub(newVoters) < 2*tieDelay, met: now.Sub(met) < afterMeeting}
	s.up = v != nil && v.Measured == Up
	s.answers = v != nil && v.answers
	switch {
	case v.isConfirmed(t, now):
		s.state = VoteDown
	case v != nil && v.Lossy:
		s.state = VoteLossy
	}
	return s
}

// lastNewVoters returns when the voters last changed so that further votes are to be expected, as during an edit: a node
// that can vote lost its up vote, or the first vote of a node on a new check is bad. v is the previous verdict, and may
// be nil.
func (v *Verdict) lastNewVoters(votes []Counted, now time.Time, canVote func(observer string) bool) time.Time {
	if v == nil {
		return time.Time{}
	}

	lacks := func(list []Counted, c Counted) bool {
		return !slices.ContainsFunc(list, func(other Counted) bool { return other.Observer == c.Observer })
	}
	left := func(c Counted) bool { return c.Vote.State == VoteUp && lacks(votes, c) && canVote(c.Observer) }
	joined := func(c Counted) bool { return c.Vote.State != VoteUp && lacks(v.Votes, c) }
	if slices.ContainsFunc(v.Votes, left) || v.former != 0 && slices.ContainsFunc(votes, joined) {
		return now
	}
	return v.newVoters
}

func (f *Facts) hearsOnTime(observer string) bool {
	return slices.ContainsFunc(f.Sheets, func(h Heard) bool { return h.Sheet.Observer == observer && h.Age <= f.Stale/2 })
}

// confirm returns when a full quorum last found each target down.
//
//	the target is                                   last full quorum
//	not down                                        -
//	down, with a full quorum                        now
//	down, because it was confirmed before           as before
func (v *Verdict) confirm(targets []targetVerdict, now time.Time) map[TargetID]time.Time {
	var list map[TargetID]time.Time
	for _, t := range targets {
		if t.state != Down {
			continue
		}
		if list == nil {
			list = map[TargetID]time.Time{}
		}
		if list[t.target.ID] = now; t.byHistory {
			list[t.target.ID] = v.confirmed[t.target.ID]
		}
	}
	return list
}

// Ramp is the gradual return of clients to an uplink that recovered. The zero value means that all clients are back.
type Ramp struct {
	Start, End time.Time
	Back       uint8 // number of slices that are back, from slice 0 on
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
	return fmt.Sprintf("clients return until %s: %d of %d slices are back", util.Clock(r.End, now), r.Back, Slices)
}

// targetRamp returns the ramp of a target that is up. It depends on votes alone, so that it is the same on all nodes.
// It considers only the votes that say up. Such a vote rose if its observer saw the target down before.
//
//	Facts.Ramp is 0                                                   no ramp
//	at most half of the votes rose                                    no ramp
//	the ramp would be over                                            no ramp
//	it would start in the future, by more time than a ramp takes      no ramp: a clock is wrong
//	it would start in the future                                      it starts now
//	otherwise                                                         it starts at the median of the times at which votes rose
//
// After one fall, the ramp takes the time Facts.Ramp. Each further fall doubles this time, up to maxRampFactor times
// Facts.Ramp. The number of falls is the median of the votes that rose.
func targetRamp(counted []Counted, f Facts) Ramp {
	up := 0
	var rose []Vote
	for _, c := range counted {
		if c.Vote.State != VoteUp {
			continue
		}
		up++
		if c.Vote.Rose {
			rose = append(rose, c.Vote)
		}
	}
	if f.Ramp <= 0 || 2*len(rose) <= up {
		return Ramp{}
	}
	start := median(rose, func(a, b Vote) int { return a.Since.Compare(b.Since) }).Since
	falls := median(rose, func(a, b Vote) int { return int(a.Falls) - int(b.Falls) }).Falls
	length := f.Ramp * maxRampFactor
	if falls <= 4 { // the fifth fall would make it 16 times as long
		length = min(length, f.Ramp<<(max(falls, 1)-1))
	}
	if start.Sub(f.Now) > length {
		return Ramp{}
	}
	if start.After(f.Now) {
		start = f.Now
	}
	gone := f.Now.Sub(start)
	if gone >= length {
		return Ramp{}
	}
	return Ramp{Start: start, End: start.Add(length), Back: uint8(Slices * gone / length)}
}

// median returns the lower median of a list that is not empty.
func median[T any](list []T, compare func(a, b T) int) T {
	return slices.SortedFunc(slices.Values(list), compare)[(len(list)-1)/2]
}

// uplinkRamp returns the ramp of an uplink. Once a ramp has begun, it runs to its end, so that clients that have
// returned are not sent away again. Later votes do not change it, because lossy votes, and those of an observer that
// has just started, do not tell when the uplink recovered.
//
//	the uplink is       a ramp is under way    the ramp is
//	down, or unknown    any                    none
//	up or at risk       yes                    the same ramp, until it ends
//	up or at risk       no, and it was lossy   from now, for Facts.Ramp; judgeLoss ends it if the uplink is still lossy
//	up                  no                     the ramp of the target whose ramp ends last
//	at risk             no                     none
//
// The end of a drain starts no ramp, and ends a ramp that began earlier: operators expect their commands to work at
// once.
func uplinkRamp(n *Network, u UplinkIndex, measured State, targets []targetVerdict, before *Verdict, f Facts) Ramp {
	var r Ramp
	switch {
	case f.Ramp <= 0 || measured != Up && measured != AtRisk:
	case before != nil && before.Ramp.atTime(f.Now).Active():
		r = before.Ramp.atTime(f.Now)
	case before != nil && before.Lossy:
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
		places = append(places, Service{Target: targets[0].target}.Place())
	}
	if lastUndrained(places, f.Overrides, f.Now).After(r.Start) {
		return Ramp{}
	}
	return r
}

// atTime returns the ramp at a later time, or none if it is over.
func (r Ramp) atTime(now time.Time) Ramp {
	if !r.End.After(now) {
		return Ramp{}
	}
	r.Back = uint8(Slices * max(now.Sub(r.Start), 0) / r.End.Sub(r.Start))
	return r
}
