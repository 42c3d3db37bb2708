package beaconsetup

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"leeward/internal/util"
)

func TestReach(t *testing.T) {
	const (
		lonely = "\nWith spare=near, the clients of iad, sin get no second address: no other upstream is within 1,000 km."
		only   = "has no address behind a second upstream, only in "
		advice = "\n" + withoutSecond + lonely
	)
	s := load(t)
	for _, row := range []struct{ addrs, level, text string }{
		{"192.0.2.1", Warning, only + "ams/northway" + advice},
		{"192.0.2.1 192.0.2.2", Warning, only + "ams/northway" + advice},
		{"198.51.100.1 192.0.2.1", Warning, only + "ams/northway, iad/northway" + advice},
		{"198.51.100.1 2001:db8::1", Warning, only + "iad/northway" + advice},
		{"192.0.2.1 192.0.2.129", OK, "leads this host to ams/eastlink, ams/northway" + lonely},
		{"198.18.1.1 2001:db8::1", OK,
			"leads this host to iad/northway, sin/transpac\nVisitors without IPv6 get no second address." + lonely},
		{"203.0.113.1", OK, "leads this host to 203.0.113.1 (outside the colos)"},
	} {
		got := s.reach("www", util.Map(strings.Fields(row.addrs), netip.MustParseAddr))
		if want := (Result{row.level, "www", row.text}); got != want {
			t.Errorf("%s:\ngot  %v\nwant %v", row.addrs, got, want)
		}
	}
}

func TestEachHostOfARedirectIsJudged(t *testing.T) {
	page := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer page.Close()
	first := httptest.NewServer(http.RedirectHandler(strings.Replace(page.URL, "127.0.0.1", "localhost", 1),
		http.StatusMovedPermanently))
	defer first.Close()

	var hosts []string
	u, _ := url.Parse(first.URL)
	verifier{load(t), t.Context(), func(r Result) {
		if r.Subject != first.URL {
			hosts = append(hosts, r.Subject)
		}
	}}.site(u)
	if !slices.Equal(hosts, []string{"127.0.0.1", "localhost"}) {
		t.Errorf("got %q", hosts)
	}
}
