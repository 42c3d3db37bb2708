package steering

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"leeward/internal/util"
)

// This file counts the votes on an address outside all colos, where each node has one vote.

// nodeCount counts whether the votes say that an address is in the state threshold, or worse.
type nodeCount struct {
	counter
	*targetVotes
	threshold VoteState
	was       targetHistory

	bad []Counted // the votes that say so
}

const noMajority = "no majority"

// countNodes applies the first row that fits. While the address is up, a bad vote counts as up if its last probe has
// passed.
//
//	bad votes          and                                   result
//	half or more       no rule objects                       quorum
//	half or more       the address already has that state    quorum
//	any other                                                no quorum
//
// A tie is a quorum, because the node that says up may run on the failed server, and reach it when no other node does.
// While the address is lossy, up votes younger than sameTrouble do not count against half: a node that has only begun
// to probe has had no time to find a loss.
func (c *nodeCount) countNodes() voteCount {
	learns := c.learnsFromOthers()
	if learns && slices.ContainsFunc(c.used, func(v Counted) bool { return v.fromItself && v.Observer == c.Self.Name }) {
		c.was.up, c.was.state = false, c.threshold
	}

	c.bad = util.Filter(c.used, c.isBad)
	if len(c.bad) == 0 {
		return voteCount{summary: withCount("up", nil, len(c.used))}
	}
	early := 0
	if c.bad[0].Vote.isLosing() {
		c.bad = append(c.bad, util.Filter(c.used, c.confirmsLoss)...)
		early = util.Count(c.used, c.isEarly)
	}

	failure := commonFailure(c.used, c.threshold)
	cause := cmp.Or(failure.Detail, c.threshold.String())
	if failure.Cause == 0 && c.threshold == VoteDown { // the latest probe of each node has passed
		cause = worksAgain
	}

	r := voteCount{anyBad: true, summary: withCount(cause, c.bad, len(c.used))}
	switch objection := c.objection(); {
	case objection == "":
		r.reached = true
	case c.was.state >= c.threshold && 2*len(c.bad) >= len(c.used)-early:
		r.reached, r.byHistory = true, !learns
	default:
		r.summary += ", " + objection
	}
	r.alone = r.reached && len(c.bad) == 1
	r.witnessed = !c.isBad(c.bad[len(c.bad)-1])
	return r
}

// learnsFromOthers reports whether this node has just returned, and all nodes outside the server have the bad state. It
// then takes their recovery delay for its own server.
func (c *nodeCount) learnsFromOthers() bool {
	return c.lines.hasJustJoined() && !slices.ContainsFunc(c.used, func(v Counted) bool { return v.isOutside() && c.saysUp(v) })
}

func (c *nodeCount) saysUp(v Counted) bool { return v.Vote.State < c.threshold }

func (c *nodeCount) isBad(v Counted) bool { return !c.saysUp(v) && !(c.was.up && v.Vote.worksAgain()) }

// confirmsLoss reports whether a vote is that of the server's own node, whose witnesses show loss. That node cannot
// find loss by probing itself.
func (c *nodeCount) confirmsLoss(v Counted) bool {
	line := c.lines.of(v.Observer, c.target)
	losesWitnesses := line.losing && !line.clean && line.witnessed
	return v.fromItself && !c.isBad(v) && losesWitnesses
}

func (c *nodeCount) isEarly(v Counted) bool {
	return c.was.state == VoteLossy && !v.isBad() && c.Now.Sub(v.Vote.Since) < sameTrouble
}

// withCount adds to a result which of the voting nodes report it; nil means all. Long names are cut to fit a report.
func withCount(result string, by []Counted, of int) string {
	if of == 1 {
		return result + " (seen by one node)"
	} else if by == nil || len(by) == of {
		return fmt.Sprintf("%s (%d of %d nodes)", result, of, of)
	}
	names := util.Map(by, func(c Counted) string { return fmt.Sprintf("%.40s", c.Observer) })
	return fmt.Sprintf("%s (%d of %d nodes: %s)", result, len(by), of, util.FirstFew(names, 3, " and "))
}

const worksAgain = "works again, and waits out its recovery delay"

// tieDelay is how long an address must be silent before a tie counts as a quorum. This gives other nodes time to report
// whether they reach it.
const tieDelay = 400 * time.Millisecond

// objection returns why the bad votes are no quorum, or "".
func (c *nodeCount) objection() string {
	if 2*len(c.bad) < len(c.used) {
		return noMajority
	}
	for _, r := range c.rules.objections {
		if reason := r.apply(c); reason != "" {
			return reason
		}
	}
	return ""
}

func noMajorityIf(holds bool) string {
	if holds {
		return noMajority
	}
	return ""
}

func (c *nodeCount) isTie() bool { return 2*len(c.bad) == len(c.used) }

// isAnswered reports whether a bad vote has got a wrong answer, which no fault of a path explains.
func (c *nodeCount) isAnswered() bool {
	return slices.ContainsFunc(c.bad, func(v Counted) bool { return v.Vote.answered() })
}

