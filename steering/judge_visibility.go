package steering

import (
	"slices"
	"time"

	"leeward/internal/util"
)

// This file decides whose votes on uplinks count. While there are colos, its rules do not depend on the type trust,
// because nodes must agree on uplinks even if they serve different zones.

// Blind reports whether an observer is blind: it reaches nothing outside its colo. The down votes of a blind observer
// say little about the targets.
//
//	the observer                                                           it is
//	reaches a target in another colo, or a witness                         not blind
//	reaches neither, and lost a witness together with the other colos      blind
//	reaches neither, and votes on targets in three other colos or more     blind
//	anything else                                                          not blind: its few targets may all be down
func (n *Network) Blind(colo string, votes []Vote) bool { return visibilityOf(n, colo, votes).blind() }

func (s visibility) blind() bool {
	return !s.reachesTarget && !s.reachesWitness && (s.lostWitness || s.otherColos >= 3)
}

// CutOff reports whether an observer is cut off from the other colos. That is the case if it is blind in at least one
// family. It is also the case if it probes three or more other colos and reaches none, even if it reaches a witness.
func (n *Network) CutOff(colo string, votes []Vote) bool {
	return visibilityOf(n, colo, votes).cutOff() || inBlindFamily(n, colo, withCauses(votes)) != nil
}

func (s visibility) cutOff() bool {
	return s.blind() || !s.reachesTarget && s.otherColos >= 3
}

// visibility says what an observer reaches outside its colo, according to its votes. A target counts as reached if it
// is up and not about to fail, or if it is down but answers again.
type visibility struct {
	otherColos     int  // number of other colos with a target on which the observer votes
	reachesTarget  bool // the observer reaches a target in another colo
	lostWitness    bool // it lost a witness at the same time as the other colos
	reachesWitness bool // the observer reaches a witness
}

// endOfTime is later than any real time. It serves as the failure time for votes that are not down.
var endOfTime = time.Unix(1<<40, 0)

func visibilityOf(n *Network, colo string, votes []Vote) (s visibility) {
	colos := map[ColoIndex]bool{}
	var lastFall time.Time // of a target in another colo
	var lostWitnesses []Vote

	for _, vote := range votes {
		i, known := n.byID[vote.Target]
		reached := (vote.State == VoteDown) == vote.Turning
		switch {
		case known && n.colos[n.coloOf[n.targets[i].Uplink]].Name != colo:
			colos[n.coloOf[n.targets[i].Uplink]] = true
			s.reachesTarget = s.reachesTarget || reached
			lastFall = util.Later(lastFall, vote.fell(endOfTime))
		case !known && n.isWitness(vote.Target):
			if s.reachesWitness = s.reachesWitness || reached; !reached {
				lostWitnesses = append(lostWitnesses, vote)
			}
		}
	}

	s.lostWitness = slices.ContainsFunc(lostWitnesses, func(w Vote) bool {
		return lastFall.Sub(w.fell(endOfTime)) <= sameTrouble+n.check.Interval || lastFall.Equal(endOfTime)
	})
	s.otherColos = len(colos)
	return s
}

// observersWhere reports for each observer whether its visibility satisfies a condition.
func observersWhere(n *Network, sheets []Heard, is func(visibility) bool) map[string]bool {
	names := map[string]bool{}
	for _, h := range sheets {
		names[h.Sheet.Observer] = is(visibilityOf(n, h.Sheet.Colo, h.Sheet.Votes))
	}
	return names
}

// inBlindFamily returns an observer's votes in each address family in which it is blind: it has lost the witnesses and
// all other colos of that family.
func inBlindFamily(n *Network, colo string, votes []Vote) []Vote {
	return inFamilies(n, votes, func(of []Vote) bool {
		s := visibilityOf(n, colo, of)
		return s.otherColos > 0 && s.blind() &&
			slices.ContainsFunc(of, func(v Vote) bool { return n.isWitness(v.Target) && !v.isClean() })
	})
}

// inFamilies returns the votes on uplinks and witnesses in each address family that fits a condition. It returns none
// if all votes are up.
func inFamilies(n *Network, votes []Vote, fits func([]Vote) bool) (list []Vote) {
	if !slices.ContainsFunc(votes, func(v Vote) bool { return v.State != VoteUp || v.Turning }) {
		return nil
	}

	for f := range families {
		of := util.Filter(votes, func(v Vote) bool {
			if v.Target == queriesID {
				return f == ipv4
			}
			t, known := n.Target(v.Target)
			isIt := func(w Witness) bool { return w.ID == v.Target && familyOf(w.Addr.Addr()) == f }
			return known && t.family() == f || slices.ContainsFunc(n.witnesses, isIt)
		})
		if fits(of) {
			list = append(list, of...)
		}
	}
	return list
}

