package steering

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// An observer that finds an address silent may itself be the cause. The other hosts that it probes are the evidence:
// if it has lost them at the same time, and nobody else has, its silent votes count for less. This never changes a
// verdict on an uplink, because nodes must agree on these even if they serve different zones.

// sight says how far the silent votes of an observer count, in one address family. The first row that fits applies:
//
//	the observer has just lost   and                                               it is
//	its witnesses                reaches no other host                             blind: its silent votes do not count
//	hosts in several networks    reaches no other host                             blind
//	its witnesses, or hosts in several networks                                    doubtful: they count only if no other votes
//	two hosts                    reaches no other host without a loss              doubtful
//	a host                       two other nodes lose packets to its own address   doubtful
//	anything else                                                                  trusted
//
// Only the losses of the last trouble count, and none that half of the other nodes have, too: that host is dead.
type sight struct {
	blind, doubtful bool
	since           time.Time // votes that fell before are from better times, and are trusted
}

// doubts reports whether the observer may be the cause of one of its votes.
func (s sight) doubts(v Vote) bool {
	return s.doubtful && !v.answered() && (v.State == VoteLossy || v.State == VoteDown && !v.Since.Before(s.since))
}

// sights has the sight of each observer.
type sights map[string][families]sight

// findSights finds the sight of each observer, and returns the observers that are blind and reach nothing at all.
func (v *Verdicts) findSights(f *Facts) (blind map[string]bool) {
	surveys := make([][families]survey, len(f.Sheets))
	for i := range f.Sheets {
		surveys[i] = v.surveyOf(&f.Sheets[i], f.Addresses[f.Sheets[i].Sheet.Observer])
	}

	v.sights, blind = sights{}, map[string]bool{}
	for i, h := range f.Sheets {
		var both [families]sight
		for family := range both {
			// The losses of a node that reaches nothing are no evidence, unless no node reaches anything.
			var reaching, others []*Heard
			for j := 0; j < len(f.Sheets) && len(surveys[i][family].losses) > 0; j++ { // only losses are compared
				if other := &surveys[j][family]; j != i && f.Sheets[j].Age <= f.Stale && other.reaches() {
					reaching = append(reaching, &f.Sheets[j])
				} else if j != i && f.Sheets[j].Age <= f.Stale && other.witnesses == nil {
					others = append(others, &f.Sheets[j])
				}
			}
			surveys[i][family].missed = len(surveys[i][family].losses) > 0 && isMissed(i, family, surveys, f)
			surveys[i][family].doubted = f.Before != nil && f.Before.sights[h.Sheet.Observer][family].doubtful
			if reaching == nil {
				reaching = others
			}
			both[family] = v.sightOf(&surveys[i][family], reaching, f.Now)
			if since, deaf := f.deafSince(&h); deaf {
				both[family] = sight{true, true, since.Add(-sameTrouble)}
			}
		}

		v.sights[h.Sheet.Observer] = both
		blind[h.Sheet.Observer] = (both[ipv4].blind || both[ipv6].blind) &&
			!surveys[i][ipv4].hearsAny() && !surveys[i][ipv6].hearsAny()
	}
	return blind
}

// sightOf applies the chart of sight. The losses that others share do not count.
func (v *Verdicts) sightOf(s *survey, others []*Heard, now time.Time) (found sight) {
	isOwn := func(vote Vote) bool {
		lost, clean := 0, 0
		for _, h := range others {
			if theirs, ok := h.voteOn(vote.Target); ok && (theirs.Silent() || theirs.State == VoteUp && theirs.Turning) {
				lost++
			} else if ok && theirs.isClean() {
				clean++
			}
		}
		return lost == 0 || clean > lost
	}
	if s.colos.reachesTarget || slices.ContainsFunc(s.witnesses, Vote.isClean) {
		return sight{}
	}

	// Of a node that still reaches some, the losses must be recent: with long intervals, its other votes lag behind.
	last := now
	if !s.reaches() && len(s.losses) > 0 {
		last = slices.MaxFunc(s.losses, func(a, b loss) int { return a.fell(now).Compare(b.fell(now)) }).fell(now)
	}
	var hosts few[endpoint]
	var networks few[foreignNetwork]
	found.since = last.Add(-waveWithin)
	for _, l := range s.losses {
		if len(networks) < several && l.fell(now).After(found.since) && isOwn(l.Vote) {
			hosts.add(l.service.endpoint())
			networks.add(networkOf(l.service, v.calm.sites[l.Target]))
		}
	}

	lostWitness := false
	for _, w := range s.witnesses {
		// A witness that returns after a long time does not explain votes that went down meanwhile.
		explained := func(l loss) bool {
			return (s.doubted || !w.mends() || l.State != VoteDown) && witnessExplains(v.network, w, l, now)
		}
		if isOwn(w) && slices.ContainsFunc(s.losses, explained) {
			if lostWitness = true; len(networks) < several {
				found.since = w.explainsSince(now)
			}
		}
	}

	strong := lostWitness || len(networks) == several || s.colos.otherColos > 0 && s.colos.cutOff()
	found.blind, found.doubtful = strong && !s.hearsAny(), strong || len(hosts) > 1 && !s.reaches() || len(hosts) > 0 && s.missed
	return found
}

