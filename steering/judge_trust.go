package steering

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// This file decides whose votes on single addresses count. An observer that gets no answer from a target may itself be
// the cause. The other hosts that it probes are the evidence: if it has lost them at the same time, and no other node
// has, its votes that report silence count for less. judge_visibility.go has the rules for uplinks.

// trust says how far to believe an observer, in one address family. There is one rule: its vote against an address
// counts only if the address does worse than what it can be compared with. The first row that fits applies:
//
//	the observer has just lost                   and                                             it is
//	all other nodes                              says so: it is deaf (see Verdicts.Deaf)         blind
//	its witnesses, or hosts in three networks    reaches no other host                           blind
//	the same                                     still reaches a host                            doubtful
//	a host                                       two other nodes lose packets to its own host    doubtful
//	two hosts                                    a node that reaches others misses it            doubtful
//	two hosts, or one and a node misses it       reaches no other host without a loss            doubtful
//	packets to a host                            finds a fault at each of its other hosts        doubtful
//	anything else                                -                                               trusted
//
// If a blind observer reports that an address outside all colos is silent, its vote does not count. Any other report of
// silence by a blind or doubtful observer counts only if all fresh votes on the address are doubted.
//
// A loss is no comparison if half of the other nodes have it, too, because then the host itself is dead. And a line
// that has carried packets since an address fell silent does not explain that silence.
type trust struct {
	blind, doubtful, deaf bool
	witnessed             bool      // a witness shows the fault of its line
	clean, losing, mends  bool      // a witness shows that its line works; loses some packets; has just returned
	since                 time.Time // votes that went down before this time are trusted

	unplugged bool                    // only for this node: the fault of its line hits its own addresses, too
	defect    Vote                    // the wrong answer that it gets from every host
	accusers  map[string]Vote         // by other node: its bad vote on the observer's host
	outvoted  map[VoteState]time.Time // when it last lost a host that another node reaches from outside
}

// doubts reports whether the line of the observer may have caused the failure in v.
func (s trust) doubts(v Vote) bool {
	return s.doubtful && !v.answered() && (v.State == VoteLossy || v.State == VoteDown && !v.Since.Before(s.since))
}

// trustTable has the trust in each observer, by name.
type trustTable map[string][families]trust

// findTrust fills in v.trust. It returns the observers that are blind, and get no answer from any other host.
func (v *Verdicts) findTrust(f *Facts) (blind map[string]bool) {
	surveys := util.Map(f.Sheets, func(h Heard) [families]survey { return v.surveyOf(&h, f) })

	v.trust, v.defects, blind = trustTable{}, map[[2]string]time.Time{}, map[string]bool{}
	maps.Copy(v.defects, cmp.Or(f.Before, v).defects)
	maps.DeleteFunc(v.defects, func(_ [2]string, at time.Time) bool { return v.now.Sub(at).Abs() > sameTrouble })

	lone := util.Count(f.Sheets, func(h Heard) bool { return h.Age <= sameTrouble }) == 1
	for i, h := range f.Sheets {
		name, own, outvoted := h.Sheet.Observer, &surveys[i], map[VoteState]time.Time{}
		for family := range families {
			own[family].compare(surveys, family, f)
			own[family].addOutvoted(outvoted, f)
		}

		var both [families]trust
		before := cmp.Or(f.Before, v).trust[name]
		for family, s := range own {
			other := &own[1-family]
			s.borrowWitnesses(other, before[family])
			both[family] = v.trustOf(&s, other, before[family])
			lost := both[family].blind || s.family == ipv6 && both[family].doubtful && !s.hearsAny() // IPv4 is safer
			both[family].unplugged = lost && own[family].failsAlone(other, both[family].since, f) ||
				both[family].witnessed && lone && !s.reaches() && (before[family].unplugged || s.isLosing())
		}

		since, deaf := f.deafSince(&h)
		if old := cmp.Or(f.Before, v); old.Alone != "" && old.aloneSince.Before(since) {
			since = old.aloneSince // the cut may have begun in one direction
		}
		for family, s := range own {
			switch t, other := &both[family], both[1-family]; {
			case deaf:
				began := since.Add(-afterReconnect)
				if t.doubtful && t.since.Before(began) {
					began = t.since
				}
				if before[family].deaf && before[family].since.Before(began) {
					began = before[family].since
				}
				*t = trust{blind: true, doubtful: true, deaf: true, since: began}
			case before[family].deaf && v.now.Sub(before[family].since) > afterReconnect+f.Stale:
				v.reconnected = v.now // now in both directions
			case other.doubtful && own[1-family].outdone && !s.outdone && !s.reaches():
				// Both families use one line, and only the other has a comparison.
				if t.witnessed, t.blind = true, t.blind || other.blind && !s.hearsAny(); !t.doubtful {
					t.doubtful, t.since = true, other.since
				}
			}
		}

		both[ipv4].outvoted, both[ipv6].outvoted = outvoted, outvoted
		v.trust[name] = both
		blind[name] = (both[ipv4].blind || both[ipv6].blind) && !own[ipv4].hearsAny() && !own[ipv6].hearsAny()
	}
	return blind
}

