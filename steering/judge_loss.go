package steering

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// Thresholds for lossy uplinks. lossyAt and cleanAt are shares of failed tries, averaged over all observers. Before the
// average is taken, each observer's share is reduced by baselineFactor times the share that it loses elsewhere.
const (
	lossyAt        = 0.20 // measured over the last 10 s
	cleanAt        = 0.08 // measured over the last 60 s
	baselineFactor = 1.5
	minFailures    = 10

	// minRecurrences is how often tries must fail again after a success. A target without successes is down, not lossy.
	minRecurrences = 3

	// oneSidedFor is how long a loss must last if all observers have an upstream in common. This gives them time to
	// notice whether they lose packets elsewhere, too.
	oneSidedFor = 5 * time.Second

	// cleanFor is how long the loss must be low before clients return. Each earlier loss within relapseWindow doubles
	// this time, up to maxCleanFor.
	cleanFor      = time.Minute
	maxCleanFor   = time.Hour
	relapseWindow = time.Hour

	ignoreFor     = 10 * time.Minute // see undoHarmfulMoves
	clientsLeftIn = time.Minute      // time that clients need to leave a colo; they do not cause any later loss
)

// lossState is the record that a node keeps of the loss on an uplink. The zero value means no loss.
type lossState struct {
	since        time.Time   // start of the present loss as this node sees it; zero: none
	highSince    time.Time   // since when the loss has been high enough to move clients; zero: it is not
	lastLow      time.Time   // last time at which at most one recent try had failed
	lastHigh     time.Time   // last time at which the loss was too high for clients to return
	ended        []time.Time // ends of earlier losses within relapseWindow
	ignoredUntil time.Time   // until this time, loss on the uplink moves no clients
	received     bool        // the last loss began when another uplink's clients arrived
}

// update returns the state after new reports.
//
//	lossy before    the observers                                             lossy now
//	no              lose enough to move clients, and loss is not ignored      yes; if one-sided, after 5 s
//	yes             prove within 10 s to have a fault of their own            no
//	yes             lost too much within the last minute                      yes
//	yes             have lost little for a minute; each earlier loss          no
//	                within the hour doubles this time
//	any             report anything else, or there are none                   as before
func (l lossState) update(is lossSummary, related bool, now time.Time) lossState {
	l.ended = util.Filter(l.ended, func(at time.Time) bool { return now.Sub(at) <= relapseWindow })
	clean := min(maxCleanFor, cleanFor<<min(len(l.ended), 6))
	if is.failures <= 1 {
		l.lastLow = now
	}
	if !is.isLossy(related) {
		l.highSince = time.Time{}
	} else if l.highSince.IsZero() {
		l.highSince = now
	}

	switch {
	case is.refuted && now.Sub(l.since) < sameTrouble:
		l.since = time.Time{}
	case is.observers == 0:
	case l.since.IsZero():
		lasted := !l.highSince.IsZero() && (!is.oneSided || now.Sub(l.highSince) >= oneSidedFor)
		if lasted && now.After(l.ignoredUntil) {
			l.since, l.lastHigh = now, now
		}
	case is.minute >= cleanAt:
		l.lastHigh = now
	case now.Sub(l.since) >= clean && now.Sub(l.lastHigh) >= clean-cleanFor: // is.minute covers the last cleanFor
		l.since, l.ended = time.Time{}, append(l.ended, now)
	}
	return l
}

// uplinkFamily is an uplink and an address family in which it is probed.
type uplinkFamily struct {
	uplink  UplinkIndex
	family  family
	targets []Target
	verdict *Verdict
	before  *Verdict // zero: none
}

// wasFailing reports whether the previous verdict was lossy, or down for at most a minute.
func (l *uplinkFamily) wasFailing(now time.Time) bool {
	justDown := l.before.Measured == Down && now.Sub(l.before.measuredSince) <= time.Minute
	return justDown || !l.before.lossState.since.IsZero()
}

