package steering

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// A probe fails in one of two ways. A refusal, a wrong page or a bad certificate comes from the server, so the way
// there works. Silence can have any cause: the server, an upstream, or the observer's own connection.

// Silent reports whether the last probe got no answer from the target in time. It reads the detail, because this is all
// that the votes of earlier releases say.
func (v Vote) Silent() bool {
	return v.Detail == "timeout" || strings.HasPrefix(v.Detail, "slow: ") ||
		strings.Contains(v.Detail, " route") || strings.HasSuffix(v.Detail, "unreachable")
}

// overLimit begins the detail of a probe that passed, but took longer than Check.Slow.
const overLimit = "slow: over "

// unanswered reports whether the probes or their packets are lost.
func (v Vote) unanswered() bool { return v.Silent() && !strings.HasPrefix(v.Detail, overLimit) }

// answered reports whether the last probe failed although the target answered.
func (v Vote) answered() bool { return v.Detail != "" && !v.Silent() }

// nextAnswers reports whether most failed probes of the targets got an answer. A target that recovers has no failed
// probe, so the finding of v, the previous verdict, stays.
func (v *Verdict) nextAnswers(targets []targetVerdict) bool {
	answered, silent := 0, 0
	for _, t := range targets {
		answered += util.Count(t.counted, func(c Counted) bool { return c.Vote.answered() })
		silent += util.Count(t.counted, func(c Counted) bool { return c.Vote.Silent() })
	}

	if answered+silent == 0 {
		return v != nil && v.answers && (v.Measured > Up || v.Lossy || v.Loss > 0)
	}
	return answered >= silent
}

// failureOf returns the best grade among the targets that are down or lossy, or 0 if there are none. It decides the
// choice if nothing is healthy. The first row that fits applies:
//
//	the votes                                                grade
//	that are not up all see it work again                    recovering
//	are not all down: it works sometimes, or for other hosts partial
//	mostly get the page too late, or meet a rate limit       partial
//	mostly get a wrong page or certificate                   wrong
//	mostly get no answer                                     silent
//	mostly are refused                                       refused
func failureOf(targets []targetVerdict) (best gradeSet) {
	for _, t := range targets {
		if t.state != Down && (t.target.ID&serviceBit == 0 || !t.failsInPart()) {
			continue
		}

		grade, cause := gradeWrong, Vote{Detail: strings.TrimPrefix(commonCause(t.counted, VoteLossy), ": ")}
		reaches := func(c Counted) bool {
			return (c.Vote.State != VoteDown || c.Vote.Detail == "") && !(c.fromItself && cause.Silent() && t.state == Down)
		}
		switch {
		case cause.Detail == "":
			grade = gradeRecovering
		case slices.ContainsFunc(t.counted, reaches):
			grade = gradePartial
		case strings.HasPrefix(cause.Detail, overLimit), cause.Detail == "status 429":
			grade = gradePartial
		case cause.Silent():
			grade = gradeSilent
		case cause.Detail == refused:
			grade = gradeRefused
		}
		best = min(cmp.Or(best, grade), grade)
	}
	return best
}

// Silent reports whether the verdict is down because probes get no answer. Only then may an upstream be the cause.
func (v *Verdict) Silent() bool { return v.Measured == Down && !v.answers }

// Recovering reports whether the verdict is down only because of the recovery delay.
func (v *Verdict) Recovering() bool {
	return v.Measured == Down && !v.Stale && v.failure == gradeRecovering
}

// countsNodes reports whether countNodes judges a target. It does so for an address outside all colos, and for one that
// is steered by itself while no voter is in a colo: then there are no provider groups to count.
func (v *Verdicts) countsNodes(t Target, votes []Counted) bool {
	if t.Uplink == NoUplink {
		return true
	}
	if t.ID&serviceBit == 0 || slices.ContainsFunc(votes, func(c Counted) bool { return c.Colo != "" }) {
		return false
	}

	s := v.calm.roster.find(t.ID)
	return s != nil && s.byAddress
}

