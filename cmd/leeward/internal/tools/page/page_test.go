package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

// fetch returns the response of a server that has one text for the site, and one for all other names. An empty text
// is an error, and one with a slash a redirect.
func fetch(t *testing.T, texts [2]string) Response {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := texts[1]
		if strings.HasPrefix(r.Host, "shop.example.com:") {
			text = texts[0]
		}

		switch {
		case text == "":
			w.WriteHeader(http.StatusNotFound)
		case strings.Contains(text, "/") && r.URL.Path == "/":
			w.Header().Set("Location", text)
			w.WriteHeader(http.StatusFound)
		default:
			fmt.Fprint(w, text)
		}
	}))
	t.Cleanup(server.Close)

	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	return Get(t.Context(), fmt.Sprintf("http://shop.example.com:%d/", at.Port()), at.Addr())
}

func TestCompare(t *testing.T) {
	type texts = [2]string
	named, only := texts{"shop", "welcome"}, texts{"shop", "shop"}
	welcome := texts{"welcome", "welcome"}

	for _, c := range []struct {
		primary, standby texts
		want             Verdict
	}{
		{named, only, NoDoubt},
		{only, only, NoDoubt},
		{named, welcome, StandbyLacksSite},
		{texts{"shop", ""}, welcome, StandbyLacksSite},
		{named, texts{"/start", "/start"}, StandbyLacksSite},
		{texts{"http://a.invalid/", ""}, texts{"http://b.invalid/", "http://b.invalid/"}, StandbyLacksSite},
		{only, welcome, StandbyInDoubt},
		{texts{"", ""}, welcome, StandbyInDoubt},
		{welcome, named, PrimaryInDoubt},
		{named, texts{"maintenance", ""}, NoDoubt},
		{named, texts{"maintenance", "welcome"}, NoDoubt},
	} {
		if got := Compare(t.Context(), fetch(t, c.primary), fetch(t, c.standby)); got != c.want {
			t.Errorf("primary %q, standby %q: got %d, want %d", c.primary, c.standby, got, c.want)
		}
	}
}

func TestRedirectInUnicodeIsFollowed(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			w.Header().Set("Location", "http://"+strings.Replace(r.Host, "xn--bcher-kva", "BÜCHER", 1)+"/start")
			w.WriteHeader(http.StatusFound)
		} else if !strings.HasPrefix(r.Host, "xn--bcher-kva.") {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()

	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	got := Get(t.Context(), fmt.Sprintf("http://xn--bcher-kva.example:%d/", at.Port()), at.Addr())
	if got.Status != http.StatusOK {
		t.Error(got)
	}
}
