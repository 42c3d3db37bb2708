package api

// WeakPoints lists the single failures that would hurt.
type WeakPoints struct {
	Tried      int         `json:"tried"`       // number of single failures that were tried
	Down       int         `json:"down"`        // number of steered names that are left out, because they are down already
	WeakPoints []WeakPoint `json:"weak_points"` // the worst first, at most 1000
}

// WeakPoint is a single failure that would hurt.
type WeakPoint struct {
	Failure string `json:"failure"` // what fails, such as "upstream northway" or "server 192.0.2.10"
	Text    string `json:"text"`    // what would happen
	Do      string `json:"do"`      // what to change
	Names   int    `json:"names"`   // number of names that would be down
}
