package evidence

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Facts is the input of Judge.
type Facts struct {
	Table    *Table
	Before   *Verdicts          // the previous result, or nil
	Health   *steering.Verdicts // on the uplinks; nil: all are usable
	MaxShare float64            // largest share of all clients that may be moved
	Ramp     time.Duration      // the time in which clients return after a cut
	Now      time.Time

	NetworkOf func(netip.Addr) steering.ClientNetwork // returns the network that contains a resolver's address
}

// judge holds the working data for one call of Judge.
type judge struct {
	Facts
	now       instant
	v         *Verdicts
	decisions []decision
	positions map[subject]int // in decisions
}

const million = 1_000_000

// Judge decides which client networks leave an uplink or prefer another colo. It changes none of its input. The first
// row that fits a network and an uplink applies; limits.go has the numbers.
//
//	the uplink is down, drained or lossy                           no cut; failures from this time never count
//	its ping URL fails in nearly all networks                      Broken; the script makes no cut
//	a beacon in its colo is overloaded                             the script's votes from this time never count
//	the network reaches no other colo                              no cut
//	the script succeeds                                            no cut; after Hold, clients return by the ramp
//	the script fails or stalls far more than at other colos        cut
//	NEL reports far more failures than usual for the network       cut
//	all outposts of the network fail                               cut
//	outposts made the cut, and one succeeds                        after Hold, clients return by the ramp
//	nothing has confirmed the cut for Lifetime                     clients return by the ramp
//	otherwise                                                      as before
//
// For the clients of a network that have the same nearest colo, and each other colo:
//
//	the other colo is full or sheds load                           no overtake
//	it has been faster by the margin for the time Lasting          overtake
//	it is not faster by half the margin                            no overtake
//	nothing has confirmed the overtake for OvertakeLifetime        no overtake
//	otherwise                                                      as before
//
// Networks are then moved as long as their shares fit into MaxShare. Cuts come before overtakes, and older decisions
// before newer ones. The rest are marked as OverLimit.
func Judge(f Facts) *Verdicts {
	network := f.Table.network
	if f.Before == nil || f.Before.network != network.Digest() {
		f.Before = &Verdicts{}
	}
	j := &judge{Facts: f, now: instantOf(f.Now), v: &Verdicts{network: network.Digest(), leads: map[subject]instant{}}}

	j.excuseUplinks()
	j.recall()

	for _, g := range f.Table.networks {
		j.v.Subnets += j.subnets(g)
	}

	for _, g := range f.Table.networks {
		j.judgeCuts(g)
		j.judgeOvertakes(g)
	}
	j.judgeResolvers()

	slices.SortFunc(j.decisions, func(a, b decision) int { return a.compare(b.subject) })
	j.v.decisions = j.decisions
	j.listCuts()
	j.listOvertakes()
	j.limit()
	j.listResolvers()
	return j.v
}

// recall merges this node's earlier decisions with those of other nodes, and drops the decisions that no longer matter.
// It also ends each Overtake whose faster colo is full.
func (j *judge) recall() {
	j.decisions = make([]decision, 0, len(j.Before.decisions))
	j.positions = make(map[subject]int, len(j.Before.decisions))
	matters := func(d *decision) bool {
		if d.kind == kindScript && d.confirmed <= j.excusedUntil(d.source, d.index) {
			return false
		}
		return j.now < d.end().add(max(Memory, j.Ramp)) && max(d.confirmed, d.ended) <= j.now.add(2*MaxSkew)
	}

	for _, d := range j.Before.decisions {
		if matters(&d) {
			j.put(d)
		}
	}

	for s, d := range j.Table.heard {
		if matters(&d) {
			own := j.get(s)
			d = d.merge(own)
			d.noted = own.noted
			j.put(d)
		}
	}

	for _, d := range j.decisions {
		if d.kind == kindLatency && d.holds(j.now) && j.full(d.index) {
			j.end(d)
		}
	}
}

// get returns the decision on a subject. If there is none, only its subject is set.
func (j *judge) get(s subject) decision {
	if i, ok := j.positions[s]; ok {
		return j.decisions[i]
	}
	return decision{subject: s}
}

