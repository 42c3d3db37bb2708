//go:build linux

package compare

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/timeline"
	"leeward/internal/util"
)

// sample is the state of a site at one moment. A run has one for each step, from one TTL before the fault.
type sample struct {
	answers []answer // of the name servers that replied
	working []string // addresses whose page arrived
}

// answer is the first address in a reply.
type answer struct {
	address string
	ttl     time.Duration
}

// result has the figures of a run.
type result struct {
	lost, onStandby float64 // seconds of the average visitor
	requests        float64 // checks a day on the calm primary
}

// validate returns an error if the samples do not show the intended experiment.
func validate(samples []sample, ttl time.Duration, outage bool) error {
	for i, s := range samples {
		since := time.Duration(i)*step - ttl
		if err := s.validate(since < 0, ttl, outage); err != nil {
			return fmt.Errorf("at %+.2f s from the fault: %w", since.Seconds(), err)
		}
	}
	return nil
}

func (s sample) validate(calm bool, ttl time.Duration, outage bool) error {
	want := []string{primary, standby}
	if outage && !calm {
		want = []string{standby}
	}

	switch {
	case !slices.Equal(s.working, want):
		return fmt.Errorf("got pages from %v, want %v", s.working, want)
	case len(s.answers) == 0:
		return errors.New("no name server gives an address")
	case calm && !slices.Equal(s.answers, []answer{{primary, ttl}, {primary, ttl}}):
		return fmt.Errorf("got %v, want the primary for %s twice", util.Map(s.answers, answer.text), ttl)
	}
	return nil
}

func (a answer) text() string { return fmt.Sprintf("%s for %s", a.address, a.ttl) }

// average returns the seconds of the average visitor. At each sample before the fault, one visitor of each name server
// fills its cache, so the caches expire at evenly spread times.
func average(samples []sample, ttl time.Duration) result {
	var r result
	calm := int(ttl / step)
	visitors := 2 * calm
	share := step.Seconds() / float64(visitors)
	for v := range visitors {
		server, first := v%2, v/2
		var cached answer
		for now := first; now < len(samples); now++ {
			s := samples[now]
			cached.ttl -= step
			if cached.ttl <= 0 {
				cached = s.answers[server%len(s.answers)] // the other server stands in for a silent one
			}

			if !slices.Contains(s.working, cached.address) {
				r.lost += share
			}
			if cached.address == standby {
				r.onStandby += share
			}
		}
	}
	return r
}

// table formats the results, with a column for each program.
func table(runs []*run) string {
	names := util.Unique(util.Map(runs, func(r *run) string { return r.program.name }))
	text := "| | " + strings.Join(names, " | ") + " |\n" + strings.Repeat("|---", len(names)+1) + "|\n"
	addRow := func(title string, of []*run, cell func([]*run) string) {
		text += "| " + title
		for _, name := range names {
			text += " | " + cell(util.Filter(of, func(r *run) bool { return r.program.name == name }))
		}
		text += " |\n"
	}
	addFaults := func(title string, figure func(*run) float64) {
		for _, name := range util.Unique(util.Map(runs, func(r *run) string { return r.fault.name })) {
			of := util.Filter(runs, func(r *run) bool { return r.fault.name == name })
			addRow(title+name, of, func(cell []*run) string { return medianAndMax(util.Map(cell, figure)) })
		}
	}

	addFaults("lost: ", func(r *run) float64 { return r.lost })
	addFaults("on the standby: ", func(r *run) float64 { return r.onStandby })
	addRow("requests a day on a calm server, in thousands", runs, meanRequests)
	return text
}

func medianAndMax(values []float64) string {
	slices.Sort(values)
	return fmt.Sprintf("%.1f, %.1f", timeline.Quantile(values, 0.5), slices.Max(values))
}

func meanRequests(runs []*run) string {
	sum := 0.0
	for _, r := range runs {
		sum += r.requests
	}
	return fmt.Sprintf("%.0f", sum/float64(len(runs))/1000)
}