// trustOf applies the chart above the type trust to one observer.
func (v *Verdicts) trustOf(s, other *survey, before trust) trust {
	found, now := trust{
		accusers: s.accusers,
		clean:    slices.ContainsFunc(s.witnesses, Vote.isClean),
		losing:   slices.ContainsFunc(s.witnesses, Vote.isLosing),
		mends:    slices.ContainsFunc(s.witnesses, Vote.worksAgain),
	}, v.now
	if len(s.wrongHosts) > 1 && len(s.wrongAnswers) == 1 && s.probed == len(s.losses)+len(s.wrong) &&
		!(s.reachesOwn && s.wrongAnswers[0].Cause == CauseRefused) {
		found.defect = s.wrongAnswers[0]
	}
	fails := func(l loss) bool { return before.doubtful || l.State != VoteDown || !l.worksAgain() }
	if !slices.ContainsFunc(s.losses, fails) && !s.colos.cutOff() || s.colos.reachesTarget || found.clean {
		return found
	}

	// If the observer still reaches some hosts, only recent losses count: with long probe intervals, its other votes
	// may be out of date.
	last := now
	if !s.reaches() && len(s.losses) > 0 {
		last = slices.MaxFunc(s.losses, func(a, b loss) int { return a.fell(now).Compare(b.fell(now)) }).fell(now)
	}
	lossy := slices.ContainsFunc(s.losses, func(l loss) bool { return l.State == VoteLossy })
	if found.since = last.Add(-togetherWithin); lossy && (s.reaches() || other.reaches()) {
		found.since = now.Add(-sameTrouble)
	}

	var hosts few[endpoint]
	var networks few[foreignNetwork]
	for _, l := range s.losses {
		if len(networks) < several && l.fell(now).After(found.since) && s.isOwn(l.Vote) {
			hosts.add(l.service.endpoint())
			networks.add(networkOf(l.service, v.index.sites[l.Target]))
		}
	}

	strong := len(networks) == several || s.colos.otherColos > 0 && s.colos.cutOff()
	if !strong && lossy {
		found.since = now.Add(-sameTrouble)
	}
	if !strong && slices.ContainsFunc(s.losses, loss.hasEnded) {
		found.since = endOfTime
	}

	for _, w := range s.witnesses {
		since := w.fell(now).Add(-sameTrouble)
		explained := func(l loss) bool { return witnessExplains(v.network, w, l, now) }
		switch answers := w.State == VoteLossy || w.worksAgain(); {
		case answers && before.witnessed && now.Sub(w.Since) <= afterReconnect: // services take longer to show a return
			since = before.since
		case !s.isOwn(w) || !slices.ContainsFunc(s.losses, explained):
			if !strong {
				found.since = util.Later(found.since, since)
			}
			continue
		case w.worksAgain() && now.Sub(w.Since) > afterReconnect:
			since = endOfTime
		}
		if strong, found.witnessed = true, true; len(networks) < several {
			found.since = since
		}
	}

	found.blind = strong && !s.hearsAny()
	uncompared := len(s.losses)+len(s.wrong) > 1 && !other.reaches() && (len(s.accusers) == 0 || before.doubtful) &&
		slices.ContainsFunc(s.losses, loss.isLosing)
	found.doubtful = strong || len(hosts) > 1 && s.outdoneBy > 0 ||
		len(hosts) > 0 && (s.missedBy > 1 || !s.reaches() && (len(hosts)+s.outdoneBy > 1 || uncompared))
	return found
}

