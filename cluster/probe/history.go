package probe

import (
	"math/bits"
	"time"

	"leeward/steering"
)

// outcome is the outcome of one probe.
type outcome uint8

const (
	pending outcome = iota // still running
	passed
	// slow passed, but took longer than Check.Slow. It counts as a loss in the share of losses, and otherwise as a
	// success.
	slow
	// delayed passed, but its handshake was lost and repeated. It counts as a loss in the score, and otherwise as a
	// success.
	delayed
	failed
	void // the result does not count, because the probe was cancelled or this node was at fault
)

// result is the result of one probe.
type result struct {
	order   uint64 // number of the probe, as returned by history.start
	outcome outcome
	detail  string // why it failed or was slow
}

// pendingProbe is a probe that has not been counted yet.
type pendingProbe struct {
	at      time.Time
	recheck bool
	outcome outcome
	detail  string
}

// rules are the thresholds of a history.
type rules struct {
	interval time.Duration // between regular probes
	fall     int           // consecutive failures until the vote falls, at least 1
	rise     int           // consecutive regular successes until the vote rises, at least 1
	remember time.Duration // how long a fall is remembered; 0: not at all
	scored   bool          // losses count in a lossScore; false for uplinks, see Prober.Losses
}

// history turns the results of one target's probes into a vote.
//
// Probes overlap: a refusal may arrive before an earlier probe has timed out. So results are counted in the order in
// which the probes started, and each result waits until all earlier probes have ended. Otherwise it would not be clear
// which failures are consecutive. The wait is at most one timeout.
type history struct {
	rules  rules
	probes []pendingProbe // in order of start; the first is pending
	oldest uint64         // number of the first probe in probes

	failures     int       // number of consecutive failures at the end of the results
	failingSince time.Time // start of the first of these failures
	passes       int       // number of consecutive successes of regular probes at the end of the results
	detail       string    // detail of the last loss
	sameDetail   int       // number of consecutive losses with this detail
	sporadic     bool      // the last run of failures was too short for an outage
	hangs        bool      // the last probe of a web server connected, and then timed out
	late         string    // detail for such timeouts, if a patient probe has got the page; otherwise ""
	losses       window
	score        lossScore // stays zero unless rules.scored is set
	fallMemory   fallMemory
	outage       *outage // not nil: the check fell with its whole server

	// silentSince is set if another check had found the address silent before this history began. It is the time at
	// which that silence began.
	silentSince time.Time

	presumed  bool // the target is presumed down; only used while there is no vote
	disputed  bool // the vote is down, but the verdict is not: past falls do not delay the rise
	overruled bool // the vote was disputed when the target answered again, so no client has to return
	forgiven  bool // a recent fall was overruled, and is not in fallMemory
	voted     bool
	vote      steering.Vote
}

// newHistory returns a history without a vote. If the target is presumed down, it needs several successes before it is
// voted up.
func newHistory(target steering.TargetID, r rules, presumedDown bool) *history {
	return &history{rules: r, fallMemory: newFallMemory(r), presumed: presumedDown, vote: steering.Vote{Target: target}}
}

// restore starts the history with the vote of the previous process. Results that had not changed that vote yet are
// lost.
func (h *history) restore(v steering.Vote, now time.Time) {
	h.voted, h.vote, h.presumed = true, v, false
	h.vote.Turning = false
	h.detail = v.Detail

	if h.rules.scored && v.State == steering.VoteLossy {
		h.score.points, h.score.recent = lossyScore, 0b111
	}
	if h.fallMemory.remember > 0 {
		h.fallMemory.falls, h.fallMemory.last = min(int(v.Falls), h.fallMemory.limit), now
	}
}

// resetDown discards the vote and the history if the vote is down, and reports whether it did. Results of probes that
// are still running will count.
func (h *history) resetDown() bool {
	if !h.down() {
		return false
	}

	open, oldest := h.probes, h.oldest
	*h = *newHistory(h.vote.Target, h.rules, false)
	h.probes, h.oldest = open, oldest
	return true
}

// start registers a probe, and returns its number.
func (h *history) start(recheck bool, now time.Time) uint64 {
	h.probes = append(h.probes, pendingProbe{at: now, recheck: recheck})
	return h.oldest + uint64(len(h.probes)-1)
}

// finish records the result of a probe. It returns the vote, and whether there is one yet. It ignores unknown and
// finished probes. Times must not decrease.
func (h *history) finish(r result, now time.Time) (steering.Vote, bool) {
	at := r.order - h.oldest
	if at < uint64(len(h.probes)) && h.probes[at].outcome == pending {
		h.probes[at].outcome, h.probes[at].detail = r.outcome, r.detail
	}

	for len(h.probes) > 0 && h.probes[0].outcome != pending {
		p := h.probes[0]
		h.probes = h.probes[1:]
		h.oldest++
		if p.outcome != void {
			h.count(p, now)
		}
	}

	return h.vote, h.voted
}

