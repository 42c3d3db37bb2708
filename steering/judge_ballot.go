package steering

import (
	"cmp"
	"slices"
	"time"

	"leeward/internal/util"
)

// ballot contains everything that the observers report.
type ballot struct {
	votes       map[TargetID][]Counted
	lossReports map[string]lossReport // by observer; only observers that were heard recently and report losses
	kept        []TargetID            // see findKept
	blind       map[string]bool       // by observer
	blindTo     map[observed]bool     // the targets in a family in which their observer is blind
}

type observed struct {
	observer string
	target   TargetID
}

type lossReport struct {
	sheet  *Sheet
	losses *Losses
}

// allReportLosses reports whether all observers that were heard recently send loss reports. Otherwise a node of release 0.1 is in the
// cluster, and its rules apply.
func (f *Facts) allReportLosses() bool {
	any := false
	for _, h := range f.Sheets {
		if h.Age > f.Stale {
			continue
		}
		if h.Losses == nil {
			return false
		}
		any = true
	}
	return any
}

// collectVotes groups the votes by target. Votes on unknown targets are only counted, in Strangers. Votes on witnesses are omitted,
// because they only serve to find blind nodes, and so are votes on services of zones that this node does not serve.
func (v *Verdicts) collectVotes(f Facts, blind map[string]bool) *ballot {
	n := v.network
	b := &ballot{
		votes:       map[TargetID][]Counted{},
		lossReports: map[string]lossReport{},
		blind:       blind,
		blindTo:     map[observed]bool{},
		kept:        v.findKept(&f, blind),
	}
	for _, h := range f.Sheets {
		if v.isConnected() {
			for _, vote := range inBlindFamily(n, h.Sheet.Colo, h.Sheet.Votes) {
				b.blindTo[observed{h.Sheet.Observer, vote.Target}] = true
			}
		}
		if h.Age <= f.Stale && h.Losses != nil {
			b.lossReports[h.Sheet.Observer] = lossReport{h.Sheet, h.Losses}
		}
		for _, vote := range h.Sheet.Votes {
			if _, ok := n.byID[vote.Target]; !ok && v.calm.roster.find(vote.Target) == nil {
				if vote.Target&serviceBit == 0 && !n.isWitness(vote.Target) {
					v.Strangers++
				}
				continue
			}
			b.add(&h, vote, &f)
		}
		if h.Bulletin == nil {
			continue
		}
		for _, vote := range h.Bulletin.Votes {
			if !b.keeps(vote.Target) && v.calm.roster.find(vote.Target) != nil {
				b.add(&h, vote, &f)
			}
		}
	}
	for _, list := range b.votes {
		sortByObserver(list)
	}
	return b
}

// add adds a vote, unless the observer has already voted on the target: the vote on a service may move between its
// sheet and its bulletin. For NoVote, add only notes the target.
func (b *ballot) add(h *Heard, vote Vote, f *Facts) {
	list, name := b.votes[vote.Target], h.Sheet.Observer
	again := vote.Target&serviceBit != 0 && slices.ContainsFunc(list, func(c Counted) bool {
		return c.Observer == name
	})
	if vote.State != NoVote && !again {
		list = append(list, Counted{
			Observer: name,
			Colo:     h.Sheet.Colo,
			Vote:     vote,
			Age:      h.Age,
			Fresh:    h.Age <= f.Stale,
			Blind:    b.blind[name] || b.blindTo[observed{name, vote.Target}],
		})
	}
	b.votes[vote.Target] = list
}

func sortByObserver(list []Counted) {
	slices.SortFunc(list, func(a, b Counted) int { return cmp.Compare(a.Observer, b.Observer) })
}

// Values of Verdicts.Alone.
const (
	alone         = "alone"
	blindAndAlone = "blind and alone"
)

// noColo is the value of homeColo while no colo is preferred.
const noColo = -1

// visibility describes what an observer reaches outside its colo, by its votes. A target is reached if it is up and not about to fail,
// or if it is down but succeeds again.
type visibility struct {
	otherColos     int  // number of other colos with a target on which the observer votes
	reachesTarget  bool // the observer reaches a target in another colo
	lostWitness    bool // a witness answered until the other colos were lost
	reachesWitness bool // the observer reaches a witness
}

// endOfTime stands for the fall of a vote that has not fallen yet.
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