// mark flags the votes on a single address that their own observers may have caused. It flags a vote as blind only if
// the address is outside all colos. before has the votes of the previous verdict.
func (v *Verdicts) mark(t *Target, votes, before []Counted, f *Facts) {
	s, host := v.trust, f.nodeAt(t.Addr)
	for i := range votes {
		c, trust := &votes[i], s[votes[i].Observer][t.family()]
		c.fromItself = slices.Contains(f.Addresses[c.Observer], t.Addr)
		c.fromElsewhere = host != "" && !c.fromItself

		// A lossy line is the smaller fault if the server's own node has lost all its witnesses.
		theirs := s[host][t.family()]
		confirmed := c.Vote.State == VoteDown && trust.losing && theirs.blind && theirs.witnessed && !theirs.losing
		if c.doubted = !c.fromItself && trust.doubts(c.Vote) && !confirmed; t.Uplink == NoUplink {
			c.Blind = c.doubted && trust.blind
		}
	}

	v.doubtRefuted(t, votes, before, f)
	v.doubtMutualLoss(t, host, votes, before, f)
}

// doubtRefuted remembers that a silence is the fault of one path, because nodes outside the server have reached the
// address meanwhile. The vote then adds nothing to a later one, until it changes or others take the address out.
func (v *Verdicts) doubtRefuted(t *Target, votes, before []Counted, f *Facts) {
	for i := range votes {
		c := &votes[i]
		if !c.isBad() || !c.Vote.unanswered() || cmp.Or(f.Before.OfService(t.ID), &v.outside).Measured > Up {
			continue
		}

		due := c.Vote.Since.Add(v.network.intervalOf(t.Check)) // by then, the others would show the same
		if c.Vote.isLosing() {
			due = c.Vote.Since.Add(ProbesToMend / 2 * v.network.intervalOf(t.Check))
		}
		reach := util.Filter(votes, func(o Counted) bool { return o.Fresh && o.reachedAfter(due, v.now) })
		c.refuted = voteOf(before, c.Observer).refuted

		switch {
		case len(reach) > 1 && len(reach) == util.Count(votes, func(o Counted) bool { return o.Fresh })-1 && c.Fresh:
			c.refuted = min(cmp.Or(c.refuted, VoteDown), c.Vote.State)
		case c.refuted == c.Vote.State, c.refuted == VoteLossy && v.now.Sub(c.Vote.Since) < afterReconnect:
			c.doubted = true
		default:
			c.refuted = VoteUp
		}
	}
}

// explain flags the votes on a target that are shown to be the fault of their observers.
func (v *Verdicts) explain(t *Target, votes, before []Counted, f *Facts) {
	before = util.Filter(before, func(c Counted) bool { return c.Vote.Target == t.ID })
	for i := range votes {
		c, old := &votes[i], voteOf(before, votes[i].Observer)
		switch {
		case c.Vote.worksAgain() && old.doubted: // the end of a failure is no new evidence of it
			c.doubted, c.explained = true, old.explained || old.Blind
		case c.Vote.answered() && c.Vote.State != VoteUp:
			v.doubtWrongAnswer(t, c, votes, f)
		case c.Vote.Silent() && v.isCutFrom(t, c, old.explained, f):
			c.doubted, c.explained = true, true
		case f.Upgraded && onLossyPath(v.network, t, c.Colo, f):
			proved := len(v.network.witnesses) > 0
			c.doubted, c.explained, c.Doubt = proved, proved, "packets are lost between the two colos"
		case c.doubted && !c.explained: // the proof is a witness, or a node that does not complain
			line := v.trust[c.Observer][t.family()]
			fitsLine := c.Vote.State == VoteLossy || line.losing && v.now.Sub(c.Vote.Since) < afterReconnect ||
				line.mends && (old.Blind || old.explained)
			c.explained = fitsLine && line.witnessed ||
				c.Observer == v.self && !v.legacy && v.lacksVotes(votes)
		}

		// The evidence of a lossy line comes and goes, and votes rise one by one. So a doubt lasts a moment longer.
		if c.doubted {
			c.doubtedAt = v.now
		} else if since := v.now.Sub(old.doubtedAt).Abs(); !old.Blind && since < time.Second &&
			(c.Vote.isLosing() || since < tieDelay && c.Vote.Silent() && v.now.Sub(c.Vote.fell(v.now)) > f.Stale) {
			c.doubted, c.explained, c.Doubt, c.doubtedAt = true, old.explained, old.Doubt, old.doubtedAt
		}
	}
}

