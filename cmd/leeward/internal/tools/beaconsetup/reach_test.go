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
	const only, lonely = "has no address behind a second upstream: this host gets only ", "the clients of iad, sin may get no second"
	shared := strings.NewReplacer("eastlink", "northway, eastlink", "transpac", "northway").Replace(configuration)
	dual := strings.Replace(configuration, "198.18.1.0/24", `198.18.1.0/24, "2001:db8:1::/48"`, 1)

	for _, row := range []struct {
		config, addrs, level string
		want                 string // parts of the text, separated by |; a part with ! must be missing
	}{
		{configuration, "192.0.2.1", Warning, only + "ams/northway\n" + missed + "|Add count=2 or spare=near to|explain www"},
		{configuration, "192.0.2.1 192.0.2.2", Warning, only + "ams/northway\n|(return=manual), keep the policy"},
		{configuration, "198.51.100.1 192.0.2.1", Warning, only + "ams/northway, iad/northway\n|Add count=2 to"},
		{configuration, "198.51.100.1 2001:db8::1", Warning, only + "iad/northway\n|Add count=2 or spare=family to"},
		{shared, "192.0.2.129 198.18.1.1", Warning, "No policy helps|!count=2"},

		{configuration, "192.0.2.1 192.0.2.129", OK, "leads this host to ams/eastlink, ams/northway\n|" + lonely + "|!IPv6"},
		{configuration, "198.18.1.1 2001:db8::1", OK, "Visitors without IPv6 get no second address"},
		{dual, "198.18.1.1 198.51.100.1 2001:db8::1 2001:db8:1::1", OK, "which may fail together"},
		{dual, "2001:db8::1 2001:db8:1::1", OK, "!IPv6"},

		{configuration, "192.0.2.1 3fff::1", Warning, only + "ams/northway\n|No uplink has 3fff::1"},
		{configuration, "203.0.113.1 10.0.0.5", Skipped, "upstreams are not known|No uplink has 10.0.0.5, 203.0.113.1"},
	} {
		got := loadText(t, row.config).reach("www", util.Map(strings.Fields(row.addrs), netip.MustParseAddr))
		for want := range strings.SplitSeq(row.want, "|") {
			if part, missing := strings.CutPrefix(want, "!"); got.Level != row.level || strings.Contains(got.Text, part) == missing {
				t.Errorf("%s:\ngot  %v\nwant %s with %q", row.addrs, got, row.level, want)
			}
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
		if r.Subject != first.URL && !strings.Contains(r.Subject, " at ") { // localhost may have IPv6, too
			hosts = append(hosts, r.Subject)
		}
	}}.site(u)
	if !slices.Equal(hosts, []string{"127.0.0.1", "localhost"}) {
		t.Errorf("got %q", hosts)
	}
}
