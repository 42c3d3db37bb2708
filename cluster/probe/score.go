package probe

import (
	"math/bits"
	"time"

	"leeward/steering"
)

// lossScore finds out whether a target fails in part. Each lost probe raises the score by lossWeight, and each success
// lowers it by one. So the score grows while more than one probe in eight is lost (a cumulative sum, Page 1954). A loss
// of 25 % reaches lossyScore after about 30 probes. A loss of 2 % reaches it once in millions of probes.
//
// The zero value means that no probe was lost.
type lossScore struct {
	points    int
	lost      bool   // a probe was lost since the last outage
	again     bool   // another probe was lost soon after a success, so the target may fail in part
	passes    int    // consecutive successes
	recent    uint32 // one bit for each result, the newest in the lowest; 1: lost
	lastPass  time.Time
	lastLoss  time.Time
	shakyFrom time.Time // time of the last loss that reached shakyScore
}

const (
	lossWeight = 7
	shakyScore = 2*lossWeight + 1 // three losses close together
	lossyScore = 5 * lossWeight
	mostScore  = 60 // so a minute of successes ends the state lossy, at the default interval

	shakyTime = 30 * time.Second
	soon      = 12 // two losses belong together if at most this many successes are between them

	// This many consecutive successes show that a loss was a single event.
	passesAfterLoss = 24
	// This many consecutive successes show that a target works again, although its vote is down.
	passesAfterDown = 10

	// This many regular successes are enough after a complete outage. They are not enough after a steady loss, because
	// so few probes often pass by chance.
	passesAfterOutage = 3
)

func (s *lossScore) pass(now time.Time) {
	s.points, s.passes, s.recent, s.lastPass = max(s.points-1, 0), s.passes+1, s.recent<<1, now
}

// lose counts a lost probe. The probe adds no points if it only continues a complete outage.
func (s *lossScore) lose(inOutage bool, now time.Time) {
	s.recent, s.lastLoss = s.recent<<1|1, now
	switch {
	case inOutage:
		s.passes, s.lost, s.again = 0, false, false
		return
	case s.isOver(), s.passes > soon && !s.again:
		s.again = false
	case s.passes > 0:
		s.again = s.again || s.lost
	}

	s.passes, s.lost = 0, true
	if s.points = min(s.points+lossWeight, mostScore); s.points >= shakyScore {
		s.shakyFrom = now
	}
}

// isOver reports whether the loss has ended. Fast probes can pass many times between two bursts, so time counts, too.
func (s *lossScore) isOver() bool {
	return s.passes >= passesAfterLoss && s.lastPass.Sub(s.shakyFrom) >= recentPeriod
}

// isMending reports whether a lossy target works again. The target may have lost at most one of its last
// steering.ProbesToMend probes. was is the previous result. If was is true, two losses are allowed.
func (s *lossScore) isMending(was bool) bool {
	lost := bits.OnesCount32(s.recent & (1<<steering.ProbesToMend - 1))
	return s.points > 0 && (lost <= 1 || was && lost <= 2)
}

// isUnbroken reports whether the last four probes were lost. If some of them have failed, that is an outage.
func (s *lossScore) isUnbroken() bool { return s.recent&0b1111 == 0b1111 }

// isCut reports whether the last six probes were lost, and the four before them passed.
func (s *lossScore) isCut() bool { return s.recent&0b1111_111111 == 0b0000_111111 }

func (s *lossScore) isLossy() bool { return s.points >= lossyScore }

// isShaky reports whether the target has recently lost some probes, even if they are too few to make it lossy.
func (s *lossScore) isShaky(now time.Time) bool {
	return !s.shakyFrom.IsZero() && now.Sub(s.shakyFrom) < shakyTime && s.passes < passesAfterLoss
}