// isCutFrom reports whether t is in this node's colo, and the only other colo misses it because the two are apart. That
// is so while the other colo is still down after a cut. Without witnesses, it is also so when a cut begins.
func (v *Verdicts) isCutFrom(t *Target, c *Counted, wasExplained bool, f *Facts) bool {
	n := v.network
	if len(n.colos) != 2 || n.ColoName(t.Uplink) != f.Self.Colo || c.Colo == f.Self.Colo || f.Before == nil {
		return false
	}

	ends := v.hasJustJoined() || wasExplained && v.now.Sub(v.reconnected) < sameTrouble
	begins := len(n.witnesses) == 0 && c.Vote.State == VoteDown &&
		v.now.Sub(c.Vote.Since) < f.Stale && !f.Before.IsDown(n, t.ID)
	own := slices.IndexFunc(f.Sheets, func(h Heard) bool { return h.Sheet.Observer == v.self && h.Losses != nil })
	return own >= 0 && slices.ContainsFunc(f.Sheets[own].Sheet.Votes, func(vote Vote) bool {
		target, known := n.Target(vote.Target)
		fails := vote.isLost() || !c.Vote.isDead(v.now) && f.Sheets[own].Losses.lossOf(vote.Target).Recent.Failed > 0
		return known && n.ColoName(target.Uplink) == c.Colo && fails &&
			(begins && v.now.Sub(vote.fell(v.now)) < f.Stale || ends && vote.fell(v.now).Before(v.reconnected))
	})
}

// voteOf returns the vote of an observer, or the zero value.
func voteOf(votes []Counted, observer string) Counted {
	if at := slices.IndexFunc(votes, func(c Counted) bool { return c.Observer == observer }); at >= 0 {
		return votes[at]
	}
	return Counted{}
}

// lacksVotes reports whether a node that is heard has no vote, because its bulletin does not arrive.
func (v *Verdicts) lacksVotes(votes []Counted) bool {
	return slices.ContainsFunc(v.unread, func(node string) bool { return voteOf(votes, node).Observer == "" })
}

// doubtWrongAnswer doubts c if no other node gets the same answer, and that is a rate limit, a bad certificate, or what
// the observer gets from all hosts. A node that reaches the address proves the defect. The proof holds while the answer
// stays the same. While other nodes have no vote, no proof is needed for a minute: for a rate limit, or during an edit.
// Nor is it needed until this node has its own first result.
func (v *Verdicts) doubtWrongAnswer(t *Target, c *Counted, votes []Counted, f *Facts) {
	answer, limited := c.Vote.failure(), c.Vote.Cause == CauseRateLimit
	key := [2]string{c.Observer, answer.Detail}
	if util.Count(votes, func(other Counted) bool { return other.Fresh && other.Vote.failure() == answer }) > 1 {
		delete(v.defects, key)
		return
	}

	_, proved := v.defects[key]
	typical := limited || answer.Cause == CauseCertificate || (proved && answer.Status == http.StatusForbidden)
	if !c.Fresh || !typical && answer != v.trust[c.Observer][t.family()].defect {
		return
	}

	c.doubted, c.Doubt = true, fmt.Sprintf("only node %s gets %q", c.Observer, answer.Detail)
	reached := slices.ContainsFunc(votes, func(c Counted) bool {
		getsPages := c.Vote.State == VoteUp || (limited && t.Uplink == NoUplink && c.Vote.State == VoteLossy)
		return c.Fresh && getsPages && !c.Vote.answered()
	})
	if proved || reached {
		v.defects[key] = v.now
	}
	before := f.Before.OfService(t.ID)
	edited := before != nil && v.now.Sub(before.newVoters) < togetherWithin
	awaited := f.Pending != nil && f.Pending(t.ID) && (before == nil || before.Measured <= Up) ||
		(limited || edited) && v.now.Sub(c.Vote.Since) < togetherWithin
	c.explained = proved || reached || awaited && t.Uplink == NoUplink && len(votes) == 1 && v.isConnected()
}