// Blind reports whether an observer is blind: it reaches nothing outside its colo. Then its down votes say little about the targets.
//
//	the observer                                                           it is
//	reaches a target in another colo, or a witness                         not blind
//	reaches neither, and lost a witness together with the other colos      blind
//	reaches neither, and votes on targets in three other colos or more     blind
//	anything else                                                          not blind: the few colos that it probes may be down
func (n *Network) Blind(colo string, votes []Vote) bool { return visibilityOf(n, colo, votes).blind() }

func (s visibility) blind() bool {
	return !s.reachesTarget && !s.reachesWitness && (s.lostWitness || s.otherColos >= 3)
}

// CutOff reports whether an observer is cut off from the other colos. This is true if it is blind, also in just one
// family, or if it probes targets in three or more other colos and reaches none of them. It may still reach a witness.
func (n *Network) CutOff(colo string, votes []Vote) bool {
	return visibilityOf(n, colo, votes).cutOff() || inBlindFamily(n, colo, votes) != nil
}

func (s visibility) cutOff() bool {
	return s.blind() || !s.reachesTarget && s.otherColos >= 3
}

// observersWhere returns the names of the observers whose visibility satisfies a condition.
func observersWhere(n *Network, sheets []Heard, is func(visibility) bool) map[string]bool {
	names := map[string]bool{}
	for _, h := range sheets {
		if is(visibilityOf(n, h.Sheet.Colo, h.Sheet.Votes)) {
			names[h.Sheet.Observer] = true
		}
	}
	return names
}

// inBlindFamily returns the votes of an observer in a family in which it has lost its witnesses, together with all other
// colos.
func inBlindFamily(n *Network, colo string, votes []Vote) (blind []Vote) {
	var of [families][]Vote
	var troubled [families]bool
	for _, w := range n.witnesses {
		if vote, ok := findVote(votes, w.ID); ok {
			f := familyOf(w.Addr.Addr())
			of[f], troubled[f] = append(of[f], vote), troubled[f] || !vote.isClean()
		}
	}

	for f := range families {
		if !troubled[f] {
			continue
		}
		for _, vote := range votes {
			if t, known := n.Target(vote.Target); known && t.family() == f {
				of[f] = append(of[f], vote)
			}
		}
		if s := visibilityOf(n, colo, of[f]); s.otherColos > 0 && s.blind() {
			blind = append(blind, of[f]...)
		}
	}
	return blind
}

// withoutDeadWitnesses returns the sheets without the votes that miss a witness which is dead. That is so if no node
// reaches it, and a node misses it that
//
//	reaches another colo, or
//	has long reached a service in part, while no node hears the witness at all
func withoutDeadWitnesses(n *Network, f *Facts) []Heard {
	dead := map[TargetID]bool{}
	misses := func(v Vote) bool { return v.isLost() && n.isWitness(v.Target) && !f.anyVotes(v.Target, Vote.isClean) }
	hears := func(v Vote) bool { return v.State != VoteDown }
	reachesInPart := func(v Vote) bool { return v.Target&serviceBit != 0 && v.State == VoteLossy }
	for _, h := range f.Sheets {
		for _, v := range util.Filter(h.Sheet.Votes, misses) {
			longSilent := f.Now.Sub(v.Since) > sameTrouble && !f.anyVotes(v.Target, hears)
			if h.Age <= f.Stale && (visibilityOf(n, h.Sheet.Colo, h.Sheet.Votes).reachesTarget ||
				longSilent && slices.ContainsFunc(h.Sheet.Votes, reachesInPart)) {
				dead[v.Target] = true
			}
		}
	}
	if len(dead) == 0 {
		return f.Sheets
	}

	return util.Map(f.Sheets, func(h Heard) Heard {
		h.Sheet = new(*h.Sheet)
		h.Sheet.Votes = util.Filter(h.Sheet.Votes, func(v Vote) bool { return !dead[v.Target] || !v.isLost() })
		return h
	})
}

// anyVotes reports whether a node that is heard has a certain kind of vote on a target.
func (f *Facts) anyVotes(id TargetID, is func(Vote) bool) bool {
	return slices.ContainsFunc(f.Sheets, func(h Heard) bool {
		vote, ok := h.voteOn(id)
		return ok && h.Age <= f.Stale && is(vote)
	})
}

