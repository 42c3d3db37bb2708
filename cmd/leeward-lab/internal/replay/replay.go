// Package replay simulates an outage of a large network. It counts the clients that are sent to dead addresses: with Leeward, with
// simple health checks of each server, and without checks.
package replay

import (
	_ "embed" // the frame of the picture
	"fmt"
	"strings"
	"text/template"
	"time"

	"leeward/steering"
)

// ttl is the TTL of every answer, in seconds.
const ttl = 30

// Result contains the results for each kind of name server.
type Result struct {
	Seed    uint64 `json:"seed"`
	Script  []Step `json:"script"`
	Leeward Curve  `json:"leeward"`
	Checker Curve  `json:"checker"` // checks each server on its own
	None    Curve  `json:"none"`    // no checks
}

// Curve contains the results for one kind of name server.
type Curve struct {
	// Dead is the share of the world's clients that are sent to dead addresses, second by second. If an address loses a part of its
	// connections, this part of its clients counts.
	Dead    []float64 `json:"dead"`
	Worst   float64   `json:"worst"`   // the highest share
	Average float64   `json:"average"` // seconds for which an average client is sent there
	Longest int       `json:"longest"` // consecutive seconds in which at least half of one client's connections fail
}

// nameserver is a kind of name server.
type nameserver interface {
	watch(now time.Time)            // runs probes up to the given time
	answer(steering.Client) uplinks // returns the current answer
}

// Play runs the script with each kind of name server. The same seed gives the same result.
func Play(seed uint64) (*Result, error) {
	r := &Result{Seed: seed, Script: script}
	for _, kind := range []struct {
		curve *Curve
		start func(*world, uint64) nameserver
	}{
		{&r.Leeward, newLeeward},
		{&r.Checker, newChecker},
		{&r.None, func(w *world, _ uint64) nameserver { return nearestOnly{w} }},
	} {
		w, err := newWorld(seed)
		if err != nil {
			return nil, err
		}
		*kind.curve = w.play(kind.start(w, seed))
	}
	return r, nil
}

func (w *world) play(n nameserver) Curve {
	var c Curve
	for s := range length {
		n.watch(start.Add(time.Duration(s) * time.Second))
		if step := stepAt(s); step != nil {
			w.apply(*step)
		}
		dead := 0.
		for i := range w.resolvers {
			r := &w.resolvers[i]
			if s == 0 || s%ttl == r.queryTime {
				r.answer = n.answer(r.client)
			}
			fails := w.failedShare(r.answer)
			dead += r.share * fails
			r.failedSeconds++
			if fails < .5 {
				r.failedSeconds = 0
			}
			c.Longest = max(c.Longest, r.failedSeconds)
		}
		c.Dead = append(c.Dead, dead)
		c.Worst = max(c.Worst, dead)
		c.Average += dead
	}
	return c
}

// Step is a change of the fault.
type Step struct {
	Second   int      `json:"second"`
	Upstream string   `json:"upstream"`
	Areas    []string `json:"areas"`
	Lost     float64  `json:"lost"` // share of the connections through the upstream to colos in these areas that fail
}

// length is the duration of the script in seconds.
const length = 30 * 60

// start is the simulated time of the first second.
var start = time.Date(2012, 9, 15, 0, 0, 0, 0, time.UTC)

// script is the outage of a provider: it starts with packet loss, spreads from area to area, is repaired, and happens a second
// time.
var script = []Step{
	{2 * 60, "northway", []string{"europe"}, .10},
	{3 * 60, "northway", []string{"europe"}, .40},
	{4 * 60, "northway", []string{"europe"}, 1},
	{4*60 + 40, "northway", []string{"america"}, .25},
	{5*60 + 30, "northway", []string{"america"}, 1},
	{6 * 60, "northway", []string{"asia"}, 1},
	{13 * 60, "northway", []string{"asia"}, 0},
	{14 * 60, "northway", []string{"america"}, 0},
	{15 * 60, "northway", []string{"europe"}, .20},
	{16 * 60, "northway", []string{"europe"}, 0},
	{21 * 60, "northway", []string{"europe", "america"}, 1},
	{24 * 60, "northway", []string{"europe", "america"}, 0},
}