// uplinkFamilies returns all uplinks, once for each family in which they are probed.
func (v *Verdicts) uplinkFamilies(before *Verdicts) (list []uplinkFamily) {
	for i := range v.Uplinks {
		u := UplinkIndex(i)
		was := cmp.Or(before.verdictOn(v.network, u), &v.outside)
		for f, targets := range byFamily(targetsOf(v.network, u)) {
			if f := family(f); targets != nil {
				list = append(list, uplinkFamily{u, f, targets, v.Uplinks[u].forFamily(f), was.forFamily(f)})
			}
		}
	}
	return list
}

// judgeLoss finds uplinks on which too many connections fail. Each node reports the uplinks that it considers lossy,
// and all nodes obey the majority. So no single node can move clients.
func (v *Verdicts) judgeLoss(b *ballot, f *Facts) {
	uplinks := v.uplinkFamilies(f.Before)
	failing := util.Filter(uplinks, func(l uplinkFamily) bool { return l.wasFailing(f.Now) })
	related := func(l uplinkFamily) bool {
		return slices.ContainsFunc(failing, func(other uplinkFamily) bool {
			return shareUpstream(v.network, l, other)
		})
	}

	// Update this node's own opinion.
	for _, l := range uplinks {
		is := v.summarizeLoss(l, b, f)
		l.verdict.lossState, l.verdict.Loss = l.before.lossState.update(is, related(l), f.Now), is.recent
	}
	v.undoHarmfulMoves(uplinks, f)
	stopIgnoring(uplinks, related, f.Now)

	// Follow the majority of all nodes.
	others := util.Filter(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale && h.Sheet.Observer != v.self })
	for _, l := range uplinks {
		nodes := util.Count(others, func(h Heard) bool { return slices.Contains(h.Losses.Lossy, l.targets[0].ID) })
		own := &l.verdict.lossState
		if f.Upgraded && v.hasJustJoined() && own.since.IsZero() && !own.highSince.IsZero() && 2*nodes > len(others) {
			own.since, own.lastHigh = f.Now, f.Now // the others have watched the loss for longer
		}
		if !own.since.IsZero() {
			nodes++
		}

		reason, _ := LossWords(l.verdict.Loss)
		if 2*nodes <= len(others)+1 {
			if !own.highSince.IsZero() && l.verdict.Measured != Down {
				v.Uplinks[l.uplink].Reason += "; " + reason + ", but " + NoMoveYet
			}
			continue
		}

		l.verdict.markLossy(reason)
		if uplink := &v.Uplinks[l.uplink]; uplink != l.verdict {
			uplink.Loss = max(uplink.Loss, l.verdict.Loss)
			uplink.markLossy(familyNames[l.family] + ": " + reason)
		}
	}
}

// NoMoveYet appears in the reason of an uplink whose loss is high enough to move clients, but does not.
const NoMoveYet = "Leeward cannot tell yet whether a move would help"

// LossWords describes the current loss of a lossy uplink, and reports whether the loss has ended.
func LossWords(share float64) (text string, ended bool) {
	text = fmt.Sprintf("%.0f %% of connections fail", 100*share)
	if share < cleanAt {
		return text + " now; clients return if this lasts", true
	}
	return text, false
}

// markLossy marks a verdict as lossy, with the reason of the first lossy family. An uplink that is down stays down.
func (v *Verdict) markLossy(reason string) {
	if !v.Lossy && v.State != Down && v.State != Drained {
		v.State = AtRisk
		v.Reason = reason + "; " + v.Reason
	}
	v.Lossy, v.Ramp = true, Ramp{}
}

// shareUpstream reports whether two uplinks have the same upstream and address family, but are in different colos.
func shareUpstream(n *Network, a, b uplinkFamily) bool {
	return n.coloOf[a.uplink] != n.coloOf[b.uplink] && a.family == b.family &&
		overlap(n.uplinks[a.uplink].Upstreams, n.uplinks[b.uplink].Upstreams)
}

