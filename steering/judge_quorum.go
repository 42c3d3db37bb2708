package steering

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// The third stage counts the votes on each target. There are three ways to count: countNodes for an address outside all
// colos, countQuorum for a target in a colo, and countInside if only the target's own colo votes.

// quorums is the result of the third stage.
type quorums struct {
	uplinks  []quorum   // by UplinkIndex
	families [][]quorum // by UplinkIndex: one for each family; nil unless both are probed
	services []quorum   // like ballot.services; zero for a service that keeps its verdict
}

// quorum is what the votes say about a service, an uplink, or the targets of an uplink in one family.
type quorum struct {
	uplink  UplinkIndex
	targets []targetVotes
	before  *Verdict // may be nil

	found     []targetVerdict // for the targets with usable votes
	newVoters time.Time       // see lastNewVoters
}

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

// counter counts votes.
type counter struct {
	*input
	lines *lines
}

func countVotes(in *input, l *lines, b *ballot) quorums {
	c, n := counter{in, l}, in.network
	q := quorums{
		uplinks:  make([]quorum, len(n.uplinks)),
		families: make([][]quorum, len(n.uplinks)),
		services: make([]quorum, len(b.services)),
	}

	for i := range n.uplinks {
		u := UplinkIndex(i)
		targets, before := b.on(n, u), in.Before.verdictOn(n, u)
		q.uplinks[u] = c.count(u, targets, before)

		// A client of one family cannot use the addresses of the other.
		v4 := util.Filter(targets, func(t targetVotes) bool { return t.target.family() == ipv4 })
		v6 := util.Filter(targets, func(t targetVotes) bool { return t.target.family() == ipv6 })
		if len(v4) > 0 && len(v6) > 0 {
			q.families[u] = []quorum{c.count(u, v4, before.forFamily(ipv4)), c.count(u, v6, before.forFamily(ipv6))}
		}
	}

	for i := range b.services {
		if s := &b.services[i]; !s.isKept {
			q.services[i] = c.count(s.service.Uplink, s.votes[:], s.before)
		}
	}
	return q
}

func (c counter) count(u UplinkIndex, targets []targetVotes, before *Verdict) quorum {
	q := quorum{uplink: u, targets: targets, before: before}
	for i := range targets {
		t := &targets[i]
		if t.isByNode {
			canVote := func(observer string) bool {
				return c.heard(observer, c.Stale/2) && !c.lines.of(observer, t.target).blind
			}
			q.newVoters = before.lastNewVoters(t.all, c.Now, canVote)
		}

		if len(t.used) > 0 && c.usesVotes(u) {
			q.found = append(q.found, c.judgeTarget(t, before.historyOf(t.target.ID, q.newVoters, c.Now)))
		}
	}
	return q
}

// usesVotes reports whether this node may use votes on the uplink. A node that is blind and alone uses only votes on
// uplinks of its own colo. For addresses outside colos, the type trust has the rules.
func (c counter) usesVotes(u UplinkIndex) bool {
	return u == NoUplink || c.lines.alone != blindAndAlone || c.network.ColoName(u) == c.Self.Colo
}

// judgeTarget judges one target by the votes that count. was is its history, which decides close votes.
//
//	a quorum of the votes says     verdict
//	down                           down
//	down or lossy                  at risk
//	neither                        up
func (c counter) judgeTarget(t *targetVotes, was targetHistory) targetVerdict {
	down, lossy := c.countFor(VoteDown, t, was), c.countFor(VoteLossy, t, was)
	found := targetVerdict{
		target:    *t.target,
		state:     Up,
		turning:   slices.ContainsFunc(t.used, func(v Counted) bool { return v.Vote.Turning }),
		counted:   t.used,
		groups:    down.groups,
		byHistory: down.byHistory,
	}

	switch {
	case down.reached:
		found.state, found.reason = Down, down.summary
		stillFails := func(c Counted) bool { return c.Vote.State == VoteDown && !c.Vote.Turning }
		if !slices.ContainsFunc(t.used, stillFails) && !strings.HasPrefix(found.reason, worksAgain) {
			found.reason += "; " + worksAgain
		}
	case lossy.reached:
		found.state, found.reason = AtRisk, lossy.summary
		found.turning = found.turning || lossy.witnessed
	case down.anyBad:
		found.reason = down.summary
	default:
		found.reason = lossy.summary
	}
	if found.failsInPart() && t.target.ID&serviceBit != 0 {
		found.reason = "works only in part: " + strings.TrimPrefix(found.reason, "slow: ")
	}

	// Add to the reason what limits the verdict: too few voters, or votes that were left out.
	findsSilence := func(c Counted) bool {
		hasRecovered := c.Vote.Cause == 0 && !was.answers
		return c.isBad() && (c.Vote.unanswered() || hasRecovered)
	}
	isSilent := found.state > Up && slices.ContainsFunc(t.used, findsSilence)
	hasOneAccuser := down.alone || (util.Count(t.used, Counted.isBad) == 1 && !lossy.witnessed)
	if isSilent && t.outside && hasOneAccuser {
		found.byOneNode = true
		found.reason += "; " + OneNode
	} else if isSilent && len(down.groups) == 1 {
		found.reason += "; " + oneGroup
	}
	found.reason += c.describeLeftOut(t)
	return found
}

