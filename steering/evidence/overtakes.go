package evidence

import (
	"slices"
	"time"

	"leeward/internal/util"
)

// roundTrips returns the two round trips in the value of a vote or finding.
func roundTrips(value uint32) (nearest, other time.Duration) {
	return time.Duration(value>>16) * time.Millisecond, time.Duration(uint16(value)) * time.Millisecond
}

// gain returns how much faster the other colo is than the nearest colo.
func gain(value uint32) time.Duration {
	nearest, other := roundTrips(value)
	return nearest - other
}

// faster counts the votes in which the other colo is clearly faster than the nearest one. part scales the required
// margin: 1 is the full margin.
func faster(votes []vote, part float64) int {
	return util.Count(votes, func(v vote) bool {
		nearest, other := roundTrips(v.value)
		return float64(nearest-other) >= part*max(float64(Margin), MarginShare*float64(nearest))
	})
}

// judgeOvertakes decides which colos a client network reaches faster than its nearest. It begins, confirms or ends an
// Overtake for each.
func (j *judge) judgeOvertakes(g *group) {
	for _, t := range g.ofKind(kindLatency) {
		votes := newest(t.after(j.now.add(-OvertakeLifetime)), j.now.add(-Lasting/2), MinTried)
		if len(votes) < MinSubnets || j.full(t.index) {
			continue
		}

		d := j.get(subject{g.owner, t.topic})
		holds, leads := d.holds(j.now), 2*faster(votes, 0.5) > len(votes)
		switch {
		case holds && !leads && votes[0].at > d.confirmed:
			j.end(d)
		case holds && clearlyFaster(votes):
			j.confirm(d, typical(votes, d.finding), votes[0].at)
		case !holds && leads:
			j.followLead(d, votes)
		}
	}
}

// followLead records since when a colo has been faster than the nearest colo. If the lead lasts long enough, followLead
// begins an Overtake. The votes from the second half of that time must also show the lead.
func (j *judge) followLead(d decision, votes []vote) {
	since, known := j.Before.leads[d.subject]
	if !known || since < d.end() {
		if !clearlyFaster(votes) {
			return
		}
		since = j.now
	}
	j.v.leads[d.subject] = since

	lasting := Lasting
	if d.since != 0 {
		lasting = min(2*d.doubled(Lasting), Lasting<<MaxDoublings)
	}
	if votes = votesAfter(votes, since.add(lasting/2)); clearlyFaster(votes) && votes[0].at >= since.add(lasting) {
		j.confirm(d, typical(votes, finding{}), votes[0].at)
	}
}

func clearlyFaster(votes []vote) bool {
	n := faster(votes, 1)
	return n >= MinSubnets && atLeast(n, FasterShare, len(votes))
}

// typical ranks votes by how much faster the other colo is, and returns the round trips of the median vote. If that
// gain is close to the gain in before, typical returns before instead. So two equally fast colos do not keep changing
// places.
func typical(votes []vote, before finding) finding {
	var room [MaxVotes]vote
	sorted := append(room[:0], votes...)
	slices.SortFunc(sorted, func(a, b vote) int { return int((gain(a.value) - gain(b.value)).Milliseconds()) })

	value := sorted[len(sorted)/2].value
	if (gain(value) - gain(uint32(before.value))).Abs() < Margin/2 {
		return before
	}
	return finding{value: uint64(value)}
}

// full reports whether a colo has no room for more clients.
func (j *judge) full(colo uint16) bool {
	if j.Health == nil || int(colo) >= len(j.Health.Demands()) {
		return false
	}
	d := j.Health.Demands()[colo]
	return d.Shed > 0 || d.Capacity > 0 && d.Demand >= FullShare*d.Capacity
}