func (j *judge) put(d decision) {
	if i, ok := j.positions[d.subject]; ok {
		j.decisions[i] = d
	} else if len(j.decisions) < MaxDecisions {
		j.positions[d.subject] = len(j.decisions)
		j.decisions = append(j.decisions, d)
	}
}

// confirm begins a decision or extends it. at is the time of the newest evidence for it.
func (j *judge) confirm(d decision, f finding, at instant) {
	switch {
	case !d.holds(j.now):
		if d.since != 0 {
			d.repeats = min(d.repeats, math.MaxUint8-1) + 1
		}
		d.since, d.ended, d.share = j.now, 0, 0
	case at < d.confirmed.add(confirmInterval):
		return
	default:
		f.source = d.source
	}

	d.finding, d.confirmed, d.noted = f, at, j.now

	// Ignore small changes of the share. Otherwise a network close to the limit would move back and forth. A node that
	// has just started knows too few subnets to correct the share.
	informed := j.Table.started <= max(d.since, j.now.add(-MaxWindow))
	if share := j.share(d); informed && math.Abs(share-float64(d.share)) > float64(d.share)/4 {
		d.share = uint32(share)
	}
	j.put(d)
}

func (j *judge) end(d decision) {
	d.ended, d.noted = max(j.now, d.confirmed), j.now
	j.put(d)
}

func (j *judge) subnets(g *group) int {
	return g.tally(topic{kind: kindSize}).subnets(j.now.add(-MaxWindow))
}

// share returns how many of all clients are in d's network, in millionths.
func (j *judge) share(d decision) float64 {
	all := float64(max(j.v.Subnets, 1))
	if own := j.subnets(j.Table.networks[d.owner]); own > 0 {
		return million * float64(own) / all
	}
	return million * min(AssumedShare, float64(d.failed)/all)
}

// judgeResolvers ties each resolver to the network that it mainly serves, if that network has a cut or an overtake. A
// resolver may be located in such a network, but mainly serve others. It is then tied to network 0, which means that it
// is not moved. To avoid flapping, a tie ends only when the share is clearly past the threshold at which it began.
func (j *judge) judgeResolvers() {
	moved := map[owner]bool{}
	for i := range j.decisions {
		if d := &j.decisions[i]; j.now < d.end().add(j.Ramp) {
			moved[d.owner] = true
		}
	}

	if len(moved) == 0 {
		return
	}

	for o, g := range j.Table.resolvers {
		d := j.get(subject{o, topic{kind: kindResolver}})
		votes := g.tally(d.topic).after(j.now.add(-ResolverMemory))
		if len(votes) < MinSubnets || votes[0].at <= max(d.confirmed, d.ended) {
			continue
		}

		network, home := steering.ClientNetwork(d.value), j.home(o)
		if !d.holds(j.now) || network == 0 {
			network = majority(votes)
		}

		own := util.Count(votes, func(v vote) bool { return v.network() == network })
		local := util.Count(votes, func(v vote) bool { return v.network() == home })
		serves := moved[owner(network)] && own >= MinSubnets && atLeast(own, ResolverShare, len(votes))
		tied, stays := d.holds(j.now) && d.value != 0, d.holds(j.now) && d.value == 0

		switch {
		case tied && !atLeast(own, ResolverShare-0.15, len(votes)),
			stays && (serves || atLeast(local, HomeShare+0.15, len(votes))):
			j.end(d)
		case serves:
			j.confirm(d, finding{value: uint64(network)}, votes[0].at)
		case !tied && moved[owner(home)] && !atLeast(local, HomeShare, len(votes)):
			j.confirm(d, finding{}, votes[0].at)
		}
	}
}

// home returns the network that contains a resolver's address, or 0.
func (j *judge) home(resolver owner) steering.ClientNetwork {
	if j.NetworkOf == nil {
		return 0
	}
	return j.NetworkOf(resolver.subnet().Addr())
}

// majority returns the network that has more than half of the votes, if there is one (Boyer and Moore).
func majority(votes []vote) (network steering.ClientNetwork) {
	lead := 0
	for _, v := range votes {
		switch {
		case lead == 0:
			network, lead = v.network(), 1
		case v.network() == network:
			lead++
		default:
			lead--
		}
	}
	return network
}
