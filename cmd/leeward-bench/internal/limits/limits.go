// Package limits has the goal and the limit of each figure that the benchmarks measure.
//
// A goal is what Leeward wants to reach. A missed goal is only reported. A limit is what a release has reached, plus
// the noise of the measurement. A figure above its limit means that Leeward has become slower or larger.
package limits

import (
	"fmt"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/table"
)

// Target is the goal and the limit of a figure. Lower figures are better.
type Target struct {
	Benchmark string
	Figure    string
	Goal      float64
	Released  float64 // the figure of the release that Baseline names
	Noise     float64 // by how much the figure of the same program may be higher in another run
}

// Limit returns the highest figure that passes.
func (t Target) Limit() float64 { return t.Released + t.Noise }

// Check is a target with its measurement.
type Check struct {
	Target
	Measured figure.Spread // zero value: there is none, for example because the peer is not installed
}

func (c Check) isMeasured() bool { return c.Measured.N > 0 }

// IsMissing reports whether the benchmark gave no such figure.
func (c Check) IsMissing() bool { return !c.isMeasured() }

func (c Check) missesGoal() bool { return c.isMeasured() && c.Measured.Median > c.Goal }

// ExceedsLimit reports whether the median of the rounds is above the limit.
func (c Check) ExceedsLimit() bool { return c.isMeasured() && c.Measured.Median > c.Limit() }

// Checks is a list of checks.
type Checks []Check

// Compare returns a check for each target of a benchmark. figures has the measurements by name.
func Compare(targets []Target, benchmark string, figures map[string]figure.Spread) (checks Checks) {
	for _, t := range targets {
		if t.Benchmark == benchmark {
			checks = append(checks, Check{t, figures[t.Figure]})
		}
	}
	return checks
}

// Table shows each figure with its goal and its limit.
func (checks Checks) Table() table.Table {
	t := table.Table{Heading: []string{"figure", "measured", "goal", "goal met", "limit", "limit kept"}}
	for _, c := range checks {
		met, kept := "yes", "yes"
		if c.missesGoal() {
			met = "no"
		}
		if c.ExceedsLimit() {
			kept = "**no**"
		}
		if !c.isMeasured() {
			met, kept = "not checked", "not checked"
		}
		t.Add(c.Figure, c.Measured.Text(2), fmt.Sprintf("%.2f", c.Goal), met, fmt.Sprintf("%.2f", c.Limit()), kept)
	}
	return t
}

// Summary returns a line for each limit that is exceeded, and a last line with the totals.
func (checks Checks) Summary() (lines []string) {
	measured, missed := 0, 0
	for _, c := range checks {
		if c.isMeasured() {
			measured++
		}
		if c.missesGoal() {
			missed++
		}
		if c.ExceedsLimit() {
			lines = append(lines, fmt.Sprintf("Worse than %s: %s, %s is %.2f, and the limit is %.2f.",
				Baseline, c.Benchmark, c.Figure, c.Measured.Median, c.Limit()))
		}
	}

	exceeded := len(lines)
	return append(lines, fmt.Sprintf("Limits: %d kept, %d exceeded, %d not checked. Goals: %d met, %d missed.",
		measured-exceeded, exceeded, len(checks)-measured, measured-missed, missed))
}
