package steering

import (
	"time"

	"leeward/internal/util"
)

// Clock formats t as a time of day in UTC. It adds the date if t is far from now.
func Clock(t, now time.Time) string { return util.Clock(t, now) }

// MostQuoted limits how much of an input word an error message quotes, in octets.
const MostQuoted = util.MostQuoted

// Cut shortens a word for an error message to MostQuoted octets and "…".
func Cut(word string) string { return util.Cut(word) }

// NearestName returns the name with the fewest edits from word, or "" if there are no names. In a tie, the first wins.
func NearestName(word string, names []string) string { return util.NearestName(word, names) }

// SimilarName returns the name that word is most likely a typing error for, or "" if no name is close enough.
func SimilarName(word string, names []string) string { return util.SimilarName(word, names) }

// Hint returns the end of an error about an unknown word: the name that was probably meant, or the allowed names.
func Hint(word string, allowed []string) string { return util.Hint(word, allowed) }

// Allowed returns the end of an error that lists names: " (allowed: ams, iad)". Without names, it returns "".
func Allowed(names []string) string { return util.Allowed(names) }

// Edits returns how many characters must be inserted, deleted, replaced or swapped to turn one word into another.
func Edits(a, b string) int { return util.Edits(a, b) }
