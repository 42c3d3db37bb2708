package steering

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// This file counts the votes on one target. judgeTarget picks one of three ways to count: countNodes for an address
// outside all colos, countQuorum for a target in a colo, and countInside if only the target's own colo votes.

// targetVerdict is the result of the votes on one target.
type targetVerdict struct {
	target    Target
	state     State // Up, AtRisk or Down
	reason    string
	turning   bool
	counted   []Counted // votes that were counted
	groups    []group   // provider groups that were counted; none for votes from inside
	byHistory bool      // down only because it was confirmed down before
	byOneNode bool      // see OneNode
}

// failsInPart reports whether the target is at risk because some probes fail, and not because they are slow.
func (t *targetVerdict) failsInPart() bool {
	return t.state == AtRisk && commonFailure(t.counted, VoteLossy).Cause != CauseSlow && !allLate(t.counted)
}

// allLate reports whether the bad votes among these complain only of late pages.
func allLate(votes []Counted) bool {
	return !slices.ContainsFunc(votes, func(c Counted) bool { return c.isBad() && !c.Vote.isLate() })
}

// isSlow reports whether the pages of a URL check arrive after its timeout. Clients then prefer another server. They
// stay with one that only exceeds Check.Slow.
func (t *targetVerdict) isSlow() bool {
	return t.state == AtRisk && !t.failsInPart() && IsURL(t.target.Check)
}

// judgeTarget judges one target by the votes that usableVotes returns. If there are none, ok is false.
//
//	a quorum of the votes says     verdict
//	down                           down
//	down or lossy                  at risk
//	neither                        up
//
// was is the history of the target, which decides close votes.
func (v *Verdicts) judgeTarget(t Target, votes []Counted, was targetHistory) (found targetVerdict, ok bool) {
	used, leftOut, outside := v.usableVotes(t, votes)
	if len(used) == 0 {
		return targetVerdict{}, false
	}

	count := func(threshold VoteState) voteCount { return countInside(used, threshold) }
	if v.isCountedByNode(t, used) {
		count = func(threshold VoteState) voteCount { return v.countNodes(t, used, votes, threshold, was) }
	} else if outside {
		count = func(threshold VoteState) voteCount {
			return countQuorum(v.network, t, used, threshold, was.state == VoteDown && threshold == VoteDown)
		}
	}

	found = targetVerdict{target: t, state: Up, counted: used}
	found.turning = slices.ContainsFunc(used, func(v Counted) bool { return v.Vote.Turning })
	down, lossy := count(VoteDown), count(VoteLossy)
	found.groups, found.byHistory = down.groups, down.byHistory

	switch {
	case down.reached:
		found.state, found.reason = Down, down.summary
		stillFails := func(c Counted) bool { return c.Vote.State == VoteDown && !c.Vote.Turning }
		if !slices.ContainsFunc(used, stillFails) && !strings.HasPrefix(found.reason, worksAgain) {
			found.reason += "; " + worksAgain
		}
	case lossy.reached:
		found.state, found.reason, found.turning = AtRisk, lossy.summary, found.turning || lossy.witnessed
	case down.anyBad:
		found.reason = down.summary
	default:
		found.reason = lossy.summary
	}

	if found.failsInPart() && t.ID&serviceBit != 0 {
		found.reason = "works only in part: " + strings.TrimPrefix(found.reason, "slow: ")
	}

	// Add to the reason what limits the verdict: too few voters, or votes that were left out.
	bad := util.Filter(used, Counted.isBad)
	foundSilence := func(c Counted) bool { return c.Vote.unanswered() || !was.answers && c.Vote.Cause == 0 }
	silent := found.state > Up && slices.ContainsFunc(bad, foundSilence)
	if silent && outside && (len(bad) == 1 && !lossy.witnessed || down.alone) {
		found.byOneNode = true
		found.reason += "; " + OneNode
	} else if silent && len(down.groups) == 1 {
		found.reason += "; " + oneGroup
	}

	if at := slices.IndexFunc(votes, func(c Counted) bool { return c.Doubt != "" }); at >= 0 && leftOut > 0 {
		found.reason += "; " + votes[at].Doubt
	} else if slices.ContainsFunc(votes, func(c Counted) bool { return c.doubted && !c.Blind }) && leftOut > 0 {
		found.reason += fmt.Sprintf("; %s left out, with losses elsewhere, too", util.Plural(leftOut, "node"))
	} else if leftOut > 0 {
		found.reason += fmt.Sprintf("; %s left out", util.Plural(leftOut, "blind observer"))
	}

	for _, name := range v.badBorders[familyOf(t.Addr)] {
		found.reason += "; colos of " + name + " left out: it loses packets at its border"
	}
	return found, true
}

