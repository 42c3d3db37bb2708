package api

import "leeward/internal/util"

// ImportRequest has the export of a DNS hoster.
type ImportRequest struct {
	Text        string   `json:"text"`                  // as the hoster has written it
	Nameservers []string `json:"nameservers,omitempty"` // the new ones; default: those of the text
}

// ImportedZone is a converted export.
type ImportedZone struct {
	Zone     string   `json:"zone"`     // text of a zone file
	Changes  []string `json:"changes"`  // differences from the export
	Warnings []string `json:"warnings"` // records that need the old hoster, and other things to act on
}

// Comparison is the result of leeward check --compare for one zone.
type Comparison struct {
	Server      string     `json:"server"`      // address and port of the old name server
	Questions   int        `json:"questions"`   // pairs of name and type
	Unanswered  int        `json:"unanswered"`  // questions without a usable answer
	Differences []Mismatch `json:"differences"` // equal ones of a name are listed once
}

// The kinds of a Mismatch.
const (
	Different  = "different"
	Unanswered = "unanswered"
	Noted      = "note"
)

// Mismatch is a question whose answers are not known to be the same.
type Mismatch struct {
	Kind string   `json:"kind"`          // different, unanswered or note
	Name string   `json:"name"`          // of the question
	Type string   `json:"type"`          // of the question
	Old  []string `json:"old"`           // type and data of the old server's records
	New  []string `json:"new"`           // type and data of the zone's records
	Why  string   `json:"why,omitempty"` // reason of the kinds unanswered and note
}

// Count returns the number of differences of a kind.
func (c *Comparison) Count(kind string) int {
	return util.Count(c.Differences, func(d Mismatch) bool { return d.Kind == kind })
}

// failed reports whether an answer differs or is missing or, if strict, has a note. c may be nil.
func (c *Comparison) failed(strict bool) bool {
	return c != nil && (c.Unanswered+c.Count(Different) > 0 || strict && len(c.Differences) > 0)
}