// String describes the step, or returns "" for nil.
func (s *Step) String() string {
	if s == nil {
		return ""
	}
	areas := strings.Join(s.Areas, " and ")
	switch s.Lost {
	case 0:
		return fmt.Sprintf("%s works again in %s", s.Upstream, areas)
	case 1:
		return fmt.Sprintf("%s is silent in %s", s.Upstream, areas)
	}
	return fmt.Sprintf("%s loses %.0f %% in %s", s.Upstream, 100*s.Lost, areas)
}

// stepAt returns the step that starts in a second, or nil.
func stepAt(second int) *Step {
	for i := range script {
		if script[i].Second == second {
			return &script[i]
		}
	}
	return nil
}

// Text returns a table with a line for each second with a change, and for every tenth second. Totals follow.
func (r *Result) Text() string {
	var text strings.Builder
	text.WriteString(`Percent of the world's clients that are sent to dead addresses: with Leeward,
with a checker of each server (every 10 s, 3 failures), and with no checks

 time  Leeward  checker     none
`)
	last := ""
	for s := range length {
		shares, event := "", stepAt(s).String()
		for _, c := range r.curves() {
			shares += fmt.Sprintf("%9.1f", 100*c.Dead[s])
		}
		if shares != last || event != "" || s%10 == 0 {
			line := fmt.Sprintf("%2d:%02d%s  %s", s/60, s%60, shares, event)
			text.WriteString(strings.TrimRight(line, " ") + "\n")
		}
		last = shares
	}
	text.WriteString("\n      Leeward  checker     none\n")
	for _, sum := range []struct {
		of    func(Curve) float64
		words string
	}{
		{func(c Curve) float64 { return 100 * c.Worst }, "percent in the worst second"},
		{func(c Curve) float64 { return c.Average }, "seconds for an average client"},
		{func(c Curve) float64 { return float64(c.Longest) }, "seconds for the unluckiest client"},
	} {
		text.WriteString("     ")
		for _, c := range r.curves() {
			fmt.Fprintf(&text, "%9.0f", sum.of(c))
		}
		text.WriteString("  " + sum.words + "\n")
	}
	return text.String()
}

func (r *Result) curves() []Curve { return []Curve{r.Leeward, r.Checker, r.None} }

// CSV returns a line for each second.
func (r *Result) CSV() string {
	var text strings.Builder
	text.WriteString("second,leeward,checker,none,event\n")
	for s := range length {
		fmt.Fprintf(&text, "%d,%.4f,%.4f,%.4f,%s\n", s, r.Leeward.Dead[s], r.Checker.Dead[s], r.None.Dead[s], stepAt(s).String())
	}
	return text.String()
}

//go:embed picture.svg
var frame string

// Scale of the picture.
const (
	unitSeconds = 3   // per horizontal unit
	unitShare   = 400 // vertical units for a share of 1
)

// SVG returns a picture of the curves.
func (r *Result) SVG() (string, error) {
	frame, err := template.New("picture").Funcs(template.FuncMap{
		"area":    area,
		"seconds": func(c Curve) string { return fmt.Sprintf("%.0f s", c.Average) },
	}).Parse(frame)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = frame.Execute(&text, r)
	return text.String(), err
}

// area returns the path around the area below a curve, with a point for each change.
func area(c Curve) string {
	var path strings.Builder
	path.WriteString("M0 0")
	last := 0
	for x := range length / unitSeconds {
		if y := int(-unitShare*c.Dead[x*unitSeconds] - .5); y != last {
			fmt.Fprintf(&path, "H%dV%d", x, y)
			last = y
		}
	}
	return path.String() + "V0z"
}
