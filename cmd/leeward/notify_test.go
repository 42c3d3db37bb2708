package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The target that init writes gets the test. A failing target hides neither the others nor its reason.
func TestNotifyTest(t *testing.T) {
	got := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got <- r.Method + " " + r.URL.Path + " " + r.Header.Get("Title")
		if r.URL.Path == "/gone" {
			w.WriteHeader(http.StatusGone)
		} else if strings.Contains(r.URL.Path, "!left") {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()

	dir := t.TempDir()
	var out strings.Builder
	url := "ntfy://" + server.Listener.Addr().String() + "/topic?scheme=http"
	if code := run([]string{"init", "example.com", "127.0.0.1", "--out", dir, "--notify", "ntfy://"}, &out, &out); code != 2 {
		t.Fatalf("invalid URL: exit code %d: %s", code, &out)
	}
	if code := run([]string{"init", "example.com", "192.0.2.1", "--out", dir, "--notify", url}, &out, &out); code != 0 {
		t.Fatalf("exit code %d: %s", code, &out)
	}

	file := filepath.Join(dir, "leeward.yaml")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text = fmt.Appendf(text, "    - {name: old, url: %s/gone}\n", server.URL)
	text = fmt.Appendf(text, "    - url: matrix://:token@%s/?disableTLS=yes&rooms=!left,!joined\n", server.Listener.Addr())
	text = fmt.Appendf(text, "  heartbeat: %s/beat\n", server.URL)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}

	out.Reset()
	t.Setenv("LEEWARD_ADMIN_SOCKET", filepath.Join(dir, "sock"))
	var warnings strings.Builder
	code := run([]string{"notify", "test", "--config", file}, &out, &warnings)
	want := "ntfy: sent\nold: FAILED: response 410 Gone\n" +
		"matrix/1: FAILED: response 403 Forbidden\nmatrix/2: sent\nheartbeat: sent\n"
	if code != 1 || out.String() != want || !strings.Contains(warnings.String(), "not a running server") {
		t.Fatalf("exit code %d: %s%s", code, &warnings, &out)
	}
	for _, want := range []string{"POST /topic Test: Leeward can notify you here", "POST /gone ",
		"PUT /_matrix/client/v3/rooms/!left/", "PUT /_matrix/client/v3/rooms/!joined/", "GET /beat "} {
		if request := <-got; !strings.HasPrefix(request, want) {
			t.Errorf("got %q, want %q", request, want)
		}
	}
}