// isCertain reports whether the failure is no news, or has lasted long enough for other nodes to object.
func (c *nodeCount) isCertain() bool {
	if c.isAnswered() || (c.was.down && c.bad[0].Vote.Silent()) {
		return true
	}
	return slices.ContainsFunc(c.bad, func(v Counted) bool {
		hasLasted := !c.was.up || c.was.ramping || c.Now.Sub(v.Vote.Since).Abs() >= oneSidedFor
		isLossy := v.Vote.State == VoteLossy && v.Vote.Silent()
		return v.Vote.isDead(c.Now) || (isLossy && hasLasted)
	})
}

// coloSaysUp reports whether a node in a colo says up. Colos that use an upstream are left out; "": none is.
func (c *nodeCount) coloSaysUp(without string) bool {
	return slices.ContainsFunc(c.used, func(v Counted) bool {
		upstreams := coloUpstreams(c.network, v.Colo)
		return c.saysUp(v) && upstreams != nil && !slices.Contains(upstreams, without)
	})
}

// coloWinsTie lets an up vote from a colo win a tie. Such a node does not run on a server outside the colos, so one
// colo with a bad path must not take that server out.
func coloWinsTie(c *nodeCount) string { return noMajorityIf(c.isTie() && c.coloSaysUp("")) }

// outsidersWinTie lets up votes win a tie against silence if all their nodes are known to run on other servers. They
// show that the server can be reached, so the silence is that of one path.
func outsidersWinTie(c *nodeCount) string {
	reaches := func(v Counted) bool {
		isBelieved := !v.doubted || c.threshold == VoteDown
		return v.Fresh && v.fromElsewhere && v.Vote.isClean() && isBelieved
	}
	return noMajorityIf(c.isTie() && !c.isAnswered() && len(c.bad) <= util.Count(c.all, reaches))
}

// newSilenceLosesTie makes a tie wait while the silence has only just begun. The evidence that the observer's own line
// has failed arrives a moment later.
func newSilenceLosesTie(c *nodeCount) string { return noMajorityIf(c.isTie() && !c.isCertain()) }

// tieAwaitsNode makes a tie against silence wait for a node that may still vote up: after a start or a cut, if its
// bulletin is missing, or if it said up before it was lost. If only blind nodes say up, the tie does not wait.
func tieAwaitsNode(c *nodeCount) string {
	if !c.isTie() || c.isAnswered() {
		return ""
	}

	since := c.bad[0].Vote.Since
	lostNodeSaidUp := slices.ContainsFunc(c.all, func(v Counted) bool {
		return !v.Fresh && v.isOutside() && v.reachedAfter(since, c.Now)
	})
	hasJustJoined := c.lines.hasJustJoined() && c.was.up
	lacksBulletin := c.lines.lacksVotes(c.all) && c.Now.Sub(since) < afterReconnect

	seesUp := func(v Counted) bool { return c.saysUp(v) && !c.lines.of(v.Observer, c.target).blind }
	return noMajorityIf((lostNodeSaidUp || hasJustJoined || lacksBulletin) && slices.ContainsFunc(c.used, seesUp))
}

// latePagesLoseTie lets a node that gets its pages in time win a tie against late pages. Each node has a single request
// in a server, and any site is late with one now and then.
func latePagesLoseTie(c *nodeCount) string {
	getsPages := func(v Counted) bool { return c.saysUp(v) && (!v.Vote.Turning || v.Vote.Cause == CauseSlow) }
	return noMajorityIf(c.isTie() && IsURL(c.target.Check) && allLate(c.bad) && slices.ContainsFunc(c.used, getsPages))
}

// mayAwaitVotes reports whether the address was up, has only fallen silent, and this node hears others that could vote.
func (c *nodeCount) mayAwaitVotes() bool {
	hearsOthers := c.Self.Name != "" && c.lines.isConnected()
	return c.was.up && hearsOthers && !c.isAnswered()
}

// awaitsNewVoters keeps an address up while an edit of its check reaches the nodes. The first to have the new check may
// be the one with a bad path.
func awaitsNewVoters(c *nodeCount) string {
	return noMajorityIf(c.was.awaits && len(c.bad) < several && c.mayAwaitVotes())
}

// awaitsSecondVote keeps an address up for a moment if its only vote has just fallen silent. Other nodes begin to probe
// it when they see that vote.
func awaitsSecondVote(c *nodeCount) string {
	isOnlyVote := len(c.all) == 1 && c.bad[0].Vote.Silent()
	return noMajorityIf(isOnlyVote && c.mayAwaitVotes() && !c.isCertain())
}

// commonUpstreamExplains prevents a quorum of silence from colos with a common upstream, while a colo without it says
// up. When that upstream fails, its colos miss every address.
func commonUpstreamExplains(c *nodeCount) string {
	for _, upstream := range coloUpstreams(c.network, c.bad[0].Colo) {
		isUnexplained := func(v Counted) bool {
			return v.Vote.answered() || !slices.Contains(coloUpstreams(c.network, v.Colo), upstream)
		}
		if c.coloSaysUp(upstream) && !slices.ContainsFunc(c.bad, isUnexplained) {
			return "but " + upstream + " alone would explain it"
		}
	}
	return ""
}
