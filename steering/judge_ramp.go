package steering

import (
	"fmt"
	"slices"
	"time"

	"leeward/internal/util"
)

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
