// Package limits has goals and limits for the figures that the benchmarks measure.
//
// A goal is what Leeward wants to reach, mostly beside another server. A missed goal is only reported. A limit compares
// Leeward with its last release in the same run. A figure above its limit means that it has become slower or larger.
package limits

import (
	"fmt"
	"slices"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/table"
	"leeward/internal/util"
)

// Target is a goal or a limit. Lower figures are better.
type Target struct {
	Benchmark string
	Figure    string
	Most      float64 // the highest median that passes
}

// Targets are goals and limits.
type Targets struct{ Goals, Limits []Target }

// check is a target with its measurement.
type check struct {
	Target
	measured figure.Spread // zero value: there is none, for example because the peer is not installed
}

func (c check) isMissing() bool { return c.measured.N == 0 }
func (c check) passes() bool    { return !c.isMissing() && c.measured.Median <= c.Most }
func (c check) fails() bool     { return !c.isMissing() && !c.passes() }

// Checks are targets with their measurements.
type Checks struct{ goals, limits []check }

// Compare returns a check for each target of a benchmark. figures has the measurements by name.
func (t Targets) Compare(benchmark string, figures map[string]figure.Spread) Checks {
	checks := func(all []Target) []check {
		own := util.Filter(all, func(t Target) bool { return t.Benchmark == benchmark })
		return util.Map(own, func(t Target) check { return check{t, figures[t.Figure]} })
	}
	return Checks{checks(t.Goals), checks(t.Limits)}
}

// Add adds the checks of another benchmark.
func (c *Checks) Add(more Checks) {
	c.goals = append(c.goals, more.goals...)
	c.limits = append(c.limits, more.limits...)
}

// ExceedsLimit reports whether any figure is above its limit.
func (c *Checks) ExceedsLimit() bool { return slices.ContainsFunc(c.limits, check.fails) }

// LacksFigure reports whether any limit could not be checked.
func (c *Checks) LacksFigure() bool { return slices.ContainsFunc(c.limits, check.isMissing) }

// Table shows each figure with its goal or its limit.
func (c *Checks) Table() table.Table {
	t := table.Table{Heading: []string{"figure", "measured", "goal", "goal met", "limit", "limit kept"}}
	for _, goal := range c.goals {
		t.Add(goal.Figure, goal.measured.Text(2), fmt.Sprintf("%.2f", goal.Most), goal.outcome("no"))
	}
	for _, limit := range c.limits {
		t.Add(limit.Figure, limit.measured.Text(2), "", "", fmt.Sprintf("%.2f", limit.Most), limit.outcome("**no**"))
	}
	return t
}

func (c check) outcome(failed string) string {
	switch {
	case c.isMissing():
		return "not checked"
	case c.fails():
		return failed
	}
	return "yes"
}

// Summary returns a line for each limit that is exceeded, and a last line with the totals.
func (c *Checks) Summary() (lines []string) {
	exceeded := util.Filter(c.limits, check.fails)
	for _, limit := range exceeded {
		lines = append(lines, fmt.Sprintf("Worse than the release: %s, %s is %.2f, and the limit is %.2f.",
			limit.Benchmark, limit.Figure, limit.measured.Median, limit.Most))
	}

	return append(lines, fmt.Sprintf("Limits: %d kept, %d exceeded, %d not checked. Goals: %d met, %d missed.",
		util.Count(c.limits, check.passes), len(exceeded), util.Count(c.limits, check.isMissing),
		util.Count(c.goals, check.passes), util.Count(c.goals, check.fails)))
}
