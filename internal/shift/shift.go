// Package shift describes where the clients of steered names went. Package dnsserver computes it, nodes exchange it in
// reports, and the admin API, commands and messages show it.
package shift

import (
	"fmt"
	"math"
	"slices"

	"leeward/internal/util"
)

// Shift describes the names whose clients have moved in the same way.
type Shift struct {
	Name    string `json:"name"`    // the first of these names, without the last dot
	Names   int    `json:"names"`   // number of these names; there may be more, if very many names are affected
	Queries bool   `json:"queries"` // the shares are of recent steered answers; false: of all IPv4 addresses
	Moves   []Move `json:"moves"`   // the largest first; of more than 4, the last sums up the rest
	Gains   []Gain `json:"gains"`   // the largest increase first

	Lost []string `json:"-"` // colos, addresses, hosts and sources that are out of service, or have lost clients
}

// Move describes the clients that went from one place to another.
type Move struct {
	From   string  `json:"from"`   // a colo, address or host that the answer has lost; several joined by +; "others"
	To     string  `json:"to"`     // the same, "fallback" or "nothing"; followed by " (down)" if it is not healthy
	Share  float64 `json:"share"`  // 0 to 1
	Cities string  `json:"cities"` // near most of these clients, such as "Tokyo, Seoul"; "": everywhere, or not known
}

// Gain describes a colo, address or host that got more clients.
type Gain struct {
	Target string  `json:"target"`
	Before float64 `json:"before"` // its share before, 0 to 1
	After  float64 `json:"after"`  // its share with the moved clients, 0 to 1
}

// others stands for the different targets of moves that are summed up.
const others = "others"

// AtMost returns the shift with at most n moves, of which the last may sum up the smallest. n must be positive.
func (s Shift) AtMost(n int) Shift {
	if len(s.Moves) <= n {
		return s
	}

	last := s.Moves[n-1]
	rest := Move{From: last.From, To: last.To}
	for _, m := range s.Moves[n-1:] {
		if m.From != last.From {
			rest.From = others
		}
		if m.To != last.To {
			rest.To = others
		}
		rest.Share = Rounded(min(1, rest.Share+m.Share))
	}

	s.Moves = append(slices.Clone(s.Moves[:n-1]), rest)
	return s
}

// Rounded rounds a share, so that nodes get the same figures, and reports stay short.
func Rounded(share float64) float64 {
	const steps = 10000
	return math.Round(steps*share) / steps
}

// Subject returns a text such as "www.example.com and 2 more names".
func (s Shift) Subject() string {
	if s.Names > 1 {
		return s.Name + " and " + util.Plural(s.Names-1, "more name")
	}
	return s.Name
}

// Whole names what the shares are parts of.
func (s Shift) Whole() string {
	if s.Queries {
		return "queries"
	}
	return "IPv4 addresses"
}

// Brief describes the two largest moves and the largest gain in one line. Only the first move has its cities.
func (s Shift) Brief() string {
	var moves []string
	for i, m := range s.Moves {
		if i > 0 {
			m.Cities = ""
		}
		moves = append(moves, m.String())
	}

	line := s.Subject() + ": " + util.FirstFew(moves, 2, " and ")
	if len(s.Gains) > 0 {
		line += "; " + s.Gains[0].String() + " of " + s.Whole()
	}
	return line
}

// String returns a text such as "39 % iad → sjc (clients near Chicago, Dallas)".
func (m Move) String() string {
	text := fmt.Sprintf("%s %s → %s", percent(m.Share), m.From, m.To)
	if m.Cities != "" {
		text += " (clients near " + m.Cities + ")"
	}
	return text
}

// String returns a text such as "sjc went from 0.7 % to 40 %".
func (g Gain) String() string {
	return fmt.Sprintf("%s went from %s to %s", g.Target, percent(g.Before), percent(g.After))
}

// IsVisible reports whether the text of a gain has two different figures.
func (g Gain) IsVisible() bool { return g.After > g.Before && percent(g.After) != percent(g.Before) }

// percent rounds as the console does.
func percent(share float64) string {
	switch p := 100 * share; {
	case p >= 10, p == 0:
		return fmt.Sprintf("%.0f %%", p)
	case p < 0.1:
		return "< 0.1 %"
	default:
		return fmt.Sprintf("%.1f %%", p)
	}
}