// doubtMutualLoss compares silence that only one node finds with the way back from host, the node on the target. The
// first row that fits applies:
//
//	the node finds                                                                   its vote is
//	loss that was doubted, and heartbeats get lost, or the checks differ             still doubted
//	silence, as at the same time at a host that another node reaches from outside    doubted
//	silence, and the way back works, or fell at another time, or host is doubtful    trusted
//	complete silence, both ways                                                      trusted: both ports may be closed
//	any other silence                                                                doubted: it may be either line
func (v *Verdicts) doubtMutualLoss(t *Target, host string, votes, before []Counted, f *Facts) {
	fails := func(c Counted) bool {
		_, defect := v.defects[[2]string{c.Observer, c.Vote.Detail}]
		defect = defect || c.Vote.worksAgain() && voteOf(before, c.Observer).explained
		defect = defect || c.Vote.Cause == CauseRateLimit
		heard := c.Fresh || c.Age <= sameTrouble && c.Vote.isLosing() && f.Self.Name == host
		return heard && !c.doubted && !defect && (c.Vote.State != VoteUp || c.Vote.Turning)
	}
	at := slices.IndexFunc(votes, fails)
	if at < 0 || votes[at].Vote.State == VoteUp || votes[at].Vote.answered() || util.Count(votes, fails) > 1 {
		return
	}

	c, old := &votes[at], voteOf(before, votes[at].Observer)
	c.wasLossy = c.Vote.State == VoteLossy || v.now.Sub(c.Vote.Since) < sameTrouble && old.wasLossy

	own, other := v.trust[c.Observer][t.family()], v.trust[host][t.family()]
	lag := own.outvoted[c.Vote.State].Sub(c.Vote.Since)
	outvoted := lag.Abs() < afterReconnect || lag > 0 && old.doubted
	c.doubted = outvoted && c.isOutside() && !f.Before.OfService(t.ID).DownBefore(c.Vote.Since.Add(-sameTrouble)) &&
		util.Count(votes, func(c Counted) bool { return !c.Vote.answered() }) <= 2

	back, mutual := own.accusers[host]
	isEdited := !mutual && !other.doubtful && len(v.unread) == 0 && f.checksDiffer(v.index.roster, t.ID)
	switch isHidden := isEdited || other.deaf || !f.heard(host, f.Stale/2); {
	case c.Vote.isLosing() && old.Doubt != "" && isHidden && f.heard(host, sameTrouble):
		c.doubted, c.explained, c.Doubt = true, true, old.Doubt
	case !mutual || other.doubtful:
	case c.Vote.Silent() && !(back.answered() && other.clean) && (back.answered() || !v.hasJustJoined()) &&
		back.fell(v.now).Sub(c.Vote.fell(v.now)).Abs() > sameTrouble:
	case back.worksAgain() && !c.wasLossy && !v.hasJustJoined() && !old.doubted:
	case back.answered() && !c.wasLossy, c.Vote.Cause == CauseSlow:
	case outvoted || c.wasLossy || v.hasJustJoined() || !c.Vote.isDead(v.now) || !back.isDead(v.now):
		c.doubted, c.explained = true, c.Vote.isLosing()
		c.Doubt = fmt.Sprintf("packets are lost between nodes %s and %s", min(c.Observer, host), max(c.Observer, host))
	}
}

// nodeAt returns a node that runs on the host of an address, or "".
func (f *Facts) nodeAt(addr netip.Addr) (node string) {
	for name, list := range f.Addresses {
		if slices.Contains(list, addr) {
			node = max(node, name)
		}
	}
	return node
}

func (s trustTable) anyDoubtful() bool {
	doubtful := func(both [families]trust) bool { return both[ipv4].doubtful || both[ipv6].doubtful }
	return slices.ContainsFunc(slices.Collect(maps.Values(s)), doubtful)
}

// String lists the doubtful observers. It omits the times, so that findKept can compare two tables.
func (s trustTable) String() string {
	var list []string
	for name, both := range s {
		for f, trust := range both {
			if trust.doubtful || trust.defect.Cause != 0 || len(trust.accusers) > 0 {
				list = append(list, fmt.Sprint(name, f, trust.doubtful, trust.blind, trust.defect, len(trust.accusers)))
			}
		}
	}

	slices.Sort(list)
	return strings.Join(list, " ")
}

// survey sums up an observer's votes on other hosts, in one address family.
type survey struct {
	*Heard
	family    family
	probed    int    // number of services that it probes
	risen     int    // number of those that have just recovered, and whose failure may have hidden a loss
	wrong     []loss // its votes on those that give a wrong answer
	losses    []loss // its other bad votes on them
	witnesses []Vote
	colos     visibility

	wrongHosts   few[endpoint] // including its own
	reachesOwn   bool          // a check of its own host passes
	wrongAnswers few[Vote]

	others    []*Heard        // the nodes with which it is compared
	accusers  map[string]Vote // see trust
	outdone   bool            // one of them reaches a host without a loss
	missedBy  int             // how many of the accusers hear any host, and still lose packets
	outdoneBy int             // how many reach another host without a loss
}