// addImpaired adds to names the observers that have a faulty line but are not blind. An observer is added if any of
// these is true:
//
//	other nodes hear it, but it hears none of them
//	it loses packets to all other colos, and to each witness that another node reaches without a loss
//	it has just lost packets to all other colos, and many to one that another observer reaches without a loss
//	of three colos, it has lost the other two and all witnesses, while one of these colos reaches the other
//	it has been blind or added, and still loses some packets to all other colos and to its witnesses
func addImpaired(n *Network, names map[string]bool, f *Facts) {
	for i := range f.Sheets {
		h := &f.Sheets[i]
		if _, deaf := f.deafSince(h); deaf || hasLossyLine(n, h, f) || hasLostBoth(n, h, h.Sheet.Votes, f) ||
			f.Upgraded && h.Losses != nil && losesEverywhere(n, h, f) {
			names[h.Sheet.Observer] = true
		}
	}
}

// hasLossyLine reports whether an observer loses packets to all other colos, and to each witness that another node
// reaches without a loss.
func hasLossyLine(n *Network, h *Heard, f *Facts) bool {
	lossy, elsewhere, clean := false, false, h.Losses == nil
	for i := 0; i < len(h.Sheet.Votes) && !clean; i++ {
		vote := h.Sheet.Votes[i]
		if t, known := n.Target(vote.Target); known && n.ColoName(t.Uplink) != h.Sheet.Colo {
			elsewhere, clean = true, vote.State == VoteUp && h.Losses.lossOf(t.ID).Minute.Failed == 0
		} else if losesOwnWitness(n, h, vote, f) || n.isWitness(vote.Target) && f.anyVotes(vote.Target, Vote.isClean) {
			lossy, clean = lossy || f.Now.Sub(vote.fell(f.Now)) < togetherWithin, vote.isClean()
		}
	}
	return lossy && elsewhere && !clean
}

// losesEverywhere is hasLossyLine for an observer without a clean witness. It compares the observer with other colos.
// Once its fault is proved, further loss is enough, because the proof comes and goes with each burst.
func losesEverywhere(n *Network, h *Heard, f *Facts) (outdone bool) {
	proved := f.Before != nil && f.Before.unreliable[h.Sheet.Observer] && len(n.colos) > 2
	for _, vote := range h.Sheet.Votes {
		t, known := n.Target(vote.Target)
		loss := h.Losses.lossOf(vote.Target)
		lost := loss.Recent.Failed

		switch {
		case n.isWitness(vote.Target) && vote.isClean() && (!proved || lost == 0 && reachesWitness(n, h.Sheet)):
			return false
		case !known || n.ColoName(t.Uplink) == h.Sheet.Colo:
			continue
		case lost == 0 || vote.answered():
			return false
		}

		outdone = outdone || proved && loss.Again > 0 || lost > 1 && slices.ContainsFunc(f.Sheets, func(o Heard) bool {
			theirs, ok := o.voteOn(t.ID)
			return ok && o.Age <= sameTrouble && o.Sheet.Colo != n.ColoName(t.Uplink) && o.Losses != nil &&
				(theirs.answered() || theirs.isClean() && o.Losses.lossOf(t.ID).Recent.Failed == 0)
		})
	}
	return outdone
}

// losesHeartbeats reports whether all other nodes have fallen silent just after packets to this node's host or colo
// were found to get lost. That is the likely cause, so their votes stay fresh for longer. Nodes behind the same lossy
// upstream may still be heard.
func losesHeartbeats(n *Network, f *Facts) bool {
	own := util.Filter(n.targets, func(t Target) bool { return n.ColoName(t.Uplink) == f.Self.Colo })
	isHeard := func(h Heard) bool {
		return h.Age <= f.Stale && h.Sheet.Observer != f.Self.Name && !slices.ContainsFunc(own, func(t Target) bool {
			was := f.Before.verdictOn(n, t.Uplink)
			return was != nil && was.Lossy && overlap(n.uplinks[t.Uplink].Upstreams, coloUpstreams(n, h.Sheet.Colo))
		})
	}
	if f.Before == nil || f.Before.Alone != "" || slices.ContainsFunc(f.Sheets, isHeard) {
		return false
	}

	works := func(t Target) bool {
		return !slices.ContainsFunc(f.Sheets, func(h Heard) bool {
			vote, _ := h.voteOn(t.ID)
			return h.Age <= sameTrouble && h.Losses != nil && (vote.Silent() || h.Losses.lossOf(t.ID).Again > 0)
		})
	}
	findsLoss := func(c Counted) bool { return c.isOutside() && !c.doubted && c.Vote.isLosing() }
	showsLoss := func(s ServiceVerdict) bool {
		if c := voteOf(s.Votes, f.Self.Name); !slices.Contains(f.Addresses[f.Self.Name], s.Addr) {
			return (c.doubted || s.Measured == Up) && c.Doubt == "" && c.Vote.isLosing()
		}
		return (s.losesRequests() && !s.answers && s.failure != gradeRecovering) ||
			slices.ContainsFunc(s.Votes, findsLoss)
	}
	return len(own) > 0 && !slices.ContainsFunc(own, works) || slices.ContainsFunc(f.Before.Services, showsLoss)
}

