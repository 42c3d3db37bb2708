// Package util has the small helpers that several packages need. It imports no other package of Leeward.
//
// The functions in words.go, spelling.go and values.go are pure. Package steering may use only those.
package util

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Where to report a bug. Use ReportInPrivate if a query or other input from outside can cause it.
const (
	ReportInPublic  = "in the issue tracker of the repository that this program came from (see CONTRIBUTING.md)"
	ReportInPrivate = "to the maintainers, in private (see SECURITY.md)"
)

// Clock formats a time of day in UTC, with the date if it is more than half a day away.
func Clock(t, now time.Time) string {
	if now.Sub(t).Abs() <= 12*time.Hour {
		return t.UTC().Format(time.TimeOnly)
	}
	return t.UTC().Format(time.DateTime)
}

// Plural formats a number of things: "1 thing", "2 things".
func Plural(n int, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}

// Series lists words, with a conjunction before the last: "tcp, http or dns".
func Series(words []string, conjunction string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " " + conjunction + " " + words[last]
	}
	return strings.Join(words, "")
}

// FirstFew lists the first names, and counts the others after the separator and: "ams, iad and 3 more".
func FirstFew(names []string, most int, and string) string {
	if more := len(names) - most; more > 0 {
		return fmt.Sprintf("%s%s%d more", strings.Join(names[:most], ", "), and, more)
	}
	return strings.Join(names, ", ")
}

// Truncate shortens a text to at most limit octets, without splitting a character.
func Truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}