// countNodes counts the votes on a single address. Each node has one vote. The first row that fits applies:
//
//	nodes that say bad                                                          result
//	see it work again, and the address is up                                    they count as up
//	all silent, the address is up, and further votes are about to come          no quorum
//	fewer than half                                                             no quorum
//	the only voter; the address was just up, and other nodes are heard          no quorum: they may vote in a moment
//	half or more, and the address already has that state                        quorum
//	half, and a node in a colo says up                                          no quorum
//	half, but they see it work again, or silence has only just begun            no quorum
//	half, all silent, and a further node last said up, or its votes are lost    no quorum
//	more than half, all silent behind one upstream, and another colo says up    no quorum
//	any other                                                                   quorum
//
// A tie is a quorum because a node outside all colos may run on the failed server, and reach it when nobody else does.
// A node in a colo is known to be elsewhere. The further node is not awaited if only blind ones say up.
// all also has the votes of nodes that are no longer heard.
func (v *Verdicts) countNodes(t Target, votes, all []Counted, least VoteState, was standing) voteCount {
	bad := util.Filter(votes, func(c Counted) bool { return c.Vote.State >= least && !(was.up && c.Vote.mends()) })
	of := util.Plural(len(votes), "node")
	if len(bad) == 0 {
		return voteCount{summary: fmt.Sprintf("up (%d of %s)", len(votes), of)}
	}

	cause := cmp.Or(strings.TrimPrefix(commonCause(votes, least), ": "), least.String())
	if cause == VoteDown.String() { // no last probe has failed
		cause = worksAgain
	}
	r := voteCount{anyBad: true, summary: fmt.Sprintf("%s (%d of %s)", cause, len(bad), of)}
	switch objection := v.objection(t, votes, bad, all, least, was); {
	case objection == "":
		r.reached = true
	case was.state >= least && 2*len(bad) >= len(votes):
		r.reached, r.byHistory = true, true
	default:
		r.summary += ", " + objection
	}
	r.alone = r.reached && len(bad) == 1
	return r
}

const worksAgain = "works again, and waits out its recovery delay"

// tieDelay is how long silence must last to win a tie. Within this time, other nodes say whether they reach the address.
const tieDelay = 400 * time.Millisecond

// objection says why the bad votes on an address are no quorum, or returns "".
func (v *Verdicts) objection(t Target, votes, bad, all []Counted, least VoteState, was standing) string {
	n := v.network
	coloSaysUp := func(without string) bool {
		return slices.ContainsFunc(votes, func(c Counted) bool {
			upstreams := coloUpstreams(n, c.Colo)
			return c.Vote.State < least && upstreams != nil && !slices.Contains(upstreams, without)
		})
	}
	lacksVote := func(node string) bool {
		return !slices.ContainsFunc(all, func(c Counted) bool { return c.Observer == node })
	}
	seesUp := func(c Counted) bool { return c.Vote.State < least && !v.sights[c.Observer][t.family()].blind }

	tie := 2*len(bad) == len(votes)
	cut := slices.ContainsFunc(votes, seesUp) && (was.met || slices.ContainsFunc(v.unread, lacksVote) ||
		slices.ContainsFunc(all, func(c Counted) bool { return !c.Fresh && c.Vote.State < least })) &&
		!slices.ContainsFunc(bad, func(c Counted) bool { return c.Vote.answered() })
	wins := slices.ContainsFunc(bad, func(c Counted) bool {
		return c.Vote.answered() || c.Vote.Silent() && v.now.Sub(c.Vote.Since).Abs() >= tieDelay
	})
	if 2*len(bad) < len(votes) || tie && (cut || coloSaysUp("") || !wins) {
		return "no majority"
	}
	answered := slices.ContainsFunc(bad, func(c Counted) bool { return c.Vote.answered() })
	if was.up && v.hearsOthers && !answered && (was.awaits || len(all) == 1 && bad[0].Vote.Silent() && !wins) {
		return "no majority"
	}

	for _, upstream := range coloUpstreams(n, bad[0].Colo) {
		unexplained := func(c Counted) bool {
			return c.Vote.answered() || !slices.Contains(coloUpstreams(n, c.Colo), upstream)
		}
		if coloSaysUp(upstream) && !slices.ContainsFunc(bad, unexplained) {
			return "but " + upstream + " alone would explain it"
		}
	}
	return ""
}
