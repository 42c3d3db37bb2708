package steering

import (
	"fmt"
	"math"
	"slices"
	"time"

	"leeward/internal/util"
)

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

// chooseInRamp chooses the first colo to which the client's slice has returned. It is used in row 1; without ramps, firstColo would be
// chosen. It also returns whether other slices may get another colo.
//
//	colos that fit                                    choice                   sliced
//	one                                               this colo                no
//	several, but the slice has returned to none       the first                yes
//	several, and the slice has returned to some       the first of these       if this colo, or one before it, is in a ramp
func (r *Reach) chooseInRamp(client *Client, v *Verdicts, accepted gradeSet, minPosition uint64, firstColo ColoIndex, firstGrades gradeSet) (colo ColoIndex, grades gradeSet, sliced bool) {
	const none = math.MaxUint64
	position := uint64(none)
	fits, firstRamp := 0, uint64(none) // colos that fit; position of the first one in a ramp
	for i := 0; i < len(r.runs); {
		this := r.runs[i].Colo
		to, grade, back := r.nextColo(client, i, v, accepted)
		i = to
		at := r.policy.position(client, this)
		if grade == 0 || at < minPosition || at == excludedPosition {
			continue
		}
		fits++
		if back < Slices {
			firstRamp = min(firstRamp, at)
		}
		if uint8(client.Key.Slice()) < back && at < position {
			position, colo, grades = at, this, grade
		}
	}
	if position == none {
		colo, grades = firstColo, firstGrades
	}
	return colo, grades, fits > 1 && firstRamp <= position
}

// nextColo examines one colo, whose first run has the index firstRun. It returns the index after its last run, the accepted grades of
// its runs, and how many slices have returned: all, if an accepted uplink has no ramp.
func (r *Reach) nextColo(
	client *Client, firstRun int, v *Verdicts, accepted gradeSet,
) (to int, grades gradeSet, back uint8) {
	colo := r.runs[firstRun].Colo
	for to = firstRun; to < len(r.runs) && r.runs[to].Colo == colo; to++ {
		if grade := v.gradeTables[r.family].gradeOf(&r.runs[to], client); grade&accepted != 0 {
			grades |= grade & accepted
			back = max(back, v.gradeTables[r.family].slicesOf(&r.runs[to]))
		}
	}
	return to, grades, back
}