func (c counter) countFor(threshold VoteState, t *targetVotes, was targetHistory) voteCount {
	switch {
	case c.isCountedByNode(t.target, t.used):
		count := nodeCount{counter: c, targetVotes: t, threshold: threshold, was: was}
		return count.countNodes()
	case t.outside:
		isConfirmed := was.state == VoteDown && threshold == VoteDown
		return countQuorum(c.network, *t.target, t.used, threshold, isConfirmed)
	default:
		return countInside(t.used, threshold)
	}
}

// describeLeftOut returns the end of a reason, with the votes that were set aside.
func (c counter) describeLeftOut(t *targetVotes) (text string) {
	if t.leftOut > 0 {
		text = fmt.Sprintf("; %s left out", util.Plural(t.leftOut, "blind observer"))
		if at := slices.IndexFunc(t.all, func(c Counted) bool { return c.Doubt != "" }); at >= 0 {
			text = "; " + t.all[at].Doubt
		} else if slices.ContainsFunc(t.all, func(c Counted) bool { return c.doubted && !c.Blind }) {
			text = fmt.Sprintf("; %s left out, with losses elsewhere, too", util.Plural(t.leftOut, "node"))
		}
	}

	for _, name := range c.lines.badBorders[t.target.family()] {
		text += "; colos of " + name + " left out: it loses packets at its border"
	}
	return text
}

// OneNode appears in a verdict's reason if only one node reports that the target is silent.
const OneNode = "one node cannot tell whether the server or the way to it fails"

const oneGroup = "one provider group cannot tell whether the colo or its own upstream fails"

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
	if bad == 0 {
		r.summary = fmt.Sprintf("%d of %d provider groups say up", of, of)
		return r
	}

	r.anyBad = true
	r.summary = fmt.Sprintf("%d of %d provider groups say %s%s", bad, of, threshold, commonCause(votes, threshold))
	if 2*bad <= of {
		r.summary += ", " + noMajority
		return r
	}

	explains := func(upstream string) bool {
		bad, of := tally(r.groups, upstream)
		return !n.uplinks[t.Uplink].Has(upstream) && of > 0 && 2*bad <= of
	}
	other := slices.IndexFunc(n.upstreams, explains)
	if other >= 0 && !confirmed {
		r.summary += ", but " + n.upstreams[other] + " alone would explain it"
		return r
	}

	r.reached, r.byHistory = true, other >= 0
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

// targetHistory has the facts from earlier verdicts that decide a close vote on a target.
type targetHistory struct {
	state    VoteState // a tie keeps this: down if the target is confirmed down, lossy if it was lossy, else up
	up, down bool      // the last verdict
	answers  bool      // the failed probes got an answer
	ramping  bool      // it has just recovered
	awaits   bool      // further votes are expected, see lastNewVoters
}

// historyOf returns the history of a target. v is the previous verdict, and may be nil.
func (v *Verdict) historyOf(t TargetID, newVoters, now time.Time) targetHistory {
	s := targetHistory{awaits: now.Sub(newVoters) < 2*tieDelay}
	if v == nil {
		return s
	}
	s.up, s.down = v.Measured == Up, v.Measured == Down
	s.answers, s.ramping = v.answers, v.Ramp.Active()

	isHeldSilent := v.Stale && v.failure == gradeHidden && !v.Lossy
	hasNeverAnswered := v.unreached && v.Measured == Unknown
	switch {
	case v.isConfirmed(t, now) || isHeldSilent || hasNeverAnswered:
		s.state = VoteDown
	case v.Lossy:
		s.state = VoteLossy
	}
	return s
}

// lastNewVoters returns the time of the last sign that more votes will arrive soon, as happens during an edit. One sign
// is that a node's up vote disappears, although the node can vote. The other is that a node's first vote on a new check
// is not up. v is the previous verdict, and may be nil.
func (v *Verdict) lastNewVoters(votes []Counted, now time.Time, canVote func(observer string) bool) time.Time {
	if v == nil {
		return time.Time{}
	}

	lacks := func(list []Counted, c Counted) bool { return voteOf(list, c.Observer).Observer == "" }
	left := func(c Counted) bool { return c.Vote.State == VoteUp && lacks(votes, c) && canVote(c.Observer) }
	joined := func(c Counted) bool { return v.former != 0 && c.isBad() && lacks(v.Votes, c) }

	if slices.ContainsFunc(v.Votes, left) || slices.ContainsFunc(votes, joined) {
		return now
	}
	return v.newVoters
}

// confirmedFor is how long a target counts as confirmed down after a quorum found it down. During this time a majority
// keeps it down, even if another upstream could explain the votes (see countQuorum). It is longer than the slowest
// recovery.
const confirmedFor = 10 * time.Minute

// isConfirmed reports whether a full quorum found the target down within confirmedFor, and the target has stayed down
// since. A node that has just started does not know of that quorum. It agrees with the others again after confirmedFor
// at the latest.
func (v *Verdict) isConfirmed(t TargetID, now time.Time) bool {
	return v != nil && !v.confirmed[t].IsZero() && now.Sub(v.confirmed[t]) <= confirmedFor
}

// confirm returns when a full quorum last found each target down.
//
//	the target is                                   last full quorum
//	not down                                        -
//	down, with a full quorum                        now
//	down, because it was confirmed before           as before
func (v *Verdict) confirm(targets []targetVerdict, now time.Time) map[TargetID]time.Time {
	var list map[TargetID]time.Time
	for _, t := range util.Filter(targets, func(t targetVerdict) bool { return t.state == Down }) {
		if list == nil {
			list = map[TargetID]time.Time{}
		}

		list[t.target.ID] = now
		if t.byHistory {
			list[t.target.ID] = v.confirmed[t.target.ID]
		}
	}
	return list
}
