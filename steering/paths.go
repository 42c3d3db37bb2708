package steering

import "slices"

// doubtfulAt is the average loss on a target from which all observers measure it closely.
const doubtfulAt = 0.05

// path is the way from an observer to a target in another colo.
type path struct {
	from, to []string // upstreams of the observer's colo, and of the target's uplink
	target   TargetID
	down     bool    // the observer votes down
	loss     float64 // share of the tries that failed in the last 10 s
}

// judgePaths finds the doubtful targets, and the upstreams with a bad border.
func (v *Verdicts) judgePaths(b *ballot) {
	if !b.anyLoss() {
		return
	}

	n := v.network
	v.doubtful = map[TargetID]bool{}
	for f := range families {
		paths := pathsOf(n, b, f)
		for _, id := range doubtfulTargets(paths) {
			v.doubtful[id] = true
		}
		if b.allKnowBorders() {
			v.badBorders[f] = badBorders(n, paths)
		}
	}
}

// anyLoss reports whether any observer has lost a try in the last minute.
func (b *ballot) anyLoss() bool {
	for _, report := range b.lossReports {
		if len(report.losses.Targets) > 0 {
			return true
		}
	}
	return false
}

// pathsOf returns the paths to the targets of one family, from the observers that were heard recently and are not blind.
func pathsOf(n *Network, b *ballot, f family) []path {
	var list []path
	for _, t := range n.targets {
		for _, c := range b.votes[t.ID] {
			report, heard := b.lossReports[c.Observer]
			if !heard || c.Blind || familyOf(t.Addr) != f || c.Colo == n.colos[n.coloOf[t.Uplink]].Name {
				continue
			}
			list = append(list, path{
				from:   coloUpstreams(n, c.Colo),
				to:     n.uplinks[t.Uplink].Upstreams,
				target: t.ID,
				down:   c.Vote.State == VoteDown,
				loss:   report.losses.lossOf(t.ID).Recent.share(),
			})
		}
	}
	return list
}

// doubtfulTargets returns the targets of all upstreams in which some target shows signs of loss. Paths that are down do
// not count, because they may stay so for days.
func doubtfulTargets(paths []path) []TargetID {
	losses := map[TargetID]average{}
	for _, p := range paths {
		if !p.down {
			losses[p.target] = losses[p.target].with(p.loss)
		}
	}

	upstreams := map[string]bool{}
	for _, p := range paths {
		for _, name := range p.to {
			upstreams[name] = upstreams[name] || losses[p.target].value() >= doubtfulAt
		}
	}

	var list []TargetID
	for _, p := range paths {
		if slices.ContainsFunc(p.to, func(name string) bool { return upstreams[name] }) {
			list = append(list, p.target)
		}
	}
	return list
}

// IsDoubtful reports whether a target, or another one behind its upstream, shows signs of loss. Then all observers
// should probe it more often: one that waited for a failure of its own would delay the verdict. v may be nil.
func (v *Verdicts) IsDoubtful(id TargetID) bool { return v != nil && v.doubtful[id] }

// average is the mean of some numbers. Without numbers it is 0.
type average struct{ sum, count float64 }

func (a average) with(x float64) average { return average{a.sum + x, a.count + 1} }

func (a average) value() float64 { return a.sum / max(a.count, 1) }