// FindsLossy returns the uplinks that this node considers lossy, in the form of Losses.Lossy.
func (v *Verdicts) FindsLossy() []TargetID {
	if v == nil {
		return nil
	}

	var list []TargetID
	for _, l := range v.uplinkFamilies(nil) {
		if !l.verdict.lossState.since.IsZero() {
			list = append(list, l.targets[0].ID)
		}
	}
	slices.Sort(list)
	return list
}

// undoHarmfulMoves sends clients back if the loss follows them, because then they probably cause it. The loss on all
// these uplinks is then ignored for the time ignoreFor. The first row that fits applies:
//
//	the colo that received the clients becomes lossy, and        the clients
//	their old colo is down, or the loss began before they came   move on
//	it is the first to do so, and another colo is usable         move on: two faults may coincide
//	anything else                                                go back
func (v *Verdicts) undoHarmfulMoves(uplinks []uplinkFamily, f *Facts) {
	n := v.network
	for _, to := range uplinks {
		if !to.verdict.lossState.since.Equal(f.Now) {
			continue
		}

		left := util.Filter(uplinks, func(from uplinkFamily) bool {
			was := from.before
			futile := was.Measured == Down || to.verdict.lossState.lastLow.Before(was.lossState.since)
			return was.Lossy && !(futile && f.Upgraded) && from.family == to.family && !shareUpstream(n, from, to) &&
				receivedClientsOf(n, to, from, f.Before)
		})
		isThird := func(l uplinkFamily) bool {
			return l.family == to.family && n.coloOf[l.uplink] != n.coloOf[to.uplink] && l.before.Usable()
		}
		isFirst := !slices.ContainsFunc(left, func(l uplinkFamily) bool { return l.before.lossState.received })
		to.verdict.lossState.received = len(left) > 0
		if len(left) == 0 || f.Upgraded && isFirst && slices.ContainsFunc(uplinks, isThird) {
			continue
		}

		for _, l := range append(left, to) {
			s := &l.verdict.lossState
			s.since, s.ignoredUntil = time.Time{}, f.Now.Add(ignoreFor)
		}
	}
}

// stopIgnoring reverses undoHarmfulMoves if the loss at the receiving colo has another cause. That is the case if the
// loss continues after the clients have left, or if another colo behind the same upstream fails, too.
func stopIgnoring(uplinks []uplinkFamily, related func(uplinkFamily) bool, now time.Time) {
	for _, to := range uplinks {
		s := to.verdict.lossState
		if !s.received || !s.ignoredUntil.After(now) || s.highSince.IsZero() ||
			now.Before(s.ignoredUntil.Add(clientsLeftIn-ignoreFor)) && !related(to) {
			continue
		}

		for _, l := range uplinks {
			if other := &l.verdict.lossState; other.ignoredUntil.Equal(s.ignoredUntil) {
				other.ignoredUntil = time.Time{}
			}
		}
	}
}

// receivedClientsOf reports whether most clients have moved from the uplink lossy to receiver's colo. Clients move to
// the nearest colo with a usable uplink. If that is lossy's own colo, the result is false.
func receivedClientsOf(n *Network, receiver, lossy uplinkFamily, before *Verdicts) bool {
	for _, c := range n.Nearest(n.colos[n.coloOf[lossy.uplink]].Location) {
		for u := range n.uplinks {
			was := before.verdictOn(n, UplinkIndex(u)).forFamily(receiver.family)
			if n.coloOf[u] == c && was != nil && was.Usable() {
				return c == n.coloOf[receiver.uplink] && c != n.coloOf[lossy.uplink]
			}
		}
	}
	return false
}