// OneNode appears in a verdict's reason if only one node reports that the target is silent.
const OneNode = "one node cannot tell whether the server or the way to it fails"

const oneGroup = "one provider group cannot tell whether the colo or its own upstream fails"

// usableVotes returns the votes that count for a target: the fresh votes from outside its colo or, if there are none,
// the fresh votes from inside.
//
//	fresh vote                                                                   counts
//	bad, by a blind observer, while an observer that is not blind votes          no
//	bad, by a blind observer, on an address outside colos                        no
//	shown to be the fault of its observer (see mark)                             no
//	doubted, while another fresh vote is not                                     no
//	bad, by a cut-off observer outside the colo, while this node is connected    no
//	from another colo that uses an upstream with a bad border (see badBorders)   no
//	any other                                                                    yes
func (v *Verdicts) usableVotes(t Target, votes []Counted) (used []Counted, leftOut int, outside bool) {
	seen := slices.ContainsFunc(votes, func(c Counted) bool { return c.Fresh && !c.Blind })
	trusted := slices.ContainsFunc(votes, func(c Counted) bool { return c.Fresh && !c.doubted })
	own := v.network.ColoName(t.Uplink)

	var from [2][]Counted // inside, outside
	var blind [2]int
	for _, c := range votes {
		side := 1
		if c.Colo == own && own != "" {
			side = 0
		}

		switch {
		case !c.Fresh:
		case side == 1 && v.isBehindBadBorder(c.Colo, t):
		case c.explained, c.doubted && trusted:
			blind[side]++
		case c.Blind && c.Vote.State != VoteUp && (seen || t.Uplink == NoUplink || side == 1 && v.isConnected()):
			blind[side]++
		default:
			from[side] = append(from[side], c)
		}
	}

	if len(from[1]) > 0 {
		return from[1], blind[1], true
	}
	return from[0], blind[0] + blind[1], false
}

// isBehindBadBorder reports whether an upstream of colo loses packets on its links to other networks. Such a colo has
// no vote on targets in other colos. badBorders finds these upstreams.
func (v *Verdicts) isBehindBadBorder(colo string, t Target) bool {
	return overlap(v.badBorders[familyOf(t.Addr)], coloUpstreams(v.network, colo))
}

// voteCount is the result of counting votes on whether a target is lossy or down. The fields call this the bad state.
type voteCount struct {
	anyBad    bool // somebody votes for the bad state
	reached   bool // there is a quorum for the bad state
	alone     bool // the quorum is one node
	witnessed bool // the server's own node confirms the loss
	summary   string
	groups    []group // provider groups that were counted
	byHistory bool    // the quorum exists only because the target was confirmed down before
}

// isCountedByNode reports whether the votes on a target are counted by node, and not by provider group. This applies to
// an address outside all colos. It also applies to a service that is steered by address if no voter is in a colo,
// because then there are no provider groups.
func (v *Verdicts) isCountedByNode(t Target, votes []Counted) bool {
	if t.Uplink == NoUplink {
		return true
	}
	if t.ID&serviceBit == 0 || slices.ContainsFunc(votes, func(c Counted) bool { return c.Colo != "" }) {
		return false
	}

	s := v.index.roster.find(t.ID)
	return s != nil && s.byAddress
}

