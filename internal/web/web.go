// Package web interprets the fields Location and Retry-After of HTTP responses.
package web

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/net/idna"
)

var percent = regexp.MustCompile(`%([[:xdigit:]]{2})?`)

// Resolve returns the URL to which a Location leads. Like a browser, it accepts a % that begins no escape.
func Resolve(from *url.URL, location string) (*url.URL, error) {
	location = escape(location) // otherwise package url would encode the path again, and turn %2F into a slash
	to, err := from.Parse(location)
	if err != nil {
		to, err = from.Parse(percent.ReplaceAllStringFunc(location, escapeLonePercent))
	}
	if err != nil {
		return nil, err
	}
	return InASCII(*to), nil
}

func escapeLonePercent(text string) string {
	if text == "%" {
		return "%25"
	}
	return text
}

// InASCII returns a URL as a browser requests it: with xn--bcher-kva for the host bücher, and with escapes in the
// query. Package url escapes only the path. An invalid host name stays as it is.
func InASCII(u url.URL) *url.URL {
	browser := idna.New(idna.MapForLookup(), idna.BidiRule(), idna.StrictDomainName(false), idna.CheckHyphens(false))
	name := u.Hostname()
	if ascii, err := browser.ToASCII(name); err == nil && utf8.ValidString(name) {
		u.Host = strings.Replace(u.Host, name, ascii, 1)
	}

	u.RawQuery = escape(u.RawQuery)
	return &u
}

// escape percent-encodes spaces, and octets outside ASCII.
func escape(text string) string {
	var escaped strings.Builder
	for i, c := range []byte(text) {
		if c == ' ' || c >= utf8.RuneSelf {
			escaped.WriteString(url.PathEscape(text[i : i+1]))
		} else {
			escaped.WriteByte(c)
		}
	}
	return escaped.String()
}

// RetryAfter returns the pause that a server asks for, in seconds or as a date (RFC 9110, section 10.2.3). It compares
// the date with the clock of the server, if the response has its time.
func RetryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if text == "" {
		return 0
	}
	if seconds, err := strconv.ParseUint(text, 10, 31); !errors.Is(err, strconv.ErrSyntax) { // too large: the most
		return time.Duration(seconds) * time.Second
	}

	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return at.Sub(now)
}
