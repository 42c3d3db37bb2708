package evidence

import (
	"math"
	"slices"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// excuse records when an uplink was last unhealthy, and when its ping URL was last broken. Failures that clients had up
// to these times do not count as evidence about their networks.
type excuse struct{ unhealthy, broken instant }

// excuseUplinks notes the uplinks that are not healthy, or whose ping URL is broken.
func (j *judge) excuseUplinks() {
	j.v.excuses = make([]excuse, len(j.Table.network.Uplinks()))
	copy(j.v.excuses, j.Before.excuses)
	for u := range j.v.excuses {
		e := &j.v.excuses[u]
		e.unhealthy, e.broken = min(e.unhealthy, j.now), min(e.broken, j.now) // the clock may have been set back

		// The report of an overload can arrive after the failures that it has caused.
		if e.broken <= j.overloaded(uint16(u)) {
			e.broken = 0
		}
		if !j.healthy(u) {
			e.unhealthy = j.now
		}
	}

	for u, polls := range j.pollNetworks() {
		i := slices.IndexFunc(polls[:], func(p poll) bool { return p.networks >= pollSize })
		if i < 0 {
			i = len(polls) - 1
		}
		if p := polls[i]; p.subnets >= BrokenSubnets && atLeast(p.failing, BrokenShare, p.networks) {
			j.v.excuses[u].broken = j.now
			j.v.Broken = append(j.v.Broken, steering.UplinkIndex(u))
		}
	}
}

func (j *judge) healthy(u int) bool {
	if j.Health == nil || u >= len(j.Health.Uplinks) {
		return true
	}
	v := &j.Health.Uplinks[u]
	return v.Usable() && (v.Families == nil || v.Families[0].Usable() && v.Families[1].Usable())
}

// overloaded returns when a beacon in the colo of an uplink last refused connections.
func (j *judge) overloaded(uplink uint16) instant {
	return j.Table.overloads[j.Table.network.ColoOf(steering.UplinkIndex(uplink))]
}

// poll counts the networks that have tried an uplink within a window. It also counts the networks whose latest vote is
// a failure, and the failed subnets in these networks.
type poll struct{ networks, failing, subnets int }

// pollSize is how many networks must have tried an uplink to show whether its ping URL is broken. The shortest time
// window with this many networks is used.
const pollSize = 20

// pollNetworks returns the polls of each uplink, from the shortest window to the longest.
func (j *judge) pollNetworks() [][4]poll {
	polls := make([][4]poll, len(j.v.excuses))
	for _, g := range j.Table.networks {
		for _, t := range g.ofKind(kindScript) {
			votes := t.after(max(j.v.excuses[t.index].unhealthy, j.overloaded(t.index)).add(Grace))
			failed := 0
			for failed < min(len(votes), 3) && Outcome(votes[failed].class) == Failed {
				failed++
			}

			for i, window := range [...]time.Duration{time.Second, 5 * time.Second, 30 * time.Second, MaxWindow} {
				if p := &polls[t.index][i]; len(votes) > 0 && votes[0].at > j.now.add(-window) {
					p.networks, p.failing, p.subnets = p.networks+1, p.failing+min(failed, 1), p.subnets+failed
				}
			}
		}
	}
	return polls
}

// excusedUntil returns the end of the uplink's grace period for source. Evidence up to that time does not count against
// the uplink.
func (j *judge) excusedUntil(source Source, uplink uint16) instant {
	switch e := j.v.excuses[uplink]; source {
	case Script:
		return max(e.unhealthy, e.broken).add(Grace)
	case NEL:
		return e.unhealthy.add(NELGrace)
	default:
		return e.unhealthy.add(Grace)
	}
}

// start returns the time after which the votes of a tally count.
func (j *judge) start(about topic) instant {
	start := max(j.now.add(-about.kind.horizon()), j.excusedUntil(Source(about.kind), about.index))

	// An overload discards votes here, and not in excusedUntil. Otherwise a flood would end the existing cuts.
	if about.kind == kindScript {
		start = max(start, j.overloaded(about.index).add(Grace))
	}
	return start
}

// judgeCuts decides which uplinks a client network cannot use. It begins, confirms or ends a Cut for each.
func (j *judge) judgeCuts(g *group) {
	for i := range g.tallies {
		t := &g.tallies[i]
		if t.kind > kindOutpost {
			break
		}

		// Votes from before the end of a cut cannot begin the next cut.
		d := j.get(subject{g.owner, topic{kindScript, 0, t.index}})
		start := j.start(t.topic)
		if !d.holds(j.now) {
			start = max(start, d.end())
		}

		votes := t.after(start)
		if len(votes) == 0 || !d.holds(j.now) && !slices.ContainsFunc(votes, vote.bad) {
			continue
		}

		var f finding
		works := false
		switch t.kind {
		case kindScript:
			f, works = j.byScript(g, t.index, votes)
		case kindNEL:
			f = j.byNEL(g, t, start)
		case kindOutpost:
			f, works = j.byOutposts(g, t.index, votes)
			works = works && d.source == Outpost
		}

		if f.failed > 0 {
			j.confirm(d, f, votes[slices.IndexFunc(votes, vote.bad)].at)
		} else if works && d.holds(j.now) && votes[0].at > d.confirmed && j.now >= d.since.add(d.doubled(Hold)) {
			j.end(d)
		}
	}
}

// byScript judges an uplink by the votes of the script. It returns a finding if the uplink fails, and true if it works.
// If the votes are unclear, it returns neither.
func (j *judge) byScript(g *group, uplink uint16, votes []vote) (f finding, works bool) {
	if works = j.works(g, uplink, votes); works || util.Count(votes, vote.bad) < MinSubnets {
		return finding{}, works
	}

	usual := j.elsewhere(g, uplink)
	if usual.all-usual.bad < MinSubnets || j.now < j.Table.started.add(WarmUp) {
		return finding{}, false
	}

	// Add votes from new to old until too many of them are bad. Also test the failures without the stalls, because
	// failures stand out even in a network that often stalls.
	var run sums
	usualBad := max(usual.rate(usual.bad), usual.stalls/float64(usual.all))
	least := len(newest(votes, j.now.add(-MinWindow), MinTried))
	for _, v := range votes {
		run.add(v)
		if run.all < least {
			continue
		}

		if tooMany(run.bad, run.all, usualBad) || tooMany(run.failed, run.all, usual.rate(usual.failed)) {
			lossy := 2*run.failed < run.bad
			return finding{source: Script, lossy: lossy, failed: uint32(run.bad), tried: uint32(run.all)}, false
		}
	}
	return finding{}, false
}

// works reports whether the script's newest votes show that the uplink works. They must have few failures, or no higher
// a failure rate than the votes on other colos.
func (j *judge) works(g *group, uplink uint16, votes []vote) bool {
	votes = newest(votes, j.now.add(-GoodWindow), MinSubnets)
	if len(votes) < MinSubnets {
		return false
	}

	share := float64(util.Count(votes, vote.bad)) / float64(len(votes))
	if share <= MaxGoodShare || share > MinBadShare-MaxGoodShare {
		return share <= MaxGoodShare
	}
	usual := j.elsewhere(g, uplink)
	return share*float64(usual.all) <= float64(usual.bad)
}

// sums counts votes. The field bad counts those that report a failure or a stall.
type sums struct {
	all, bad, failed int
	stalls           float64 // number of stalls to expect from earlier votes; it matters if there are few subnets
}

func (s *sums) add(votes ...vote) {
	s.all += len(votes)
	s.bad += util.Count(votes, vote.bad)
	s.failed += util.Count(votes, func(v vote) bool { return Outcome(v.class) == Failed })
}

// rate estimates how often an outcome really occurs, given that n votes had this outcome. The estimate errs on the high
// side.
func (s *sums) rate(n int) float64 {
	return max(MinUsualRate, (float64(n)+2*math.Sqrt(float64(n))-2)/float64(s.all))
}

// elsewhere adds up a network's votes on the other colos. It leaves out uplinks that may be cut, too.
func (j *judge) elsewhere(g *group, uplink uint16) (s sums) {
	network := j.Table.network
	for _, t := range g.ofKind(kindScript) {
		var last sums
		votes := t.after(j.start(t.topic))
		last.add(newest(votes, j.now.add(-MinWindow), MinSubnets)...)

		suspect := 2*last.failed > last.all || last.bad >= MinSubnets && atLeast(last.bad, 1-MinBadShare, last.all)
		if !suspect && network.ColoOf(steering.UplinkIndex(t.index)) != network.ColoOf(steering.UplinkIndex(uplink)) {
			s.add(votes...)
			s.stalls += float64(t.stalls) * float64(len(votes))
		}
	}
	return s
}

func tooMany(bad, n int, usual float64) bool {
	return bad >= MinSubnets && atLeast(bad, MinBadShare, n) && surprise(bad, n, usual) >= MinSurprise
}

// surprise measures how unlikely it is to see so many failures. n counts all votes, bad counts the failures, and rate
// is the usual failure rate. The result is n times the Kullback-Leibler divergence of bad/n from rate. The probability
// is at most e^-surprise (Chernoff bound).
func surprise(bad, n int, rate float64) float64 {
	share := float64(bad) / float64(n)
	if share <= rate {
		return 0
	}

	sum := float64(bad) * math.Log(share/rate)
	if bad < n {
		sum += float64(n-bad) * math.Log((1-share)/(1-rate))
	}
	return sum
}

// byNEL judges an uplink by the failures that NEL has reported after start. It returns a finding if there are too many.
func (j *judge) byNEL(g *group, t *tally, start instant) finding {
	windows := min(j.Table.windows-1, nelWindows)
	if windows < 1 || len(t.after(start)) < MinSubnets || j.scriptWorks(g, t.index, NELWindow) {
		return finding{}
	}

	// If the node has seen few windows, the true usual number may be higher than the measured one. So add a margin.
	n, seen := float64(t.subnets(start)), g.usualNEL*float64(windows)
	usual := (seen + math.Sqrt(seen) + 1) / float64(windows)
	if n < NELFactor*usual || n*math.Log(n/usual)-n+usual < MinSurprise {
		return finding{}
	}
	return finding{source: NEL, failed: uint32(n), tried: uint32(n)}
}

// byOutposts judges an uplink by the votes of outposts. works is true if an outpost reaches the uplink. If none does, f
// describes the failure, unless the script shows that the uplink works.
func (j *judge) byOutposts(g *group, uplink uint16, votes []vote) (f finding, works bool) {
	if works = util.Count(votes, vote.bad) < len(votes); works || j.scriptWorks(g, uplink, GoodWindow) {
		return finding{}, works
	}
	n := uint32(len(votes))
	return finding{source: Outpost, lossy: Outcome(votes[0].class) == Stalled, failed: n, tried: n}, false
}

// scriptWorks reports whether the script's votes within a window show that an uplink works. If so, the failures that
// another source reports do not count.
func (j *judge) scriptWorks(g *group, uplink uint16, window time.Duration) bool {
	return j.works(g, uplink, g.tally(topic{kindScript, 0, uplink}).after(j.now.add(-window)))
}