// countNodes counts the votes on an address for which isCountedByNode is true. Each node has one vote. A vote is bad if
// its state is threshold or worse. While the address is up, a bad vote counts as up if its last probe has passed. The
// first row that fits applies:
//
//	bad votes        and                                                                  result
//	fewer than half                                                                       no quorum
//	half or more     the address already has that state                                   quorum
//	any number       all report silence, the address is up, and more votes are expected   no quorum
//	the only vote    the address has just gone silent, and other nodes may still vote     no quorum
//	half             a node in a colo says up, or all that do are off the server           no quorum
//	half             their last probes have passed, or the silence has only just begun    no quorum
//	half             all report silence, and a lost node has said up since it began       no quorum
//	half             all report late pages, and another node gets its pages sooner        no quorum
//	half or more     all report silence, share an upstream, and another colo says up      no quorum
//	any other                                                                             quorum
//
// A tie is a quorum, because the node that says up may run on the failed server, and reach it when no other node does.
// This cannot be true of a node in a colo. If only blind nodes say up, a tie does not wait for a node that is not
// heard. While the address is lossy, up votes younger than sameTrouble do not count against half.
//
// votes has the votes that count. all has every vote, including those of nodes that are no longer heard.
func (v *Verdicts) countNodes(t Target, votes, all []Counted, threshold VoteState, was targetHistory) voteCount {
	// A node that returns learns a recovery delay from the others, if all outside the server have it.
	learns := v.hasJustJoined() &&
		!slices.ContainsFunc(votes, func(c Counted) bool { return c.isOutside() && c.Vote.State < threshold })
	if learns && slices.ContainsFunc(votes, func(c Counted) bool { return c.fromItself && c.Observer == v.self }) {
		was.up, was.state = false, threshold
	}

	isBad := func(c Counted) bool { return c.Vote.State >= threshold && !(was.up && c.Vote.worksAgain()) }
	bad := util.Filter(votes, isBad)
	if len(bad) == 0 {
		return voteCount{summary: withCount("up", nil, len(votes))}
	}

	// A server's own node cannot find loss by probing itself, but its witnesses can confirm it.
	if bad[0].Vote.isLosing() {
		bad = append(bad, util.Filter(votes, func(c Counted) bool {
			line := v.trust[c.Observer][t.family()]
			return c.fromItself && !isBad(c) && line.losing && !line.clean && line.witnessed
		})...)
	}

	failure := commonFailure(votes, threshold)
	cause := cmp.Or(failure.Detail, threshold.String())
	if failure.Cause == 0 && threshold == VoteDown { // the latest probe of each node has passed
		cause = worksAgain
	}

	// A node that has only begun to probe has had no time to find a loss.
	early := util.Count(votes, func(c Counted) bool {
		return was.state == VoteLossy && bad[0].Vote.isLosing() && !c.isBad() && v.now.Sub(c.Vote.Since) < sameTrouble
	})

	r := voteCount{anyBad: true, summary: withCount(cause, bad, len(votes))}
	switch objection := v.objection(t, votes, bad, all, threshold, was); {
	case objection == "":
		r.reached = true
	case was.state >= threshold && 2*len(bad) >= len(votes)-early:
		r.reached, r.byHistory = true, !learns
	default:
		r.summary += ", " + objection
	}
	r.alone, r.witnessed = r.reached && len(bad) == 1, !isBad(bad[len(bad)-1])
	return r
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

// objection returns why the bad votes on an address are no quorum, or "" if they are one. The chart above countNodes
// has the rules.
func (v *Verdicts) objection(t Target, votes, bad, all []Counted, threshold VoteState, was targetHistory) string {
	n := v.network
	coloSaysUp := func(without string) bool {
		return slices.ContainsFunc(votes, func(c Counted) bool {
			upstreams := coloUpstreams(n, c.Colo)
			return c.Vote.State < threshold && upstreams != nil && !slices.Contains(upstreams, without)
		})
	}
	seesUp := func(c Counted) bool { return c.Vote.State < threshold && !v.trust[c.Observer][t.family()].blind }

	// A tie does not count while a further node may still vote up, or while silence has only just begun.
	answered := slices.ContainsFunc(bad, func(c Counted) bool { return c.Vote.answered() })
	lastSaidUp := slices.ContainsFunc(all, func(c Counted) bool {
		return !c.Fresh && c.isOutside() && c.reachedAfter(bad[0].Vote.Since, v.now)
	})
	voteIsMissing := v.hasJustJoined() && was.up || lastSaidUp ||
		v.lacksVotes(all) && v.now.Sub(bad[0].Vote.Since) < afterReconnect
	awaitsNode := voteIsMissing && !answered && slices.ContainsFunc(votes, seesUp)
	certain := answered || was.down && bad[0].Vote.Silent() || slices.ContainsFunc(bad, func(c Counted) bool {
		waited := !was.up || was.ramping || v.now.Sub(c.Vote.Since).Abs() >= oneSidedFor
		return c.Vote.isDead(v.now) || c.Vote.Silent() && c.Vote.State == VoteLossy && waited
	})
	reached := !answered && len(bad) <= util.Count(all, func(c Counted) bool {
		return c.Fresh && c.fromElsewhere && c.Vote.isClean() && (!c.doubted || threshold == VoteDown)
	})

	tie := 2*len(bad) == len(votes)
	minority := 2*len(bad) < len(votes)
	weakTie := tie && (coloSaysUp("") || reached || !certain || awaitsNode)
	if minority || weakTie || (tie && isOutlier(t, votes, bad, threshold)) {
		return "no majority"
	}

	// An address that was up stays up while other nodes are about to vote.
	onlyVoteIsNew := len(all) == 1 && bad[0].Vote.Silent() && !certain
	if was.up && v.self != "" && v.Alone == "" && !answered && (was.awaits && len(bad) < several || onlyVoteIsNew) {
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

// isOutlier reports whether the bad votes only wait for pages, which another node gets sooner. Each node has a single
// request in a server, and any site is late with one now and then.
func isOutlier(t Target, votes, bad []Counted, threshold VoteState) bool {
	getsPages := func(c Counted) bool {
		return c.Vote.State < threshold && (!c.Vote.Turning || c.Vote.Cause == CauseSlow)
	}
	return IsURL(t.Check) && allLate(bad) && slices.ContainsFunc(votes, getsPages)
}

// countQuorum counts the votes by provider group. Each colo has one vote, by the majority of its nodes. Each group has
// one vote, by the majority of its colos. A tie means up. A vote is bad if its state is threshold or worse.
//
//	groups that say bad                                                           result
//	half or fewer                                                                 no quorum
//	more than half, and the target is confirmed down                              quorum
//	more than half, and no other upstream explains this majority                  quorum
//	more than half, but one other upstream explains this majority                 no quorum
//
// Other upstreams are those that the target's uplink does not use. If such an upstream fails, the groups behind it may
// report a target down that all other groups reach. So an upstream explains the majority if there is no majority
// without its groups. The test skips an upstream that all groups use.
//
// A target that is confirmed down stays down until the majority reports it up. Without this rule, a colo that was cut
// off and is heard again could turn the target up, although the other colos have not seen it recover.
func countQuorum(n *Network, t Target, votes []Counted, threshold VoteState, confirmed bool) voteCount {
	r := voteCount{groups: groupVotes(n, votes, threshold)}
	bad, of := tally(r.groups, "")
	r.summary = fmt.Sprintf("%d of %d provider groups say up", of, of)
	if r.anyBad = bad > 0; !r.anyBad {
		return r
	}

	r.summary = fmt.Sprintf("%d of %d provider groups say %s%s", bad, of, threshold, commonCause(votes, threshold))
	if 2*bad <= of {
		r.summary += ", no majority"
		return r
	}

	for _, upstream := range n.upstreams {
		if n.uplinks[t.Uplink].Has(upstream) {
			continue
		}
		if bad, of := tally(r.groups, upstream); of > 0 && 2*bad <= of {
			if r.byHistory = confirmed; confirmed {
				break
			}
			r.summary += ", but " + upstream + " alone would explain it"
			return r
		}
	}

	r.reached = true
	return r
}

// group is a provider group: all colos with the same set of upstreams. If one of these upstreams fails, all colos of
// the group may vote wrongly together.
type group struct {
	upstreams []string
	bad, all  int // number of colos that vote for the bad state, and of all colos that vote
}

func (g group) majorityBad() bool { return 2*g.bad > g.all }

func (g group) name() string { return strings.Join(g.upstreams, "+") }

// with returns the group with one more vote.
func (g group) with(upstreams []string, bad bool) group {
	if bad {
		g.bad++
	}
	return group{upstreams, g.bad, g.all + 1}
}

// groupVotes gives each colo one vote, and sorts the colos into provider groups. Nodes outside all colos count as a
// colo without upstreams.
func groupVotes(n *Network, votes []Counted, threshold VoteState) []group {
	colos := map[string]group{} // here bad and all count nodes
	for _, c := range votes {
		colo := n.coloOfMember(Member{Colo: c.Colo})
		colos[colo] = colos[colo].with(coloUpstreams(n, colo), c.Vote.State >= threshold)
	}

	groups := map[string]group{}
	for _, colo := range colos {
		name := colo.name()
		groups[name] = groups[name].with(colo.upstreams, colo.majorityBad())
	}
	return slices.Collect(maps.Values(groups))
}

// tally counts the provider groups that do not use the upstream excluded. The result of is their number, and bad is the
// number for which majorityBad is true.
func tally(groups []group, excluded string) (bad, of int) {
	counts := func(g group) bool { return excluded == "" || !slices.Contains(g.upstreams, excluded) }
	return util.Count(groups, func(g group) bool { return counts(g) && g.majorityBad() }), util.Count(groups, counts)
}

// coloUpstreams returns the upstreams of a colo, sorted, or nil if the network does not have the colo.
func coloUpstreams(n *Network, colo string) []string {
	if c, ok := n.byName[colo]; ok {
		return n.upstreamsOf[c]
	}
	return nil
}

// countInside counts the votes from the target's own colo. The majority decides, and a tie means up.
func countInside(votes []Counted, threshold VoteState) voteCount {
	bad := util.Count(votes, func(c Counted) bool { return c.Vote.State >= threshold })
	const format = "no vote from outside the colo; %d of %d nodes in the colo say %s%s"
	if bad == 0 {
		return voteCount{summary: fmt.Sprintf(format, len(votes), len(votes), VoteUp, "")}
	}
	return voteCount{
		anyBad:  true,
		reached: 2*bad > len(votes),
		summary: fmt.Sprintf(format, bad, len(votes), threshold, commonCause(votes, threshold)),
	}
}

// nextAnswers returns the next value of Verdict.answers: whether at least half of the failed probes of the targets got
// an answer. A target that is recovering has no failed probe. In that case the result comes from v, the previous
// verdict.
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

// failureOf returns the best grade among the targets that are down or lossy, or 0 if there are none. If nothing is
// healthy, answers use the target with the best grade. The first row that fits applies:
//
//	the votes                                                grade
//	show that its pages arrive late                          slow
//	may come from loss between the only two colos            hidden: the same for both, so that nobody moves
//	all show that the latest probe has passed                recovering
//	show that it answers only its own node                   hidden
//	show that it works sometimes, or for some nodes          partial
//	mostly get the page too late, or meet a rate limit       partial
//	mostly get no answer, but one still waits                unseen
//	mostly get a wrong page or certificate                   wrong
//	mostly get no answer, from outside                       silent
//	mostly are refused, or its own node gets nothing         refused
func failureOf(targets []targetVerdict) (best gradeSet) {
	for _, t := range targets {
		if t.isSlow() {
			return gradeSlow // a service has one target
		}
		if t.state != Down && (t.target.ID&serviceBit == 0 || !t.failsInPart()) {
			continue
		}

		grade, cause := gradeWrong, commonFailure(t.counted, VoteLossy)
		waits := slices.ContainsFunc(t.counted, Counted.awaitsPage)
		reaching := util.Filter(t.counted, func(c Counted) bool {
			return c.Vote.State != VoteDown || c.Vote.Cause == 0
		})

		switch {
		case t.target.ID&serviceBit == 0 && t.counted[0].Doubt != "" && !cause.answered():
			grade = gradeHidden
		case cause.Cause == 0:
			grade = gradeRecovering
		case len(reaching) == 1 && reaching[0].fromItself && (cause.Silent() || cause.Cause == CauseRefused) &&
			t.state == Down && !waits:
			grade = gradeHidden
			if len(t.counted) > 2 && cause.Silent() { // several paths are unlikely to fail together
				grade = gradeSilent
			}
		case len(reaching) > 0:
			grade = gradePartial
		case cause.Cause == CauseSlow, cause.Cause == CauseRateLimit:
			grade = gradePartial
		case cause.Silent() && waits:
			grade = gradeUnseen
		case cause.Silent() && slices.ContainsFunc(t.counted, Counted.isOutside):
			grade = gradeSilent
		case cause.Silent(), cause.Cause == CauseRefused:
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

// Slow reports whether clients prefer other servers only because the pages of this one arrive late.
func (v *Verdict) Slow() bool {
	return v.Measured > Up && (v.failure == gradeSlow || v.failsOnlyBy(CauseSlow))
}

// Limited reports whether the server fails its check only because it limits the rate of the probes.
func (v *Verdict) Limited() bool { return v.Measured > Up && v.failsOnlyBy(CauseRateLimit) }

func (v *Verdict) failsOnlyBy(cause Cause) bool {
	return v.failure == gradePartial && commonFailure(v.Votes, VoteLossy).Cause == cause
}

// Hidden reports whether a server is down, although clients may still get its pages. Its own node gets them, or this
// node has lost it together with other nodes, or its page may still come.
func (v *Verdict) Hidden() bool {
	return v.Measured == Down && v.failure&(gradeHidden|gradeUnseen) != 0
}
