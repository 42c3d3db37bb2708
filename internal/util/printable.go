package util

import (
	"fmt"
	"strings"
	"unicode"
)

// Printable returns a text that cannot control a terminal. It writes control characters as in JSON, except tabs and
// those in keep. So valid JSON keeps its meaning if keep has the line break.
func Printable(text, keep string) string {
	var out strings.Builder
	for _, r := range text { // invalid octets become U+FFFD
		switch {
		case r == '\t', strings.ContainsRune(keep, r):
			out.WriteRune(r)
		case r == '\n':
			out.WriteString(`\n`)
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			fmt.Fprintf(&out, `\u%04x`, r)
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}
