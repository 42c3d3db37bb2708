package admin_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only those who had a zone when it was deleted can bring it back, also if the domain changes hands within a second.
func TestNextOwner(t *testing.T) {
	h := startHoster(t, "{}")
	const restore, remove = "POST /v1/zones/shop.test/restore", "DELETE " + zonesPath + "/shop.test."
	h.grant("shop", `"zones": ["shop.test"]`)
	h.expect("shop", create("shop.test"), 201)
	for _, deleter := range []string{"shop", "panel"} {
		h.expect(deleter, remove, 204)
		h.expect("shop", "GET /v1/deleted", 200, "shop.test")
		h.expect("shop", restore, 200)
	}

	h.expect("shop", remove, 204)
	h.expect("panel", "DELETE /v1/tokens/shop", 200)
	h.grant("shop", `"zones": ["shop.test"]`)
	for _, next := range []string{"shop", "configured"} {
		h.expect(next, "GET /v1/deleted", 200, "!shop.test")
		h.expect(next, restore, 404)
	}
	h.expect("panel", restore, 200)

	for _, next := range []string{"shop", "configured"} {
		h.expect(next, remove, 204)
		h.expect(next, restore, 200)
	}
}

// At the limit, a customer can still switch records off and on. The next owner of the domain starts from nothing.
func TestRecordsAtTheLimit(t *testing.T) {
	h := startHoster(t, "{records: 4}")
	for _, owner := range []string{"former", "next"} {
		h.grant(owner, `"zones": ["shop.test"]`)
		h.expect(owner, create("shop.test"), 201)
		both := patch("shop.test", "www A 192.0.2.1|192.0.2.2")
		h.expect(owner, both, 204)
		h.expect(owner, patch("shop.test", "more A 192.0.2.3"), 422)

		for _, end := range []string{`.1"`, `.2"`} {
			h.expect(owner, strings.Replace(both, end, end+`, "disabled": true`, 1), 204)
		}
		h.expect(owner, both, 204)
		h.expect(owner, "DELETE "+zonesPath+"/shop.test.", 204)
	}
}

func TestCustomersSeeNoPaths(t *testing.T) {
	h := startHoster(t, "{}")
	for request, status := range map[string]int{
		"GET /v1/zones/secret.test/rrsets":      200,
		"DELETE " + zonesPath + "/secret.test.": 422,
		patch("secret.test", "www A 192.0.2.2"): 422,
	} {
		h.expect("admin", request, status, h.dir)
		h.expect("panel", request, status, "!"+h.dir)
	}

	// The node cannot start its log.
	if err := os.MkdirAll(filepath.Join(h.dir, "state", "dynamic", "demanded"), 0o700); err != nil {
		t.Fatal(err)
	}
	h.expect("panel", create("new.test"), 503, "!"+h.dir)
}

// A token that is revoked while its request arrives changes nothing.
func TestRevokedDuringRequest(t *testing.T) {
	h := startHoster(t, "{}")
	h.grant("alice", `"zones": ["alice.test"]`)
	conn, err := net.Dial("tcp", strings.TrimPrefix(h.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	const body = `{"name": "alice.test."}`
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nX-API-Key: %s\r\n", zonesPath, h.tokens["alice"])
	fmt.Fprintf(conn, "Expect: 100-continue\r\nContent-Length: %d\r\n\r\n", len(body))
	replies := bufio.NewReader(conn)
	if r, err := http.ReadResponse(replies, nil); err != nil || r.StatusCode != http.StatusContinue {
		t.Fatal(r, err)
	}

	h.expect("panel", "DELETE /v1/tokens/alice", 200)
	fmt.Fprint(conn, body)
	if r, err := http.ReadResponse(replies, nil); err != nil || r.StatusCode != http.StatusForbidden {
		t.Error(r, err)
	}
}