// lossSummary combines the losses that observers report for an uplink. The losses that these observers have to other
// targets are already subtracted.
type lossSummary struct {
	observers             int
	failures, recurrences int
	recent, minute        float64 // average shares of failed tries, in the last 10 s and in the last 60 s
	agreed                bool    // there is a quorum of provider groups that see the loss
	oneSided              bool    // all observers have an upstream in common, which may be the cause
	refuted               bool    // no observer is left, and a fault of one explains what it has found
}

// isLossy reports whether the loss is high enough to move clients. If related is true, another colo behind the same
// upstream has begun to fail, and half of the loss is enough.
func (l *lossSummary) isLossy(related bool) bool {
	share, failures, again := lossyAt, minFailures, minRecurrences
	if related {
		share, failures, again = share/2, failures/2, 1
	}
	return l.recent >= share && l.failures >= failures && l.recurrences >= again && l.agreed
}

// summarizeLoss combines the losses that observers report for an uplink.
//
// Observers that share an upstream with the uplink do not count for the average, because they may use paths that
// clients never take. But all observers vote on whether there is any loss, so that a bad link between two upstreams
// does not look like a bad upstream. If the uplink's upstream has a bad border, no vote is needed: many more tries have
// already ruled out such a link.
//
// The loss that an observer has to other targets is subtracted, with three exceptions. The observer may share an
// upstream with the uplink, so that all its paths lead through that upstream. A witness may show that its line is good.
// Or the uplink's own colo has the loss, too. An observer without other targets counts only if a third colo has none.
func (v *Verdicts) summarizeLoss(l uplinkFamily, b *ballot, f *Facts) (sum lossSummary) {
	n := v.network
	through := n.uplinks[l.uplink].Upstreams
	var seen []Counted
	confirmed := false

	for i := range l.targets {
		failsInside := f.Upgraded && slices.ContainsFunc(b.votes[l.targets[i].ID], func(c Counted) bool {
			o, reports := b.lossReports[c.Observer]
			return reports && c.Colo == n.ColoName(l.uplink) && o.Losses.lossOf(c.Vote.Target).Again > 0 &&
				o.Losses.lossOf(c.Vote.Target).Recent.share() >= lossyAt/2
		})
		confirmed = confirmed || failsInside

		for _, c := range b.votes[l.targets[i].ID] {
			o, reports := b.lossReports[c.Observer]
			inside := c.Colo == n.ColoName(l.uplink)
			if !reports || c.Blind || c.explained || inside || v.isBehindBadBorder(c.Colo, l.targets[i]) {
				continue
			}

			loss, shares := o.Losses.lossOf(l.targets[i].ID), overlap(coloUpstreams(n, c.Colo), through)
			recent, minute := loss.Recent.share(), loss.Minute.share()
			if loss.Minute.Failed > 0 && !shares && !failsInside && !reachesWitness(n, o.Sheet) {
				ownRecent, ownMinute, compared := v.baselineLoss(o, through, f)
				if !compared {
					ownRecent, ownMinute, compared = lossOnWayBack(n, l, o, b, f)
				}
				if !compared && !(f.Upgraded && reachesThirdColo(n, o, l)) {
					continue // the observer itself may be losing packets
				}
				recent, minute = max(0, recent-baselineFactor*ownRecent), max(0, minute-baselineFactor*ownMinute)
			}

			c.Vote.State = VoteUp
			if recent >= lossyAt/2 {
				c.Vote.State = VoteLossy
			}
			seen = append(seen, c)
			if shares {
				continue
			}

			sum.observers++
			sum.failures += int(loss.Recent.Failed)
			sum.recurrences += int(loss.Again)
			sum.recent += recent
			sum.minute += minute
		}
	}
	if sum.observers == 0 {
		atFault := func(c Counted) bool { return c.Fresh && c.explained }
		return lossSummary{refuted: !confirmed && slices.ContainsFunc(b.votes[l.targets[0].ID], atFault)}
	}

	sum.recent, sum.minute = sum.recent/float64(sum.observers), sum.minute/float64(sum.observers)
	sum.agreed = sum.failures >= minFailures/2 &&
		(overlap(through, v.badBorders[l.family]) || countQuorum(n, l.targets[0], seen, VoteLossy, false).reached)
	sum.oneSided = sum.agreed && !confirmed && haveCommonUpstream(n, l)
	return sum
}