// onLossyPath reports whether the colo from loses some packets to t, about as many are lost on the way back, and none
// to witnesses. It applies to two or three colos with one uplink each. More colos outvote a single path. Two colos
// without witnesses cannot tell whose line it is.
func onLossyPath(n *Network, t *Target, from string, f *Facts) bool {
	loss := func(from string, to *Target) (share float64) {
		for _, h := range f.Sheets {
			if vote, _ := h.voteOn(to.ID); h.Sheet.Colo == from && h.Age <= sameTrouble && h.Losses != nil &&
				h.Losses.lossOf(to.ID).Again > 0 && !vote.answered() &&
				(reachesWitness(n, h.Sheet) || len(n.colos) == 2 && len(n.witnesses) == 0) {
				share = max(share, h.Losses.lossOf(to.ID).Recent.share())
			}
		}
		return share
	}

	own := n.ColoName(t.Uplink)
	losesOnWayBack := func(b Target) bool {
		return n.ColoName(b.Uplink) == from && b.family() == t.family() && 3*loss(own, &b) >= loss(from, t)
	}
	return len(n.uplinks) == len(n.colos) && len(n.colos) <= several && from != own && t.ID&serviceBit == 0 &&
		loss(from, t) > 0 && loss(own, t) == 0 && slices.ContainsFunc(n.targets, losesOnWayBack)
}

// hasLostBoth applies to a network of three colos. It reports whether an observer has lost both other colos and all
// witnesses, while one of these colos reaches the other. votes has all its votes, or those of one family.
func hasLostBoth(n *Network, h *Heard, votes []Vote, f *Facts) bool {
	if len(n.colos) != 3 {
		return false
	}

	s := visibilityOf(n, h.Sheet.Colo, votes)
	reachesThird := func(other Heard) bool {
		isUpInThird := func(v Vote) bool {
			t, known := n.Target(v.Target)
			_, compared := findVote(votes, v.Target)
			return known && (compared || len(votes) == len(h.Sheet.Votes)) && v.State == VoteUp && !v.Turning &&
				n.ColoName(t.Uplink) != h.Sheet.Colo && n.ColoName(t.Uplink) != other.Sheet.Colo
		}
		return other.Age <= f.Stale && other.Sheet.Colo != h.Sheet.Colo &&
			slices.ContainsFunc(other.Sheet.Votes, isUpInThird)
	}
	return s.otherColos == 2 && !s.reachesTarget && !s.reachesWitness && slices.ContainsFunc(f.Sheets, reachesThird)
}

// withoutDeadWitnesses returns the sheets without the failed votes on witnesses that say nothing about the observer. A
// witness is dead if no node reaches it, although one that misses it reaches another colo. It is also of no use to
// others while it loses packets within its own upstream.
func withoutDeadWitnesses(n *Network, f *Facts) []Heard {
	dead, lossy := map[TargetID]bool{}, map[TargetID]bool{}
	misses := func(v Vote) bool {
		return !v.isClean() && n.isWitness(v.Target) && v.Target != queriesID && !f.anyVotes(v.Target, Vote.isClean)
	}
	for _, h := range f.Sheets {
		for _, v := range util.Filter(h.Sheet.Votes, misses) {
			if h.Age <= sameTrouble && losesOwnWitness(n, &h, v, f) {
				lossy[v.Target] = true
			} else if h.Age <= f.Stale && v.isLost() && visibilityOf(n, h.Sheet.Colo, h.Sheet.Votes).reachesTarget {
				dead[v.Target] = true
			}
		}
	}

	if len(dead)+len(lossy) == 0 {
		return f.Sheets
	}

	return util.Map(f.Sheets, func(h Heard) Heard {
		h.Sheet = new(*h.Sheet)
		h.Sheet.Votes = util.Filter(h.Sheet.Votes, func(v Vote) bool {
			return !lossy[v.Target] && !(dead[v.Target] && v.isLost()) || losesOwnWitness(n, &h, v, f)
		})
		return h
	})
}

// losesOwnWitness reports whether v is a vote on a witness behind the observer's upstream that answers only at times.
func losesOwnWitness(n *Network, h *Heard, v Vote, f *Facts) bool {
	return f.Upgraded && h.Losses != nil && slices.ContainsFunc(n.witnesses, func(w Witness) bool {
		return w.ID == v.Target && slices.Contains(coloUpstreams(n, h.Sheet.Colo), w.Upstream) &&
			(v.isLosing() || h.Losses.lossOf(w.ID).Again > 0)
	})
}

// anyVotes reports whether any fresh vote on a target satisfies a condition.
func (f *Facts) anyVotes(id TargetID, is func(Vote) bool) bool {
	return slices.ContainsFunc(f.Sheets, func(h Heard) bool {
		vote, ok := h.voteOn(id)
		return ok && h.Age <= f.Stale && is(vote)
	})
}