// loss is a vote that a service is silent or lossy. It may also be a vote that is about to change to that.
type loss struct {
	Vote
	service *Service
}

// hasEnded reports whether a lossy service has passed nearly all of its last ProbesToMend probes, so that the
// observer's line works now.
func (l loss) hasEnded() bool { return l.State == VoteLossy && l.worksAgain() }

// surveyOf sums up the votes of an observer on witnesses, and on addresses outside colos. It skips the observer's own
// addresses.
func (v *Verdicts) surveyOf(h *Heard, f *Facts) (both [families]survey) {
	r, inNoColo, own := v.index.roster, h.Sheet.Colo == "", f.Addresses[h.Sheet.Observer]
	sizes := &r.outside
	if inNoColo { // then single addresses in colos count, too: see isCountedByNode
		sizes = &r.single
	}
	counts := func(s *Service) bool { return s.Uplink == NoUplink || inNoColo && s.byAddress }
	implied := func(s *Service) bool { return s.Check != "" && r.probedBy(h, s.ID.Bucket()) }

	// Count the services that the observer probes without listing them.
	for f := range both {
		both[f] = survey{Heard: h, family: family(f), colos: visibilityOf(v.network, h.Sheet.Colo, h.Sheet.Votes)}
		for bucket, size := range sizes[f] {
			if r.probedBy(h, uint8(bucket)) {
				both[f].probed += size
			}
		}
	}

	for _, addr := range own {
		for _, s := range r.with(endpoint{addr: addr}) {
			if counts(s) && implied(s) {
				vote, _ := h.voteOn(s.ID)
				in := &both[familyOf(addr)]
				in.probed, in.reachesOwn = in.probed-1, in.reachesOwn || vote.State == VoteUp && !vote.Turning
			}
		}
	}

	// Add the votes that it lists.
	for vote := range h.votes() {
		service := r.find(vote.Target)
		if service == nil || !counts(service) {
			continue
		}

		s := &both[service.family()]
		if vote.answered() {
			s.wrongHosts.add(service.endpoint())
			s.wrongAnswers.add(vote.failure())
		}
		if slices.Contains(own, service.Addr) {
			continue
		}
		if !implied(service) {
			s.probed++
		}

		if vote.State == NoVote {
			s.probed--
		} else if vote.answered() {
			s.wrong = append(s.wrong, loss{vote, service})
		} else if !vote.isClean() {
			s.losses = append(s.losses, loss{vote, service})
		} else if vote.Rose && v.now.Sub(vote.Since) < togetherWithin/2 {
			s.risen++
		}
	}

	for _, w := range v.network.witnesses {
		vote, ok := h.voteOn(w.ID)
		if ok && vote.Rose && !vote.Turning && v.now.Sub(vote.Since) < togetherWithin/2 { // it has just recovered
			rising := v.network.check.Interval * time.Duration(v.network.check.Rise)
			vote.State, vote.Since = VoteLossy, vote.Since.Add(-rising)
		}
		if ok {
			both[familyOf(w.Addr.Addr())].witnesses = append(both[familyOf(w.Addr.Addr())].witnesses, vote)
		}
	}
	if vote, ok := findVote(h.Sheet.Votes, queriesID); ok {
		both[ipv4].witnesses = append(both[ipv4].witnesses, vote)
	}
	return both
}

// reaches reports whether the observer reaches another host without a loss. A wrong answer may hide one.
func (s *survey) reaches() bool {
	clean := s.probed - len(s.losses) - len(s.wrong)
	if clean <= s.risen && slices.ContainsFunc(s.losses, func(l loss) bool { return l.State == VoteLossy }) {
		clean = 0
	}
	return clean > 0 || s.colos.reachesTarget || slices.ContainsFunc(s.witnesses, Vote.isClean)
}

// borrowWitnesses gives a family without witnesses those of the other if they all fail, unless they are dead, or that
// family fails alone. At the end of a loss, one family always recovers a moment before the other.
func (s *survey) borrowWitnesses(other *survey, before trust) {
	dead := other.reaches() && !slices.ContainsFunc(other.witnesses, Vote.worksAgain)
	recovers := before.witnessed && slices.ContainsFunc(s.losses, loss.isLosing)
	alone := len(other.accusers) > 0 && len(s.accusers) == 0 && !recovers
	if s.witnesses == nil && other.lacksWitnesses() && !dead && !alone {
		s.witnesses = other.witnesses
	}
}