// haveCommonUpstream reports whether one upstream is used by all other colos that have a fresh vote on an uplink.
func haveCommonUpstream(n *Network, l uplinkFamily) bool {
	others := util.Filter(l.verdict.Votes, func(c Counted) bool { return c.Fresh && c.Colo != n.ColoName(l.uplink) })
	return slices.ContainsFunc(n.upstreams, func(name string) bool {
		uses := func(c Counted) bool { return slices.Contains(coloUpstreams(n, c.Colo), name) }
		return util.Count(others, uses) == len(others)
	})
}

// baselineLoss returns the average share of tries that an observer loses to other colos, on uplinks that use none of
// the upstreams in through. It prefers uplinks that share no upstream with the observer, because only these show loss
// at the border of the observer's own upstream.
//
// It ignores uplinks that are down, and targets that the observer reports down. Uplinks that are lossy, or have just
// recovered, count only if there are no others. If no target is left, compared is false. A wrong answer is no loss.
func (v *Verdicts) baselineLoss(o Heard, through []string, f *Facts) (recent, minute float64, compared bool) {
	n := v.network
	var own, foreign []Vote
	for _, vote := range o.Sheet.Votes {
		t, known := n.Target(vote.Target)
		if !known || n.ColoName(t.Uplink) == o.Sheet.Colo {
			continue
		}

		switch upstreams := n.uplinks[t.Uplink].Upstreams; {
		case overlap(upstreams, through), v.Uplinks[t.Uplink].forFamily(familyOf(t.Addr)).Measured == Down:
		case overlap(upstreams, coloUpstreams(n, o.Sheet.Colo)):
			own = append(own, vote)
		default:
			foreign = append(foreign, vote)
		}
	}

	if foreign == nil {
		foreign = own
	}

	isClear := func(vote Vote) bool {
		t, _ := n.Target(vote.Target)
		was := cmp.Or(f.Before.verdictOn(n, t.Uplink), &v.outside).forFamily(t.family())
		return vote.State != VoteDown && !was.Lossy && !(f.Upgraded && (was.Measured == Down || was.Ramp.Active()))
	}
	if slices.ContainsFunc(foreign, isClear) {
		foreign = util.Filter(foreign, isClear)
	}

	var recents, minutes average
	for _, vote := range foreign {
		loss := o.Losses.lossOf(vote.Target)
		if vote.answered() {
			loss = Loss{}
		}

		if vote.State != VoteDown {
			recents, minutes = recents.with(loss.Recent.share()), minutes.with(loss.Minute.share())
		}
	}
	return recents.value(), minutes.value(), recents.count > 0
}

// reachesThirdColo reports whether an observer has lost next to nothing to a colo other than its own and the uplink's.
func reachesThirdColo(n *Network, o Heard, l uplinkFamily) bool {
	return slices.ContainsFunc(o.Sheet.Votes, func(vote Vote) bool {
		t, known := n.Target(vote.Target)
		return known && t.family() == l.family && n.coloOf[t.Uplink] != n.coloOf[l.uplink] &&
			n.ColoName(t.Uplink) != o.Sheet.Colo && vote.isClean() && o.Losses.lossOf(t.ID).Recent.Failed <= 1
	})
}

// reachesWitness reports whether s has a clean vote on a witness. Such a vote shows that the observer's line loses no
// packets. With more than two colos, a witness behind the observer's own upstream does not count, because the loss may
// be at the border of that upstream.
func reachesWitness(n *Network, s *Sheet) bool {
	return slices.ContainsFunc(n.witnesses, func(w Witness) bool {
		vote, ok := findVote(s.Votes, w.ID)
		return ok && vote.isClean() && (len(n.colos) == 2 || !slices.Contains(coloUpstreams(n, s.Colo), w.Upstream))
	})
}

