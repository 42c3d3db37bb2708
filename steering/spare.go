package steering

import (
	"cmp"
	"errors"
	"math"
	"slices"
)

// A spare is an address behind another upstream that a client gets before anything fails. This file prepares spare=
// when zones are loaded, and spare_choice.go applies it to a choice.

// Spare is the value of spare=.
type Spare uint8

// The kinds of spares.
const (
	SpareNone   Spare = iota
	SpareNear         // two addresses behind different upstreams, if the second is about as near as the first
	SpareFamily       // A and AAAA through different upstreams
)

// spareKm is how much farther than the chosen colo that of spare=near may be. It costs about 10 ms in a round trip.
const spareKm = 1000

// spareDistance is spareKm as a result of Point.distance. At this length, the chord is only 1 km shorter than the arc.
const spareDistance = (1 << 24) * spareKm * spareKm / (6371 * 6371)

func (p *policyParser) parseSpare(value string) error {
	at := slices.Index([]string{SpareNear: "near", SpareFamily: "family"}, value)
	if at <= 0 {
		return errors.New("must be near (add an address from nearby) or family (A and AAAA by different upstreams)")
	}
	p.Spare = Spare(at)
	return nil
}

// checkSpare refuses the fields that select the addresses of an answer in another way.
func (p *policyParser) checkSpare() error {
	switch {
	case p.Spare == SpareNone:
	case p.seen["count"]:
		return errors.New("spare= and count= cannot be used together: both select the addresses of an answer")
	case p.seen["hosts"]:
		return errors.New("spare= cannot be used with hosts=: an answer has only one host")
	case len(p.weightOf) > 0:
		return errors.New("spare= cannot be used with weights of addresses, which draw one address: weigh colos instead")
	}
	return nil
}

// spareData has the data of an RRset for spare=.
type spareData struct {
	network *Network
	own     spareSide
	other   spareSide // the name's RRset of the other family, for spare=family

	// What the choice may depend on, in either family.
	traits        Traits
	spans, sliced bool
}

// spareSide is an RRset with the upstreams of its addresses.
type spareSide struct {
	*Reach             // without the spare
	upstreams []uint64 // by run: a bit for each upstream; 0 outside all colos, where upstreams are not known
}

// apart reports whether two sets of upstreams are known, and have none in common.
func apart(a, b uint64) bool { return a != 0 && b != 0 && a&b == 0 }

func newSpareSide(n *Network, r *Reach) spareSide {
	side := spareSide{r, make([]uint64, len(r.runs))}
	for i, run := range r.runs {
		for _, name := range n.UpstreamsOf(run.Uplink) {
			side.upstreams[i] |= 1 << (slices.Index(n.upstreams, name) % 64) // upstreams that share a bit count as one
		}
	}
	return side
}

// WithSpare returns the reach of an RRset with spare= applied, or r itself if no client can get a spare. other is the
// reach of the name's other family, or nil.
func (n *Network) WithSpare(r, other *Reach) *Reach {
	if r.policy.Spare == SpareNear {
		other = r
	}
	if other == nil || r.policy.Kind == PolicyAll || other.policy.Kind == PolicyAll { // see placing
		return r
	}

	s := &spareData{
		network: n,
		own:     newSpareSide(n, r),
		other:   newSpareSide(n, other),
		traits:  r.ClientTraits() | other.ClientTraits(),
		spans:   r.Spans() || other.Spans(),
		sliced:  r.Sliced() || max(r.mostInColo(n), other.mostInColo(n)) > r.policy.Spare.most(),
	}
	pairs := s.pairs()
	if len(pairs) == 0 {
		return r
	}
	if r.policy.Spare == SpareNear && pairs[len(pairs)-1].distance > spareDistance {
		s.traits |= TraitLocation
	}

	with := *r
	with.spare, with.hides = s, r.hides || other.hides
	return &with
}

// most returns how many addresses an answer takes from one side of a pair.
func (s Spare) most() int {
	if s == SpareNear {
		return 1
	}
	return MaxCount
}

// mostInColo returns the highest number of records in one colo.
func (r *Reach) mostInColo(n *Network) int {
	records := make([]int, len(n.colos))
	for _, run := range r.runs {
		if run.Uplink != NoUplink {
			records[n.coloOf[run.Uplink]] += int(run.To - run.From)
		}
	}
	return slices.Max(append(records, 0))
}

// sparePair is two runs without a common upstream, of the sides own and other.
type sparePair struct {
	own, other int
	distance   uint64 // between their colos
}

// pairs returns all pairs, those with the shortest distance first.
func (s *spareData) pairs() (list []sparePair) {
	for i, a := range s.own.runs {
		for j, b := range s.other.runs {
			if apart(s.own.upstreams[i], s.other.upstreams[j]) {
				list = append(list, sparePair{i, j, s.pointOf(&a).distance(s.pointOf(&b))})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b sparePair) int { return cmp.Compare(a.distance, b.distance) })
	return list
}

// pointOf returns the location of the colo of a run.
func (s *spareData) pointOf(run *Run) Point { return s.network.points[s.network.coloOf[run.Uplink]] }

// km returns the great-circle distance of two points that are known.
func (p Point) km(q Point) float64 {
	return 2 * earthRadius * math.Asin(min(1, math.Sqrt(float64(p.distance(q))/(1<<24))/2))
}

// WithoutSpare returns the reach that chooses as if the policy had no spare=.
func (r *Reach) WithoutSpare() *Reach {
	if r.spare == nil {
		return r
	}
	return r.spare.own.Reach
}

// OtherFamily returns the reach of the name's other family if the choice depends on it, otherwise nil.
func (r *Reach) OtherFamily() *Reach {
	if r.spare == nil || r.policy.Spare != SpareFamily {
		return r.four
	}
	return r.spare.other.Reach
}

// HasSpare reports whether spare= can apply to some client. If so, nearby tells whether it can pair colos that are
// close enough for all their clients.
func (r *Reach) HasSpare() (has, nearby bool) {
	return r.spare != nil, r.spare != nil && r.spare.pairs()[0].distance <= spareDistance
}

// maxSpareAnswers limits the result of SpareAnswers, because pairs grow with the square of the addresses.
const maxSpareAnswers = 128

// SpareAnswers returns the likely answers with a spare, those of neighbouring colos first.
func (r *Reach) SpareAnswers() (answers [][]Run) {
	if r.spare == nil {
		return nil
	}

	s := r.spare
	add := func(runs []Run) {
		known := slices.ContainsFunc(answers, func(a []Run) bool { return slices.Equal(a, runs) })
		if !known && len(answers) < maxSpareAnswers {
			answers = append(answers, runs)
		}
	}
	for _, pair := range s.pairs() {
		a, b := r.runs[pair.own], s.other.runs[pair.other]
		if r.policy.Spare == SpareFamily {
			var uplink, colo []Run
			for i, run := range r.runs {
				if run.Uplink == a.Uplink {
					uplink = append(uplink, run)
				}
				if run.Colo == a.Colo && apart(s.own.upstreams[i], s.other.upstreams[pair.other]) {
					colo = append(colo, run)
				}
			}
			add(uplink)
			add(colo)
			continue
		}

		for i := a.From; i < a.To && pair.own < pair.other && len(answers) < maxSpareAnswers; i++ {
			for j := b.From; j < b.To; j++ {
				add([]Run{a.oneRecord(i), b.oneRecord(j)})
			}
		}
	}
	return answers
}