// failsAlone reports whether the other family has worked since this one was lost: for probes, or for queries.
func (s *survey) failsAlone(other *survey, since time.Time, f *Facts) bool {
	lostAt := since.Add(sameTrouble)
	return other.reaches() && (other.losses == nil || other.probed > len(other.losses)) ||
		s.witnesses != nil && f.Asked[s.family].Before(lostAt) && f.Asked[other.family].After(lostAt)
}

// isLosing reports whether the observer loses some packets to a witness, and to a service.
func (s *survey) isLosing() bool {
	return slices.ContainsFunc(s.witnesses, Vote.isLosing) && slices.ContainsFunc(s.losses, loss.isLosing)
}

func (s *survey) lacksWitnesses() bool {
	return s.witnesses != nil && !slices.ContainsFunc(s.witnesses, Vote.isClean)
}

// hearsAny reports whether the observer gets any answer from another host.
func (s *survey) hearsAny() bool {
	return s.reaches() || len(s.wrong) > 0 || slices.ContainsFunc(s.losses, func(l loss) bool { return !l.isLost() }) ||
		slices.ContainsFunc(s.witnesses, func(w Vote) bool { return !w.isLost() || w.worksAgain() })
}

// compare adds what the other nodes find. The observer is compared with those that reach something or, if there are
// none, with those that have no witnesses.
func (s *survey) compare(all [][families]survey, in family, f *Facts) {
	var unsure []*Heard
	s.accusers = map[string]Vote{}
	for i := 0; i < len(all) && len(s.losses) > 0; i++ {
		other := &all[i][in]
		if other == s || other.Age > f.Stale {
			continue
		}
		if other.reaches() || len(other.wrong) > 0 {
			s.others = append(s.others, other.Heard)
			s.outdone = s.outdone || other.probed > len(other.losses)+len(other.wrong)
		} else if other.witnesses == nil && !all[i][1-in].lacksWitnesses() {
			unsure = append(unsure, other.Heard)
		}

		own := f.Addresses[s.Sheet.Observer]
		accuses := func(l loss) bool {
			return l.Cause != CauseSlow && slices.Contains(own, l.service.Addr)
		}
		if at := slices.IndexFunc(other.losses, accuses); at >= 0 {
			if s.accusers[other.Sheet.Observer] = other.losses[at].Vote; other.losses[at].Silent() && other.hearsAny() {
				s.missedBy++
			}
			if other.reaches() {
				s.outdoneBy++
			}
		} else if at := slices.IndexFunc(other.wrong, accuses); at >= 0 {
			s.accusers[other.Sheet.Observer] = other.wrong[at].Vote
		}
	}
	if s.others == nil {
		s.others = unsure
	}
}

// addOutvoted fills in trust.outvoted.
func (s *survey) addOutvoted(last map[VoteState]time.Time, f *Facts) {
	for _, l := range s.losses {
		by := util.Filter(s.others, func(h *Heard) bool { vote, ok := h.voteOn(l.Target); return ok && vote.isClean() })
		if f.isRefuted(s.Heard, l.Target) ||
			len(by) > 1 || len(by) == 1 && !slices.Contains([]string{"", by[0].Sheet.Observer}, f.nodeAt(l.service.Addr)) {
			last[l.State] = util.Later(last[l.State], l.Since)
		}
	}
}

// isRefuted reports whether doubtRefuted has blamed the path of an observer to a service.
func (f *Facts) isRefuted(h *Heard, id TargetID) bool {
	before := f.Before.OfService(id)
	return before != nil && voteOf(before.Votes, h.Sheet.Observer).refuted != VoteUp
}

// isOwn reports whether a loss is the observer's own: no other node has it, or more reach the target than have lost it.
func (s *survey) isOwn(vote Vote) bool {
	lost, clean := 0, 0
	for _, h := range s.others {
		theirs, ok := h.voteOn(vote.Target)
		if ok && (theirs.Silent() || theirs.State == VoteUp && !theirs.isClean()) {
			lost++
		} else if ok && theirs.isClean() {
			clean++
		}
	}
	return lost == 0 || clean > lost
}

// isDead reports whether a target has been down and silent for so long that other nodes could object.
func (v Vote) isDead(now time.Time) bool {
	return v.State == VoteDown && v.Silent() && now.Sub(v.Since).Abs() >= tieDelay
}

