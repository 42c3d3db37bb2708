package incident

import (
	"slices"
	"strings"

	"leeward/internal/shift"
)

// shiftsOf returns the shifts that were reported together with a report of kind Moved.
func shiftsOf(moved Report, shifted []Report) (list []shift.Shift) {
	for _, r := range shifted {
		if r.At.Equal(moved.At) && r.On == moved.On && r.Node == moved.Node {
			list = append(list, *r.Shift)
		}
	}
	return list
}

// shorter returns a shift without its smallest gain, or with its smallest moves summed up. It returns nil if neither
// is possible.
func shorter(s shift.Shift) *shift.Shift {
	switch {
	case len(s.Gains) > len(s.Moves):
		s.Gains = s.Gains[:len(s.Gains)-1]
	case len(s.Moves) > 1:
		s = s.AtMost(len(s.Moves) - 1)
	default:
		return nil
	}
	return &s
}

// isPlausible reports whether a shift from a page can be shown.
func isPlausible(s *shift.Shift) bool {
	texts, shares := []string{s.Name}, []float64{}
	for _, m := range s.Moves {
		texts, shares = append(texts, m.From, m.To, m.Cities), append(shares, m.Share)
	}
	for _, g := range s.Gains {
		texts, shares = append(texts, g.Target), append(shares, g.Before, g.After)
	}

	outOfRange := slices.ContainsFunc(shares, func(share float64) bool { return share < 0 || share > 1 })
	complete := len(s.Moves) > 0 && s.Gains != nil
	return complete && !outOfRange && !strings.ContainsFunc(strings.Join(texts, ""), isControl)
}
