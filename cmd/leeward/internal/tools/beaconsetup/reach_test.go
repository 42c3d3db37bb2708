package beaconsetup

import (
	"fmt"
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
		leads     = "leads this host to "
		elsewhere = "add the script to a page that is served from outside the colos, too."
		lonely    = "\nIf the name has spare=near, the clients of iad, sin may get no second address: " +
			"no other upstream is within 1,000 km."
	)
	only := func(uplinks string) string {
		return "has no address behind a second upstream: this host gets only " + uplinks + "\n" + missed
	}
	add := func(settings string) string {
		return "\nAdd " + settings + " to the name's policy. The second address then gets visitors all the time." +
			"\nIf the policy has that already, see: leeward explain www" +
			"\nIf a standby must get no visitors (return=manual), keep the policy, and " + elsewhere
	}
	unlisted := func(addrs string) string {
		return "\nNo uplink has " + addrs + ". If that is in a colo, add it to the configuration."
	}
	shared := strings.NewReplacer("eastlink", "northway, eastlink", "transpac", "northway").Replace(configuration)
	dual := strings.Replace(configuration, "198.18.1.0/24", `198.18.1.0/24, "2001:db8:1::/48"`, 1)

	for _, row := range []struct{ config, addrs, level, text string }{
		{configuration, "192.0.2.1", Warning, only("ams/northway") + add("count=2 or spare=near")},
		{configuration, "192.0.2.1 192.0.2.2", Warning, only("ams/northway") + add("count=2 or spare=near")},
		{configuration, "198.51.100.1 192.0.2.1", Warning, only("ams/northway, iad/northway") + add("count=2")},
		{configuration, "198.51.100.1 2001:db8::1", Warning, only("iad/northway") + add("count=2 or spare=family")},
		{shared, "192.0.2.1 198.18.1.1", Warning, only("ams/northway, sin/northway") +
			"\nNo policy helps, because any two uplinks share an upstream." +
			"\nAdd a colo behind another upstream, or " + elsewhere},

		{configuration, "192.0.2.1 192.0.2.129", OK, leads + "ams/eastlink, ams/northway" + lonely},
		{configuration, "198.18.1.1 2001:db8::1", OK,
			leads + "iad/northway, sin/transpac\nVisitors without IPv6 get no second address." + lonely},
		{dual, "198.18.1.1 198.51.100.1 2001:db8::1 2001:db8:1::1", OK, leads + "iad/northway, sin/transpac" +
			"\nChromium tries one IPv4 and one IPv6 address, which may fail together. spare=family avoids that." + lonely},
		{dual, "2001:db8::1 2001:db8:1::1", OK, leads + "iad/northway, sin/transpac" + lonely},

		{configuration, "192.0.2.1 3fff::1", Warning,
			only("ams/northway") + add("count=2 or spare=near") + unlisted("3fff::1")},
		{configuration, "203.0.113.1 10.0.0.5", Skipped,
			"is served from outside the colos, so its upstreams are not known" + unlisted("10.0.0.5, 203.0.113.1")},
	} {
		got := loadText(t, row.config).reach("www", util.Map(strings.Fields(row.addrs), netip.MustParseAddr))
		if want := (Result{row.level, "www", row.text}); got != want {
			t.Errorf("%s:\ngot  %v\nwant %v", row.addrs, got, want)
		}
	}
}

// subjectsOf tests a page, and returns the subjects of the results, except for the page's own.
func subjectsOf(t *testing.T, page string) (subjects []string) {
	u, _ := url.Parse(page)
	verifier{load(t), t.Context(), func(r Result) {
		if r.Subject != page {
			subjects = append(subjects, r.Subject)
		}
	}}.site(u)
	return subjects
}

func TestEachHostOfARedirectIsJudged(t *testing.T) {
	page := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer page.Close()
	first := httptest.NewServer(http.RedirectHandler(strings.Replace(page.URL, "127.0.0.1", "localhost", 1),
		http.StatusMovedPermanently))
	defer first.Close()

	want := []string{"127.0.0.1", "localhost"}
	if addrs, _ := (verifier{ctx: t.Context()}).lookUp("localhost"); slices.Contains(addrs, netip.IPv6Loopback()) {
		want = append(want, "localhost at ::1") // the page is not served there
	}
	if got := subjectsOf(t, first.URL); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHostOfAFailingPageIsJudged(t *testing.T) {
	page := httptest.NewServer(http.NotFoundHandler())
	defer page.Close()

	if got := subjectsOf(t, page.URL); !slices.Equal(got, []string{"127.0.0.1"}) {
		t.Errorf("got %q", got)
	}
}

func TestServes(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/moved", http.RedirectHandler("/bare", http.StatusFound))
	mux.HandleFunc("/bare", func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(mux)
	defer server.Close()

	for _, row := range []struct {
		path   string
		isPage bool
		want   string
	}{
		{"/moved", false, "<nil>"},
		{"/moved", true, "GET /moved: status 302 Found"},
		{"/bare", false, "<nil>"},
		{"/bare", true, "has no valid NEL header: add the printed headers"},
		{"/missing", false, "GET /missing: status 404 Not Found"},
	} {
		u, _ := url.Parse(server.URL + row.path)
		err := verifier{Setup: load(t), ctx: t.Context()}.serves(netip.MustParseAddr("127.0.0.1"), []hop{{u, row.isPage}})
		if fmt.Sprint(err) != row.want {
			t.Errorf("%+v: got %v", row, err)
		}
	}
}
