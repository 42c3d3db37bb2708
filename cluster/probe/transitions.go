package probe

import (
	"cmp"
	"time"

	"leeward/steering"
)

// nextState returns the state after a result was counted, or false while there is no vote. A slow success counts as a
// success, except for the share of losses. The first matching row applies:
//
//	vote                                    results                                                      new vote
//	none, up or lossy                       enough consecutive failures                                  down
//	none, presumed down                     a failure, after twice the probes to rise or fall            down
//	none, presumed down                     Check.Rise consecutive regular successes                     up
//	none, presumed down                     other                                                        none
//	none                                    a success                                                    up
//	none                                    other                                                        none
//	up                                      more than 30 % of the last 30 probes lost                    lossy
//	up, or down and the last probe passed   the lossScore has reached lossyScore                         lossy
//	lossy                                   less than 10 % of the last 30 lost, and the lossScore is 0   up
//	down                                    enough consecutive regular successes                         up
//	any                                     other                                                        unchanged
func (h *history) nextState(now time.Time) (steering.VoteState, bool) {
	state := h.vote.State
	switch {
	case (!h.voted || state != steering.VoteDown) && h.failures >= h.failuresToFall():
		return steering.VoteDown, true
	case !h.voted && h.presumed && h.failures > 0 &&
		h.losses.known >= min(windowSize, 2*max(h.rules.rise, h.rules.fall)):
		return steering.VoteDown, true
	case !h.voted && h.presumed:
		return steering.VoteUp, h.passes >= h.rules.rise
	case !h.voted:
		return steering.VoteUp, h.failures == 0
	case state == steering.VoteUp && h.losses.isLossy():
		return steering.VoteLossy, true
	case h.score.isLossy() && (state == steering.VoteUp || h.failures == 0):
		return steering.VoteLossy, true
	case state == steering.VoteLossy && h.losses.isClean() && h.score.points == 0:
		return steering.VoteUp, true
	case state == steering.VoteDown && h.passes >= h.successesToRise(now):
		return steering.VoteUp, true
	}
	return state, true
}

// updateVote updates the vote after a result.
func (h *history) updateVote(state steering.VoteState, now time.Time) {
	changed := !h.voted || state != h.vote.State
	if changed {
		h.changeState(state, now)
	}

	h.vote.Falls = h.fallMemory.count(now)
	h.vote.Turning = h.mayChangeSoon(now)

	// If a target that is down has worked or answered in between, this is a new failure. It gets a new time, so that it
	// can be compared with failures of other hosts at the same time. For a young, disputed vote, one success is enough.
	detail := h.nextDetail(changed)
	answered := !h.vote.Silent() || h.disputed && h.failures == 1 && !h.downFor(recentPeriod, now)
	isNew := h.vote.Detail == "" && detail != "" || answered && detail == timeout
	if h.rules.scored && state == steering.VoteDown && !changed && isNew {
		h.vote.Since = now.UTC().Truncate(time.Millisecond)
		h.vote.Doubt = now.Sub(h.failingSince).Truncate(time.Millisecond)
	}
	h.vote.Detail = detail
}

// mayChangeSoon reports whether the state may soon change.
//
//	vote     may change soon after
//	up       two consecutive failures, or three recent losses
//	lossy    four consecutive failures, or the heavy loss of a service
//	down     half of the successes that are needed to rise
//
// A single result is not enough, because each change of a vote sends a new sheet. Otherwise a target that loses some
// probes would cause a new sheet with every probe.
func (h *history) mayChangeSoon(now time.Time) bool {
	switch h.vote.State {
	case steering.VoteUp:
		return h.failures >= 2 || h.score.isShaky(now)
	case steering.VoteLossy:
		return h.failures >= 4 ||
			h.score.points > 0 && h.score.passes < passesAfterDown && h.losses.isHeavy(h.vote.Turning)
	default:
		return 2*h.passes >= h.successesToRise(now)
	}
}

// changeState sets h.vote.State, and updates the fields that depend on the new value.
func (h *history) changeState(state steering.VoteState, now time.Time) {
	v := &h.vote
	wasDown := h.voted && v.State == steering.VoteDown || !h.voted && h.presumed
	v.State, v.Since, v.Doubt = state, now.UTC().Truncate(time.Millisecond), 0
	if wasDown && state == steering.VoteUp && h.overruled && h.fallMemory.falls > 0 {
		h.fallMemory.falls, h.forgiven = h.fallMemory.falls-1, true // it must not delay the end of a real failure
	}
	v.Rose, h.overruled = wasDown && state == steering.VoteUp && !h.overruled, false

	switch {
	case state == steering.VoteDown:
		h.forgiven = h.forgiven && now.Sub(h.fallMemory.last) < h.rules.remember
		if !h.score.isLossy() { // otherwise its score delays the return of clients
			h.fallMemory.fall(now)
		}

		v.Doubt = now.Sub(h.failingSince).Truncate(time.Millisecond)
		if !h.voted && h.rules.scored && h.detail == timeout {
			v.Since = cmp.Or(h.silentSince, v.Since)
		}
	case wasDown:
		h.score.shakyFrom, h.score.lost = time.Time{}, false
		if state == steering.VoteUp {
			h.losses = window{} // the failures of an outage must not make the vote lossy when the outage is over
		}
	}

	h.voted = true
}

