package steering

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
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

// sights has the sight of each observer.
type sights map[string][families]sight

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

// reaches reports whether the observer reaches another host without a loss.
func (s *survey) reaches() bool {
	return s.probed > len(s.losses) || s.colos.reachesTarget || slices.ContainsFunc(s.witnesses, Vote.isClean)
}

// hearsAny reports whether anything of another host arrives.
func (s *survey) hearsAny() bool {
	return s.reaches() || slices.ContainsFunc(s.losses, func(l loss) bool { return !l.isLost() }) ||
		slices.ContainsFunc(s.witnesses, func(w Vote) bool { return !w.isLost() || w.mends() })
}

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
