package web

import (
	"net/http"
	"net/url"
	"testing"
	"time"
)

func TestInASCII(t *testing.T) {
	for text, want := range map[string]string{
		"//BÜCHER.test:81":      "//xn--bcher-kva.test:81",
		"//b%C3%BCcher.test":    "//xn--bcher-kva.test",
		"//bu\u0308cher.test":   "//xn--bcher-kva.test",
		"//straße.test":         "//xn--strae-oqa.test",
		"//ab--c_d.bücher.test": "//ab--c_d.xn--bcher-kva.test",
		"//b\xfccher.test":      "//b%FCcher.test",
		"//[2001:db8::1]:81":    "//[2001:db8::1]:81",
		"/ü?ü=%C3%BC &a":        "/%C3%BC?%C3%BC=%C3%BC%20&a",
	} {
		u, err := url.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := InASCII(*u).String(); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestResolveAcceptsLonePercent(t *testing.T) {
	to, err := Resolve(&url.URL{Scheme: "http", Host: "a.test"}, "/50%-off%20now#100%")
	if err != nil || to.RequestURI() != "/50%25-off%20now" {
		t.Errorf("%v, %v", to, err)
	}
}

func TestResolveKeepsEscapedSlash(t *testing.T) {
	to, err := Resolve(&url.URL{Scheme: "http", Host: "a.test"}, "//bücher.test/ü%2Fa b")
	if err != nil || to.String() != "http://xn--bcher-kva.test/%C3%BC%2Fa%20b" {
		t.Errorf("%v, %v", to, err)
	}
}

func TestRetryAfter(t *testing.T) {
	const date = "Sat, 28 Nov 2026 12:00:00 GMT"
	for _, tt := range []struct {
		header string
		want   time.Duration
	}{
		{"120", 2 * time.Minute},
		{"Sat, 28 Nov 2026 12:02:00 GMT", 2 * time.Minute},
		{"Saturday, 28-Nov-26 12:02:00 GMT", 2 * time.Minute}, // the older forms of RFC 9110, section 5.6.7
		{"Sat Nov 28 12:02:00 2026", 2 * time.Minute},
		{"soon", 0},
		{"-5", 0},
		{"", 0},
	} {
		if got := RetryAfter(http.Header{"Retry-After": {tt.header}, "Date": {date}}); got != tt.want {
			t.Errorf("%q: %s, want %s", tt.header, got, tt.want)
		}
	}
	in := time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)
	if got := RetryAfter(http.Header{"Retry-After": {in}}); got < 59*time.Minute || got > time.Hour {
		t.Errorf("without the server's clock: %s", got)
	}
}
