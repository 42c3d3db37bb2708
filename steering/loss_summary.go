package steering

import (
	"slices"

	"leeward/internal/util"
)

// lossSummary combines the losses that observers report for an uplink. Losses that they also have elsewhere are already subtracted.
type lossSummary struct {
	observers             int
	failures, recurrences int
	recent, minute        float64 // average shares of failed tries, in the last 10 s and in the last 60 s
	agreed                bool    // there is a quorum of provider groups that see the loss
	oneSided              bool    // all observers have an upstream in common, which may be the cause
}

// isLossy reports whether the loss is high enough to move clients. If related is true, another colo behind the same upstream has begun
// to fail, and half of the loss is enough.
func (l *lossSummary) isLossy(related bool) bool {
	share, failures, again := lossyAt, minFailures, minRecurrences
	if related {
		share, failures, again = share/2, failures/2, 1
	}
	return l.recent >= share && l.failures >= failures && l.recurrences >= again && l.agreed
}

// summarizeLoss combines the losses that observers report for an uplink.
//
// Observers that share an upstream with the uplink do not count for the average, because they may use paths that clients never take.
// But all observers vote on whether there is any loss. So a bad link between two upstreams does not look like a bad upstream.
// Behind a bad border they need not vote: many more tries have already shown that it is not such a link.
//
// An observer's loss elsewhere is subtracted, unless it shares an upstream with the uplink. Then all its paths may lead through that
// upstream. Nothing is subtracted if a witness shows that the observer's line is good.
func (v *Verdicts) summarizeLoss(l uplinkFamily, b *ballot, before *Verdicts) (sum lossSummary) {
	n := v.network
	through := n.uplinks[l.uplink].Upstreams
	var seen []Counted
	for i := range l.targets {
		for _, c := range b.votes[l.targets[i].ID] {
			o, reports := b.lossReports[c.Observer]
			inside := c.Colo == n.colos[n.coloOf[l.uplink]].Name
			if !reports || c.Blind || inside || v.badBorderOf(c.Colo, l.targets[i]) != "" {
				continue
			}
			loss, shares := o.losses.lossOf(l.targets[i].ID), overlap(coloUpstreams(n, c.Colo), through)
			recent, minute := loss.Recent.share(), loss.Minute.share()
			if loss.Minute.Failed > 0 && !shares && !reachesWitness(n, o.sheet) {
				ownRecent, ownMinute, compared := v.baselineLoss(o, through, before)
				if !compared {
					ownRecent, ownMinute, compared = lossOnWayBack(n, l, o, b)
				}
				if !compared { // the observer itself may be losing packets
					continue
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
		return lossSummary{}
	}
	sum.recent, sum.minute = sum.recent/float64(sum.observers), sum.minute/float64(sum.observers)
	sum.agreed = sum.failures >= minFailures/2 &&
		(overlap(through, v.badBorders[l.family]) || countQuorum(n, l.targets[0], seen, VoteLossy, false).reached)
	sum.oneSided = sum.agreed && haveCommonUpstream(n, l, b)
	return sum
}

// haveCommonUpstream reports whether one upstream is used by all other colos that have a fresh vote on an uplink.
func haveCommonUpstream(n *Network, l uplinkFamily, b *ballot) bool {
	common := slices.Clone(n.upstreams)
	for _, t := range l.targets {
		for _, c := range b.votes[t.ID] {
			if c.Fresh && c.Colo != n.colos[n.coloOf[l.uplink]].Name {
				used := coloUpstreams(n, c.Colo)
				common = slices.DeleteFunc(common, func(name string) bool { return !slices.Contains(used, name) })
			}
		}
	}
	return len(common) > 0
}

// baselineLoss returns the average share of tries that an observer loses to other colos through other upstreams. If
// some of these are not upstreams of the observer, only they count: the others do not show loss at its own border.
//
// Uplinks that are down play no part, and lossy ones only if there is no other. Targets that the observer reports down
// are left out of the average. If none is left, compared is false. A wrong answer is no loss of the observer.
func (v *Verdicts) baselineLoss(o lossReport, through []string, before *Verdicts) (recent, minute float64, compared bool) {
	n := v.network
	var own, foreign []Vote
	for _, vote := range o.sheet.Votes {
		t, known := n.Target(vote.Target)
		if !known || n.colos[n.coloOf[t.Uplink]].Name == o.sheet.Colo {
			continue
		}
		switch upstreams := n.uplinks[t.Uplink].Upstreams; {
		case overlap(upstreams, through), v.Uplinks[t.Uplink].forFamily(familyOf(t.Addr)).Measured == Down:
		case overlap(upstreams, coloUpstreams(n, o.sheet.Colo)):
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
		was := before.verdictOn(n, t.Uplink).familyBefore(t.family())
		return vote.State != VoteDown && (was == nil || !was.Lossy)
	}
	if slices.ContainsFunc(foreign, isClear) {
		foreign = util.Filter(foreign, isClear)
	}

	var recents, minutes average
	for _, vote := range foreign {
		loss := o.losses.lossOf(vote.Target)
		if vote.answered() {
			loss = Loss{}
		}
		if vote.State != VoteDown {
			recents, minutes = recents.with(loss.Recent.share()), minutes.with(loss.Minute.share())
		}
	}
	return recents.value(), minutes.value(), recents.count > 0
}

// reachesWitness reports whether a witness shows that the line of an observer loses nothing. Among more than two colos,
// one behind the observer's own upstream does not, because the border of that upstream may be the cause.
func reachesWitness(n *Network, s *Sheet) bool {
	return slices.ContainsFunc(n.witnesses, func(w Witness) bool {
		vote, ok := findVote(s.Votes, w.ID)
		return ok && vote.isClean() && (len(n.colos) == 2 || !slices.Contains(coloUpstreams(n, s.Colo), w.Upstream))
	})
}

// lossOnWayBack is the baseline of an observer that probes no third colo. It is what the uplink's own nodes lose to
// the observer's colo: a bad line spoils both directions, and a bad server only one.
func lossOnWayBack(n *Network, l uplinkFamily, o lossReport, b *ballot) (recent, minute float64, compared bool) {
	if len(n.colos) != 2 {
		return 0, 0, false
	}

	for _, t := range n.targets {
		for _, c := range b.votes[t.ID] {
			back, reports := b.lossReports[c.Observer]
			if reports && c.Colo == n.ColoName(l.uplink) && n.ColoName(t.Uplink) == o.sheet.Colo && familyOf(t.Addr) == l.family &&
				!c.Vote.answered() {
				loss := back.losses.lossOf(t.ID)
				recent, minute, compared = max(recent, loss.Recent.share()), max(minute, loss.Minute.share()), true
			}
		}
	}
	return recent, minute, compared
}