// nextDetail returns the vote's detail. If the reasons of losses alternate, this must not cause a new sheet with every
// probe. So a vote that stays lossy or down keeps its detail until Check.Fall consecutive losses had the same new
// detail. The first matching row applies:
//
//	vote                           results                                      detail
//	up                             fewer than two consecutive failures          none
//	down, about to change          any                                          none
//	down                           many consecutive successes                   none: the target works now
//	lossy                          hardly any recent loss                       none: the target works now
//	down                           a few regular successes after an outage      none
//	has just changed               any                                          that of the last lost probe
//	up or lossy, about to change   any                                          that of the last lost probe
//	down                           a success                                    unchanged
//	down, was about to change      a failure                                    that of the last lost probe
//	lossy or down                  Check.Fall losses with the same new detail   that of the last lost probe
//	lossy or down                  two timeouts of a service or witness         timeout, as early as for an up vote
//	lossy or down                  other                                        unchanged
func (h *history) nextDetail(changed bool) string {
	v := &h.vote
	down := v.State == steering.VoteDown
	switch {
	case v.State == steering.VoteUp && h.failures < 2, down && v.Turning:
		return ""
	case down && (max(h.score.passes, h.passes) >= passesAfterDown || h.passes >= passesAfterOutage && !h.sporadic):
		return ""
	case v.State == steering.VoteLossy && !changed && h.failures < 2 && h.score.isMending(v.Detail == ""):
		return ""
	case changed, v.Turning:
		return h.detail
	case down && h.failures == 0:
		return v.Detail
	case v.Detail == "", h.sameDetail >= h.rules.fall, h.rules.scored && h.sameDetail >= 2 && h.detail == timeout:
		return h.detail
	}
	return v.Detail
}

// successesToRise returns how many consecutive regular successes the target needs to rise.
//
// Past falls delay the return of clients to a target that fails again and again. They do not count if the verdict is
// not down. In that case no clients have left: other observers reach the target, and the fault was on the path from
// this node. If the vote stayed down for long after such a fault, the next fault could look like a failure of the
// target.
func (h *history) successesToRise(now time.Time) int {
	if h.disputed {
		return h.rules.rise
	}
	return h.fallMemory.successesToRise(now)
}

// longestRise limits how long a target needs to rise, however often it has fallen. If Check.Rise successes alone take
// longer, their time is the limit.
const longestRise = 10 * time.Minute

// fallMemory remembers how often a target has fallen recently. After more falls, a target needs more successes to rise.
//
// Each fall adds one to the number of remembered falls. Each recovery delay without a fall subtracts one, even while
// the target is down.
type fallMemory struct {
	remember time.Duration // 0: nothing is remembered
	rise     int           // successes required after one fall
	maxRise  int           // maximum of required successes

	// limit is the number of falls at which maxRise is reached. More falls are not counted, because it would take hours
	// to forget them.
	limit int

	falls int // number of remembered falls at the time of the last fall
	last  time.Time
}

func newFallMemory(r rules) fallMemory {
	f := fallMemory{remember: r.remember, rise: r.rise, limit: 1}
	f.maxRise = max(r.rise, int((longestRise+r.interval-1)/r.interval))
	for need := r.rise; need < f.maxRise; need *= 2 {
		f.limit++
	}
	return f
}

func (f *fallMemory) fall(now time.Time) {
	if f.remember > 0 {
		f.falls = min(f.remembered(now)+1, f.limit)
		f.last = now
	}
}

// successesToRise returns how many consecutive regular successes a target needs to rise. Each remembered fall after the
// first doubles this number, up to maxRise.
func (f *fallMemory) successesToRise(now time.Time) int {
	return min(f.rise<<max(f.remembered(now)-1, 0), f.maxRise)
}

// count returns the number of remembered falls for the vote.
func (f *fallMemory) count(now time.Time) uint8 { return uint8(min(f.remembered(now), 255)) }

func (f *fallMemory) remembered(now time.Time) int {
	if f.falls == 0 {
		return 0
	}
	return max(f.falls-int(now.Sub(f.last)/f.remember), 0)
}