// mark says which votes on a single address may be due to their observers. Only those outside colos can be blind.
func (s sights) mark(t *Target, votes []Counted, hosts map[string][]netip.Addr) {
	for i, c := range votes {
		votes[i].fromItself = slices.Contains(hosts[c.Observer], t.Addr)
		sight := s[c.Observer][t.family()]
		if votes[i].doubted = sight.doubts(c.Vote); t.Uplink == NoUplink {
			votes[i].Blind = votes[i].doubted && sight.blind
		}
	}
}

func (s sights) anyDoubtful() bool {
	for _, both := range s {
		if both[ipv4].doubtful || both[ipv6].doubtful {
			return true
		}
	}
	return false
}

// String describes the sights without their times.
func (s sights) String() string {
	var list []string
	for name, both := range s {
		for f, sight := range both {
			if sight.doubtful {
				list = append(list, fmt.Sprint(name, f, sight.blind))
			}
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// survey is what an observer reaches on other hosts, in one address family.
type survey struct {
	probed    int    // services
	losses    []loss // of these
	witnesses []Vote // of this family, or of the other if there are none
	colos     visibility
	missed    bool // two other nodes lose packets to an address of the observer
	doubted   bool // it was doubtful at the last judgement
}

// loss is a vote on a service that is silent, loses packets, or is about to.
type loss struct {
	Vote
	service *Service
}

// surveyOf reads the votes of an observer on witnesses, and on the addresses outside colos that are not its own.
func (v *Verdicts) surveyOf(h *Heard, own []netip.Addr) (both [families]survey) {
	r, inNoColo := v.calm.roster, h.Sheet.Colo == ""
	sizes := &r.outside
	if inNoColo { // its votes on single addresses in colos are counted like those outside: see countsNodes
		sizes = &r.single
	}
	counts := func(s *Service) bool { return s.Uplink == NoUplink || inNoColo && s.byAddress }
	implied := func(s *Service) bool { return s.Check != "" && r.probedBy(h, s.ID.Bucket()) }

	for f := range both {
		both[f].colos = visibilityOf(v.network, h.Sheet.Colo, h.Sheet.Votes)
		for bucket, size := range sizes[f] {
			if r.probedBy(h, uint8(bucket)) {
				both[f].probed += size
			}
		}
	}
	for _, addr := range own {
		for _, s := range r.with(endpoint{addr: addr}) {
			if counts(s) && implied(s) {
				both[familyOf(addr)].probed--
			}
		}
	}

	for vote := range h.votes() {
		service := r.find(vote.Target)
		if service == nil || !counts(service) || slices.Contains(own, service.Addr) {
			continue
		}
		s := &both[service.family()]
		if !implied(service) {
			s.probed++
		}
		if vote.State == NoVote {
			s.probed--
		} else if !vote.isClean() {
			s.losses = append(s.losses, loss{vote, service})
		}
	}

	for _, w := range v.network.witnesses {
		vote, ok := h.voteOn(w.ID)
		if ok && vote.Rose && !vote.Turning && v.now.Sub(vote.Since) < waveWithin/2 { // its trouble has just ended
			vote.State, vote.Since = VoteLossy, vote.Since.Add(-v.network.check.Interval*time.Duration(v.network.check.Rise))
		}
		if ok {
			both[familyOf(w.Addr.Addr())].witnesses = append(both[familyOf(w.Addr.Addr())].witnesses, vote)
		}
	}
	for f := range both { // a witness that fails may stand for both families, one that answers does not
		if other := both[1-f].witnesses; both[f].witnesses == nil && !slices.ContainsFunc(other, Vote.isClean) {
			both[f].witnesses = other
		}
	}
	return both
}

// reaches reports whether the observer reaches another host without a loss.
func (s *survey) reaches() bool {
	return s.probed > len(s.losses) || s.colos.reachesTarget || slices.ContainsFunc(s.witnesses, Vote.isClean)
}

// hearsAny reports whether anything of another host arrives.
func (s *survey) hearsAny() bool {
	return s.reaches() || slices.ContainsFunc(s.losses, func(l loss) bool { return !l.isLost() }) ||
		slices.ContainsFunc(s.witnesses, func(w Vote) bool { return !w.isLost() || w.mends() })
}

// isMissed reports whether two other nodes, which are not cut off, lose packets to an address of an observer.
func isMissed(observer, family int, surveys [][families]survey, f *Facts) bool {
	own := f.Addresses[f.Sheets[observer].Sheet.Observer]
	misses := func(l loss) bool { return l.unanswered() && slices.Contains(own, l.service.Addr) }

	count := 0
	for i := range surveys {
		if s := &surveys[i][family]; f.Sheets[i].Age <= f.Stale && slices.ContainsFunc(s.losses, misses) && s.hearsAny() {
			count++
		}
	}
	return count >= 2
}

// isClean reports whether a vote shows a way that works. A wrong answer does so, too.
func (v Vote) isClean() bool { return v.State == VoteUp && !v.Turning || v.answered() }

// isLost reports whether a vote shows that nothing arrives, or soon will.
func (v Vote) isLost() bool { return v.State == VoteDown && !v.answered() || v.Turning && v.Silent() }

// fell returns when a vote became down. Any other trouble goes on now.
func (v Vote) fell(now time.Time) time.Time {
	if v.State == VoteDown {
		return v.Since
	}
	return now
}

// sameTrouble is how far the falls of a witness and of a service may be apart, beyond the interval of the service.
const sameTrouble = 10 * time.Second

// ProbesToMend is the number of last probes of which a lossy target may lose one, and still count as working again.
const ProbesToMend = 20

// sameMending is how far the last losses to a witness and to a service may be apart.
const sameMending = 6 * time.Second

// witnessExplains reports whether the trouble with a witness came at the same time as a loss.
func witnessExplains(n *Network, w Vote, l loss, now time.Time) bool {
	_, interval := cutInterval(l.service.Check)
	if named, ok := n.checks[l.service.Check]; ok {
		interval = named.Interval
	}

	if w.mends() && l.State == VoteLossy {
		return w.State == VoteDown || now.Sub(w.Since) <= sameMending+ProbesToMend*max(interval, n.check.Interval)
	}
	slack := sameTrouble + interval
	return w.troubleBegan(now).Sub(l.fell(now)) <= slack && l.fell(now).Sub(w.fell(now)) <= slack
}

// explainsSince returns since when the trouble with a witness may be the cause of down votes:
//
//	the witness                       explains those that fell
//	has worked again for a moment     never
//	has been just lossy for a moment  in the last seconds: a line that carries most packets causes no long silence
//	any other                         since shortly before its trouble began
func (v Vote) explainsSince(now time.Time) time.Time {
	mends, age := v.mends(), now.Sub(v.Since)
	switch {
	case mends && age > 4*time.Second:
		return endOfTime
	case v.State == VoteLossy && !v.Turning && (age > 2*time.Second || mends):
		return now.Add(-sameTrouble)
	case v.State == VoteDown:
		return v.troubleBegan(now).Add(-sameTrouble / 2)
	}
	return v.troubleBegan(now).Add(-sameTrouble)
}

// troubleBegan returns when a witness began to fail. One that is still up has answered less and less.
func (v Vote) troubleBegan(now time.Time) time.Time {
	if v.State == VoteUp {
		return now
	}
	return v.Since.Add(-v.Doubt)
}

// foreignNetwork is an AS or, if that is not known, a large prefix. The network of a host is its domain.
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

// several is the number of networks that are unlikely to fail together.
const several = 3

// few is a set that stops growing when it has several elements.
type few[T comparable] []T

func (f *few[T]) add(element T) {
	if len(*f) < several && !slices.Contains(*f, element) {
		*f = append(*f, element)
	}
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

// deafID is the target of a vote by which a node says that it hears no other node. Earlier releases take it for a
// service that they lack.
const deafID = TargetID(0xdeaf) | serviceBit

// Deaf returns the vote to add to the sheet of this node, if it hears no other. A node that gets it knows that the line
// works in one direction only, and counts this node as blind.
func (v *Verdicts) Deaf() (vote Vote, ok bool) {
	if v == nil || v.Alone == "" {
		return Vote{}, false
	}
	return Vote{Target: deafID, Since: v.aloneSince}, true
}

// deafSince returns since when another node has heard no other, if it says so.
func (f *Facts) deafSince(h *Heard) (time.Time, bool) {
	vote, ok := findVote(h.Sheet.Votes, deafID)
	return vote.Since, ok && h.Sheet.Observer != f.Self.Name && (h.Sheet.Colo == "" || h.Sheet.Colo != f.Self.Colo)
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