// lossOnWayBack replaces baselineLoss for an observer that probes no third colo. It returns the loss in the other
// direction, from the uplink's colo to the observer's colo. A faulty line affects both directions, but a faulty server
// only one.
func lossOnWayBack(n *Network, l uplinkFamily, o Heard, b *ballot, f *Facts) (recent, minute float64, compared bool) {
	if len(n.colos) != 2 {
		return 0, 0, false
	}

	for _, t := range n.targets {
		for _, c := range b.votes[t.ID] {
			back, reports := b.lossReports[c.Observer]
			isWayBack := c.Colo == n.ColoName(l.uplink) && n.ColoName(t.Uplink) == o.Sheet.Colo
			if reports && isWayBack && familyOf(t.Addr) == l.family && !c.Vote.answered() {
				loss := back.Losses.lossOf(t.ID)
				if c.Blind && f.Upgraded { // its line is known to be the cause
					loss = Loss{}
				}
				recent, minute, compared = max(recent, loss.Recent.share()), max(minute, loss.Minute.share()), true
			}
		}
	}
	return recent, minute, compared
}

// doubtfulAt is the average loss on a target at which all observers start to probe it more often.
const doubtfulAt = 0.05

// path is the route from an observer to a target in another colo.
type path struct {
	from, to []string // upstreams of the observer's colo, and of the target's uplink
	target   TargetID
	down     bool    // the observer votes down
	loss     float64 // share of the tries that failed in the last 10 s
}

// judgePaths finds the targets that need more probes, and the upstreams that lose packets at their border. A node of
// release 0.2 cannot find those, and counts the votes of their colos. The others must then do the same, to agree.
func (v *Verdicts) judgePaths(b *ballot) {
	for f := range families {
		paths := pathsOf(v.network, b, f)
		v.addDoubtful(paths)
		if !v.before03 {
			v.badBorders[f] = badBorders(v.network, paths)
		}
	}
}

// pathsOf returns the paths from observers to the targets of family f in other colos. It omits observers that are blind
// or have no recent loss report.
func pathsOf(n *Network, b *ballot, f family) []path {
	var list []path
	for _, t := range n.targets {
		for _, c := range b.votes[t.ID] {
			report, heard := b.lossReports[c.Observer]
			if !heard || c.Blind || familyOf(t.Addr) != f || c.Colo == n.ColoName(t.Uplink) {
				continue
			}

			list = append(list, path{
				from:   coloUpstreams(n, c.Colo),
				to:     n.uplinks[t.Uplink].Upstreams,
				target: t.ID,
				down:   c.Vote.State == VoteDown,
				loss:   report.Losses.lossOf(t.ID).Recent.share(),
			})
		}
	}
	return list
}

// addDoubtful finds the upstreams in which any target shows signs of loss, and notes all their targets. Paths
// that are down do not count, because they may stay down for days.
func (v *Verdicts) addDoubtful(paths []path) {
	losses := map[TargetID]average{}
	for _, p := range paths {
		if !p.down {
			losses[p.target] = losses[p.target].with(p.loss)
		}
	}

	upstreams := map[string]bool{}
	for _, p := range paths {
		for _, name := range p.to {
			upstreams[name] = upstreams[name] || losses[p.target].value() >= doubtfulAt
		}
	}

	for _, p := range paths {
		v.doubtful[p.target] = slices.ContainsFunc(p.to, func(name string) bool { return upstreams[name] })
	}
}

// IsDoubtful reports whether a target, or another target behind its upstream, shows signs of loss. If so, all observers
// should probe it more often. An observer that waited for a failure of its own would delay the verdict. v may be nil.
func (v *Verdicts) IsDoubtful(id TargetID) bool { return v != nil && v.doubtful[id] }

