package lint

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/zones"
)

// Severity is the severity of a finding.
type Severity string

// The severities of findings.
const (
	Error   Severity = "error"   // do not publish the zone
	Warning Severity = "warning" // may be intended
)

// Finding is a problem that a lint has found, in one or more places.
type Finding struct {
	Lint     string   `json:"lint"`     // name of the lint
	Severity Severity `json:"severity"` // error or warning
	Count    int      `json:"count"`    // number of places
	Places   []Place  `json:"places"`   // the first three
	Why      string   `json:"why"`      // why it matters
	Do       string   `json:"do"`       // what to do
}

// Refusal converts an error of zones.Parse to findings. The result is empty unless err is or wraps a *zones.Refused.
func Refusal(err error) []Finding {
	refused, ok := errors.AsType[*zones.Refused](err)
	if !ok {
		return []Finding{}
	}

	f := Finding{Lint: "refused", Severity: Error, Count: len(refused.Faults)}
	for _, fault := range refused.Faults {
		f.Places = append(f.Places, Place{fault.File, fault.Line, fault.Token, fault.Reason})
	}
	return []Finding{f}
}

// Lines returns a line for each listed place of the finding, and a last line with the number of further places.
func (f Finding) Lines() []string {
	lines := util.Map(f.Places, Place.String)
	if more := f.Count - len(f.Places); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return lines
}

// Place is a place with a problem.
type Place struct {
	File string `json:"file"`
	Line int    `json:"line"` // from 1; 0: the whole file
	Name string `json:"name"` // as written in the file; "": the whole zone
	What string `json:"what"` // what is wrong
}

// String returns the place as in errors: `zones/example.com.zone:12: "www": what`.
func (p Place) String() string {
	text := p.What
	if p.Name != "" {
		text = fmt.Sprintf("%q: %s", p.Name, text)
	}

	switch {
	case p.File == "":
		return text
	case p.Line == 0:
		return p.File + ": " + text
	default:
		return fmt.Sprintf("%s:%d: %s", p.File, p.Line, text)
	}
}

// maxPlaces is how many places a finding lists. More places are only counted.
const maxPlaces = 3

// rule is the part of a finding that does not depend on the place.
type rule struct {
	name     string
	severity Severity
	why, do  string
}

// report collects findings, one for each lint.
type report struct {
	byLint map[string]*Finding
	all    bool // list more than maxPlaces
}

func (r *report) add(of rule, at Place) {
	f := r.byLint[of.name]
	if f == nil {
		f = &Finding{Lint: of.name, Severity: of.severity, Why: of.why, Do: of.do}
		r.byLint[of.name] = f
	}

	f.Count++
	if r.all || len(f.Places) < maxPlaces {
		f.Places = append(f.Places, at)
	}
}

// findings returns all findings: errors first, then in the order of the file.
func (r *report) findings() []Finding {
	found := make([]Finding, 0, len(r.byLint))
	for _, f := range r.byLint {
		found = append(found, *f)
	}

	slices.SortFunc(found, func(a, b Finding) int {
		switch {
		case a.Severity != b.Severity && a.Severity == Error:
			return -1
		case a.Severity != b.Severity:
			return 1
		default:
			return compareFindings(a, b)
		}
	})
	return found
}

// compareFindings compares two findings by their first place, to sort them.
func compareFindings(a, b Finding) int {
	x, y := a.Places[0], b.Places[0]
	return cmp.Or(strings.Compare(x.File, y.File), cmp.Compare(x.Line, y.Line), strings.Compare(a.Lint, b.Lint))
}