// addImpaired adds the observers whose own line is bad, although they are not blind:
//
//	it is heard, and hears nobody
//	it loses packets to all other colos, and to each witness that another node reaches without a loss
//	it has lost both other colos, and reaches no witness, while one of these colos reaches the other
func addImpaired(n *Network, names map[string]bool, f *Facts) {
	for i := range f.Sheets {
		h := &f.Sheets[i]
		if _, deaf := f.deafSince(h); deaf || hasLossyLine(n, h, f) || hasLostBoth(n, h, f) {
			names[h.Sheet.Observer] = true
		}
	}
}

func hasLossyLine(n *Network, h *Heard, f *Facts) bool {
	lossy, elsewhere, clean := false, false, h.Losses == nil
	for i := 0; i < len(h.Sheet.Votes) && !clean; i++ {
		vote := h.Sheet.Votes[i]
		if t, known := n.Target(vote.Target); known && n.ColoName(t.Uplink) != h.Sheet.Colo {
			elsewhere, clean = true, vote.State == VoteUp && h.Losses.lossOf(t.ID).Minute.Failed == 0
		} else if n.isWitness(vote.Target) && f.anyVotes(vote.Target, Vote.isClean) {
			lossy, clean = lossy || f.Now.Sub(vote.fell(f.Now)) < waveWithin, vote.isClean()
		}
	}
	return lossy && elsewhere && !clean
}

func hasLostBoth(n *Network, h *Heard, f *Facts) bool {
	if len(n.colos) != 3 {
		return false
	}

	s := visibilityOf(n, h.Sheet.Colo, h.Sheet.Votes)
	reachesThird := func(other Heard) bool {
		return other.Age <= f.Stale && other.Sheet.Colo != h.Sheet.Colo && slices.ContainsFunc(other.Sheet.Votes, func(v Vote) bool {
			t, known := n.Target(v.Target)
			return known && v.State == VoteUp && !v.Turning && n.ColoName(t.Uplink) != h.Sheet.Colo && n.ColoName(t.Uplink) != other.Sheet.Colo
		})
	}
	return s.otherColos == 2 && !s.reachesTarget && !s.reachesWitness && slices.ContainsFunc(f.Sheets, reachesThird)
}

// findIsolation finds out whether this node hears nodes outside its colo. Nodes of its own colo do not count, because
// one fault may cut off all of them.
//
//	nodes heard outside its colo     blind nodes in its colo     this node is
//	some                             any number                  connected
//	none                             not all                     alone: the votes of its colo decide
//	none                             all                         blind and alone: its answers prefer its colo
//
// A node that is blind and alone judges its own colo by the votes from inside, and all other colos by the last
// verdicts reached while connected. It prefers its own colo, because clients that reach the node also reach that colo.
func (v *Verdicts) findIsolation(f Facts, blind map[string]bool) {
	v.homeColo = noColo
	if f.Self.Name == "" {
		return
	}
	v.Blind = blind[f.Self.Name]
	allBlind := v.Blind
	for _, h := range f.Sheets {
		switch {
		case h.Sheet.Observer == f.Self.Name || h.Age > f.Stale:
		case h.Sheet.Colo == "" || h.Sheet.Colo != f.Self.Colo:
			return
		default:
			allBlind = allBlind && blind[h.Sheet.Observer]
		}
	}
	if v.Alone, v.aloneSince = alone, f.Now.Truncate(time.Millisecond); f.Before != nil && f.Before.Alone != "" {
		v.aloneSince = f.Before.aloneSince
	}
	if allBlind {
		v.Alone = blindAndAlone
		if c, ok := v.network.Colo(f.Self.Colo); ok {
			v.homeColo = int(c)
		}
	}
}

// isConnected reports whether this node hears nodes outside its colo, and all nodes report losses. If so, down votes of cut-off observers
// are ignored: this node can hear these observers again, so their votes are out of date.
func (v *Verdicts) isConnected() bool { return !v.legacy && v.Alone == "" }

// usesVotes reports whether this node may use votes on the uplink. A node that is blind and alone uses only votes on uplinks of its own
// colo. For addresses outside colos, see sight.
func (v *Verdicts) usesVotes(u UplinkIndex) bool {
	return u == NoUplink || v.Alone != blindAndAlone || int(v.network.coloOf[u]) == v.homeColo
}