// average is the mean of some numbers. Without numbers it is 0.
type average struct{ sum, count float64 }

func (a average) with(x float64) average { return average{a.sum + x, a.count + 1} }

func (a average) value() float64 { return a.sum / max(a.count, 1) }

// badBorders returns the upstreams that lose packets at their border: on their links to other networks, for example
// because these are full or under attack. The colos of such an upstream still reach each other, so their votes would
// hide the fault, and blame other colos.
func badBorders(n *Network, paths []path) []string {
	return slices.DeleteFunc(suspects(paths), func(name string) bool { return !hasBadBorder(n, name, paths) })
}

// suspects returns the upstreams that may lose packets on their links to other networks. It compares the paths to each
// target. An upstream is suspect if a colo behind it loses less than half as much as outside colos do on average.
func suspects(paths []path) []string {
	outside := map[TargetID]average{}
	for _, p := range paths {
		if !overlap(p.from, p.to) {
			outside[p.target] = outside[p.target].with(p.loss)
		}
	}

	var names []string
	for _, p := range paths {
		if len(p.to) == 1 && overlap(p.from, p.to) && 2*p.loss < outside[p.target].value() {
			names = append(names, p.to[0])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasBadBorder reports whether connections fail where they cross the border of an upstream. Incoming connections come
// from colos that do not use the upstream. Outgoing connections come from colos that use only this upstream. Both kinds
// are grouped by the upstreams at the far end. A group is bad if it loses a tenth of its connections, plus 1.5 times
// the usual loss between other upstreams.
//
//	bad groups                                                the border is
//	at most half of those into the upstream                   good
//	at most half of those out of it, if there are any         good: the servers may have failed
//	at most half, without the groups of one other upstream    good: that upstream, or the link to it, may be the cause
//	more than half in each of these counts                    bad
func hasBadBorder(n *Network, upstream string, paths []path) bool {
	only := []string{upstream}
	into, outOf := farEnds{}, farEnds{}
	var elsewhere []float64
	for _, p := range paths {
		switch {
		case overlap(p.from, p.to):
		case slices.Equal(p.to, only):
			into.add(p.from, p.loss)
		case slices.Equal(p.from, only):
			outOf.add(p.to, p.loss)
		case !overlap(p.from, only) && !overlap(p.to, only):
			elsewhere = append(elsewhere, p.loss)
		}
	}

	limit := lossyAt / 2
	if len(elsewhere) > 0 {
		limit += baselineFactor * median(elsewhere, cmp.Compare[float64]) // a few dead targets do not change a median
	}

	in, out := into.groups(limit), outOf.groups(limit)
	if !mostlyBad(in, "") || len(out) > 0 && !mostlyBad(out, "") {
		return false
	}

	all := append(in, out...)
	return !slices.ContainsFunc(n.upstreams, func(other string) bool { return !mostlyBad(all, other) })
}

// mostlyBad reports whether majorityBad is true for more than half of groups. Groups that use the upstream excluded are
// not counted.
func mostlyBad(groups []group, excluded string) bool {
	bad, of := tally(groups, excluded)
	return 2*bad > of
}

// farEnds has the average loss of paths, grouped by the upstreams at their far end. A key is the sorted names of these
// upstreams, joined by +.
type farEnds map[string]average

func (e farEnds) add(upstreams []string, loss float64) {
	name := strings.Join(slices.Sorted(slices.Values(upstreams)), "+")
	e[name] = e[name].with(loss)
}

// groups returns a group with one vote for each far end. The vote counts in group.bad if the loss reaches limit.
func (e farEnds) groups(limit float64) []group {
	var list []group
	for name, loss := range e {
		list = append(list, group{}.with(strings.Split(name, "+"), loss.value() >= limit))
	}
	return list
}