// isClean reports whether a vote shows that the path to the target works. A wrong answer shows this, too.
func (v Vote) isClean() bool { return v.State == VoteUp && !v.Turning || v.answered() }

func (v Vote) isLosing() bool { return v.State == VoteLossy && v.unanswered() }

// isLost reports whether a vote shows that the target does not answer, or is about to stop answering.
func (v Vote) isLost() bool { return v.State == VoteDown && !v.answered() || v.Turning && v.Silent() }

// fell returns when a vote went down. For a vote in any other state, it returns now.
func (v Vote) fell(now time.Time) time.Time {
	if v.State == VoteDown {
		return v.Since
	}
	return now
}

// sameTrouble is the longest time between the failures of a witness and a service that still suggests a common cause.
// The service's probe interval is added to it.
const sameTrouble = 10 * time.Second

// ProbesToMend is the number of recent probes that show whether a lossy target works again. It may lose one of them.
const ProbesToMend = 20

// witnessExplains reports whether a witness failed at the same time as a service.
func witnessExplains(n *Network, w Vote, l loss, now time.Time) bool {
	interval := n.intervalOf(l.service.Check)
	if w.worksAgain() && l.State == VoteLossy {
		return w.State == VoteDown || now.Sub(w.Since) <= sameTrouble+ProbesToMend*interval
	}
	return l.fell(now).Sub(w.fell(now)).Abs() <= sameTrouble+interval
}

// intervalOf returns the time between two probes of a check, but at least that of the default check.
func (n *Network) intervalOf(check string) time.Duration {
	_, interval := cutInterval(check)
	return max(interval, n.checks[check].Interval, n.check.Interval)
}

// foreignNetwork is the network of a service: its AS or, if that is not known, a large prefix. For a host, it is the
// domain.
type foreignNetwork struct {
	asn    uint32
	prefix netip.Prefix
	domain string
}

func networkOf(s *Service, site Site) foreignNetwork {
	in := foreignNetwork{asn: site.ASN}
	if labels := strings.Split(s.Host, "."); len(labels) > 1 {
		in.domain = strings.Join(labels[len(labels)-2:], ".")
	} else if in.asn == 0 {
		in.prefix, _ = s.Addr.Prefix([families]int{16, 32}[familyOf(s.Addr)]) // the length fits the family
	}
	return in
}

// several is the smallest number of networks that are unlikely to fail together. If an observer loses that many at
// once, its own line is the likely cause.
const several = 3

// few is a set that stops growing at the size given by the constant several.
type few[T comparable] []T

func (f *few[T]) add(element T) {
	if len(*f) < several && !slices.Contains(*f, element) {
		*f = append(*f, element)
	}
}

// queriesID is the target ID in a QueryVote. Earlier releases treat it as that of an unknown service.
const queriesID = TargetID(0xa5ced4) | serviceBit

// QueryVote returns the vote with which a node says that queries have stopped arriving over IPv4. It counts like a vote
// on a witness.
func QueryVote(stopped time.Time) Vote {
	return Vote{Target: queriesID, State: VoteDown, Since: stopped, Cause: CauseTimeout, Detail: timedOut}
}

// deafID is the target ID in a special vote. A node sends this vote when it hears no other node. Earlier releases treat
// it as a vote on an unknown service.
const deafID = TargetID(0xdeaf) | serviceBit

// Deaf returns a vote to add to this node's sheet if this node hears no other node. A node that receives the vote knows
// that the line works in only one direction, and counts this node as blind.
func (v *Verdicts) Deaf() (vote Vote, ok bool) {
	if v == nil || v.Alone == "" {
		return Vote{}, false
	}
	return Vote{Target: deafID, Since: v.aloneSince}, true
}

// IsDeaf reports whether the observer says that it hears no other node.
func (s *Sheet) IsDeaf() bool {
	return slices.ContainsFunc(s.Votes, func(v Vote) bool { return v.Target == deafID })
}

// deafSince reports whether a node outside this colo says that it hears no other node, and since when.
func (f *Facts) deafSince(h *Heard) (time.Time, bool) {
	vote, ok := findVote(h.Sheet.Votes, deafID)
	return vote.Since, ok && h.Sheet.Observer != f.Self.Name && (h.Sheet.Colo == "" || h.Sheet.Colo != f.Self.Colo)
}