func (h *history) down() bool { return h.voted && h.vote.State == steering.VoteDown }

// mayBeLate reports whether a target that is down may only be slow. It may still serve clients, because they wait
// longer than probes.
func (h *history) mayBeLate() bool { return h.down() && h.hangs }

func (h *history) downFor(d time.Duration, now time.Time) bool {
	return h.down() && now.Sub(h.vote.Since) >= d
}

// needsRecheck reports whether another recheck should start. It returns true if probes have failed since the last
// success, and more failures are needed for a down vote than the running probes could supply.
func (h *history) needsRecheck() bool {
	if h.down() {
		return false
	}

	failures, waiting := h.failures, 0
	for _, p := range h.probes {
		switch p.outcome {
		case passed, slow, delayed:
			failures, waiting = 0, 0
		case failed:
			failures++
		case pending:
			waiting++
		}
	}
	return failures > 0 && failures+waiting < h.failuresToFall()
}

// failuresToFall returns how many consecutive failures make the vote down. A target that is known to fail in part needs
// more, because it often has Check.Fall consecutive failures by chance.
func (h *history) failuresToFall() int {
	if h.voted && h.vote.State == steering.VoteLossy && h.score.points > 0 {
		return h.rules.fall + 2
	}
	return h.rules.fall
}

// measures reports whether the target should get extra probes, to detect packet loss sooner. This applies after a lost
// probe, and when a target that is down answers again.
func (h *history) measures() bool {
	switch {
	case !h.voted || h.vote.State == steering.VoteLossy:
		return false
	case h.down():
		return h.score.points > 0 && h.failures < h.rules.fall && h.score.passes < passesAfterDown
	}
	return h.score.points > 0 || h.score.lost && !h.score.isOver()
}

func (h *history) count(p pendingProbe, now time.Time) {
	switch {
	case p.outcome == failed:
		if h.failures == 0 {
			h.failingSince = p.at
		}
		h.failures++
		h.passes, h.sporadic = 0, h.failures < h.rules.fall
	default:
		h.failures = 0
		if !p.recheck {
			h.passes++
		}
	}

	if !h.mayBeLate() {
		h.late = ""
	} else if h.late != "" && p.detail == timeout {
		p.detail = h.late
	}

	lost := p.outcome != passed
	if lost && p.detail != h.detail {
		h.detail, h.sameDetail = p.detail, 0
	}
	if lost {
		h.sameDetail++
	}
	h.losses.add(lost && p.outcome != delayed)

	switch {
	case !h.rules.scored:
	case p.outcome == failed, p.outcome == delayed:
		h.score.lose(h.failures > min(h.rules.fall, 3) || h.score.isUnbroken() && h.losses.lost&0b1111 != 0, now)
	default:
		h.score.pass(now)
	}

	if h.failures >= windowSize { // losses from before a long outage say nothing about the time after it
		h.score.points = min(h.score.points, 3*lossWeight)
	}
	again := h.vote.Falls > 1 || h.forgiven
	if h.disputed && again && h.score.isCut() { // repeated cuts of this node's path are no loss at the target
		h.score.points = 0
	}

	if state, ok := h.nextState(now); ok {
		h.updateVote(state, now)
	}
}

// countConnectOnly counts a probe that only opened a connection. Such a probe can show a loss of packets, but not
// whether the check passes.
func (h *history) countConnectOnly(r result, now time.Time) {
	switch {
	case !h.voted || h.vote.State != steering.VoteUp:
		return
	case r.outcome == delayed, r.outcome == failed && r.detail == timeout:
		h.detail = packetsLost
		h.score.lose(r.outcome == failed && h.score.isUnbroken(), now)
	case r.outcome == passed && h.detail == packetsLost:
		h.score.pass(now)
	}

	state, _ := h.nextState(now)
	h.updateVote(state, now)
}

// windowSize is how many recent probe results are used to compute the loss rate.
const windowSize = 30

// window contains the last results of a target's regular probes and rechecks. The zero value is empty.
type window struct {
	lost  uint32 // one bit per result, the newest in the lowest bit; 1: lost
	known int    // number of results, at most windowSize
}

func (w *window) add(failed bool) {
	w.lost = w.lost << 1 & (1<<windowSize - 1)
	if failed {
		w.lost |= 1
	}
	w.known = min(w.known+1, windowSize)
}

// isLossy reports whether the window is full and more than 30 % of its probes were lost.
func (w *window) isLossy() bool {
	return w.known == windowSize && bits.OnesCount32(w.lost)*100 > 30*windowSize
}

// isHeavy reports whether so many probes are lost that any other lossy target is better. The threshold is lower if the
// loss was already heavy.
func (w *window) isHeavy(was bool) bool {
	lost := bits.OnesCount32(w.lost)
	return lost >= 11 || was && lost >= 8
}

// isClean reports whether the window is full and less than 10 % of its probes were lost.
func (w *window) isClean() bool {
	return w.known == windowSize && bits.OnesCount32(w.lost)*100 < 10*windowSize
}
