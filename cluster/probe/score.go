package probe

import (
	"math/bits"
	"time"

	"leeward/steering"
)

// lossScore finds out whether a target fails in part. Each lost probe raises it by lossWeight, and each success lowers
// it by one, so it grows while more than one probe in eight is lost (a cumulative sum, Page 1954). A quarter of lost
// probes reaches lossyScore after about 30 probes; 2 % do so once in millions.
//
// The zero value has lost nothing.
type lossScore struct {
	points    int
	lost      bool   // a probe was lost since the last outage
	again     bool   // and another soon after a success, so it may fail in part
	passes    int    // consecutive successes
	recent    uint32 // one bit for each result, the newest in the lowest; 1: lost
	lastLoss  time.Time
	shakyFrom time.Time // of the last loss that reached shakyScore
}

const (
	lossWeight = 7
	shakyScore = 2*lossWeight + 1 // three losses close together
	lossyScore = 5 * lossWeight
	mostScore  = 60 // so a minute of successes ends the state lossy, at the default interval

	shakyTime = 30 * time.Second
	soon      = 12 // successes between two losses that belong together

	// So many consecutive successes show that a loss was a single one, and that a target which is down works now.
	passesAfterLoss = 24
	passesAfterDown = 10

	// So many regular probes are enough after a complete outage. With a steady loss, they often pass by chance.
	passesAfterOutage = 3
)

func (s *lossScore) pass() {
	s.points, s.passes, s.recent = max(s.points-1, 0), s.passes+1, s.recent<<1
}

// lose counts a lost probe. One that only continues a complete outage adds no points.
func (s *lossScore) lose(inOutage bool, now time.Time) {
	s.recent, s.lastLoss = s.recent<<1|1, now
	switch {
	case inOutage:
		s.passes, s.lost, s.again = 0, false, false
		return
	case s.passes >= passesAfterLoss, s.passes > soon && !s.again:
		s.again = false
	case s.passes > 0:
		s.again = s.again || s.lost
	}

	s.passes, s.lost = 0, true
	if s.points = min(s.points+lossWeight, mostScore); s.points >= shakyScore {
		s.shakyFrom = now
	}
}

// isMending reports whether a target that was lossy works now. If it was so before, it takes more losses to end this.
func (s *lossScore) isMending(was bool) bool {
	lost := bits.OnesCount32(s.recent & (1<<steering.ProbesToMend - 1))
	return s.points > 0 && (lost <= 1 || was && lost <= 2)
}

func (s *lossScore) isLossy() bool { return s.points >= lossyScore }

// isShaky reports whether the target has recently lost some probes, if too few to be lossy.
func (s *lossScore) isShaky(now time.Time) bool {
	return !s.shakyFrom.IsZero() && now.Sub(s.shakyFrom) < shakyTime && s.passes < passesAfterLoss
}
