package steering

import (
	"cmp"
	"slices"
	"strings"
)

// badBorders returns the upstreams that lose packets at their border, as a full or attacked link to other networks
// does. The colos of such an upstream reach each other, so their votes would hide the fault, and blame other colos.
func badBorders(n *Network, paths []path) []string {
	return slices.DeleteFunc(suspects(paths), func(name string) bool { return !hasBadBorder(n, name, paths) })
}

// allKnowBorders reports whether no node of release 0.2 is in the cluster. Such a node counts all votes, so all must.
func (b *ballot) allKnowBorders() bool {
	for _, report := range b.lossReports {
		if report.losses.IgnoresBorders {
			return false
		}
	}
	return true
}

// badBorderOf returns the upstream with a bad border that keeps a colo from voting on a target in another colo, or "".
func (v *Verdicts) badBorderOf(colo string, t Target) string {
	for _, name := range v.badBorders[familyOf(t.Addr)] {
		if slices.Contains(coloUpstreams(v.network, colo), name) {
			return name
		}
	}
	return ""
}

// suspects returns the upstreams with a target that one of their own colos reaches with less than half of the loss
// that outside observers have on average.
func suspects(paths []path) []string {
	outside := map[TargetID]average{}
	for _, p := range paths {
		if !overlap(p.from, p.to) {
			outside[p.target] = outside[p.target].with(p.loss)
		}
	}

	var names []string
	for _, p := range paths {
		if len(p.to) == 1 && overlap(p.from, p.to) && 2*p.loss < outside[p.target].value() {
			names = append(names, p.to[0])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasBadBorder decides whether connections fail where they cross the border of an upstream. Connections into it come
// from colos that do not use it, and connections out of it from colos that use no other. Both are grouped by the
// upstreams at the far end. A group is bad if it loses a tenth of its connections, beyond 1.5 times the usual loss
// between other upstreams.
//
//	bad groups                                                the border is
//	at most half of those into the upstream                   good
//	at most half of those out of it, if there are any         good: the servers may have failed
//	at most half of all that do not use some other upstream   good: that upstream, or the link to it, may be the cause
//	more than half in each of these counts                    bad
func hasBadBorder(n *Network, upstream string, paths []path) bool {
	only := []string{upstream}
	into, outOf := farEnds{}, farEnds{}
	var elsewhere []float64
	for _, p := range paths {
		switch {
		case overlap(p.from, p.to):
		case slices.Equal(p.to, only):
			into.add(p.from, p.loss)
		case slices.Equal(p.from, only):
			outOf.add(p.to, p.loss)
		case !overlap(p.from, only) && !overlap(p.to, only):
			elsewhere = append(elsewhere, p.loss)
		}
	}

	limit := lossyAt / 2
	if len(elsewhere) > 0 {
		limit += baselineFactor * median(elsewhere, cmp.Compare[float64]) // a few dead targets do not change a median
	}
	in, out := into.groups(limit), outOf.groups(limit)
	if !mostlyBad(in, "") || len(out) > 0 && !mostlyBad(out, "") {
		return false
	}

	all := append(in, out...)
	return !slices.ContainsFunc(n.upstreams, func(other string) bool { return !mostlyBad(all, other) })
}

// mostlyBad reports whether more than half of the groups that do not use the excluded upstream are bad.
func mostlyBad(groups []group, excluded string) bool {
	bad, of := tally(groups, excluded)
	return 2*bad > of
}

// farEnds has the average loss of paths by the upstreams at their far end, sorted and joined by +.
type farEnds map[string]average

func (e farEnds) add(upstreams []string, loss float64) {
	name := strings.Join(slices.Sorted(slices.Values(upstreams)), "+")
	e[name] = e[name].with(loss)
}

// groups returns a group with one vote for each far end. The vote is bad if the loss reaches the limit.
func (e farEnds) groups(limit float64) []group {
	var list []group
	for name, loss := range e {
		g := group{upstreams: strings.Split(name, "+"), all: 1}
		if loss.value() >= limit {
			g.bad = 1
		}
		list = append(list, g)
	}
	return list
}
