package pdnsapi_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

func undo(zone, id string, force bool) request {
	return request{"POST", "/v1/zones/" + zone + "/history/" + id + "/undo", encode(object{"force": force})}
}

const done, notDone = `"done":true`, `"done":false`

func TestUndo(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.expect(create("a.test.", ""), 201)
	history := get("/v1/zones/a.test/history")
	s.expect(history, 200, `"changes":[]`)

	s.expect(patch("a.test.", replace("x.a.test.", "A", "192.0.2.1", "192.0.2.2")), 204)
	s.expect(patch("a.test.", replace("x.a.test.", "A", "192.0.2.1", "192.0.2.3")), 204)
	s.expect(patch("a.test.", remove("x.a.test.", "A"), replace("x.a.test.", "CNAME", "example.net.")), 204)
	s.expect(get(history.path+"?offset=1&limit=1"), 200, `"total":3`, `"by":"token operator"`, `"id":"2"`, "!192.0.2.1",
		`"removed":["x.a.test. 300 A 192.0.2.2"]`, `"added":["x.a.test. 300 A 192.0.2.3"]`, `"via":"api"`)

	s.expect(undo("a.test", "2", true), 200, notDone, "in the way: x.a.test A has changed since, in change 3 (token")
	s.expect(undo("a.test", "3", false), 200, done)
	s.expect(undo("a.test", "2", false), 200, done)
	s.expect(get("/zones/a.test."), 200, "192.0.2.1", "192.0.2.2", "!192.0.2.3", "!CNAME")
	s.expect(undo("a.test", "99", false), 404)

	// The usual checks apply: the name has got a CNAME in the meantime.
	s.expect(patch("a.test.", replace("y.a.test.", "TXT", `"a \"b\" \200"`)), 204)
	s.expect(patch("a.test.", remove("y.a.test.", "TXT")), 204)
	s.expect(patch("a.test.", replace("y.a.test.", "CNAME", "example.net.")), 204)
	s.expect(undo("a.test", "7", true), 200, notDone, "CNAME")
	s.expect(undo("a.test", "8", true), 200, done)
	s.expect(undo("a.test", "7", true), 200, done)
	s.expect(undo("a.test", "6", true), 200, done)

	const soa = "ns1.example.net. other.a.test. 1 7200 900 1209600 300"
	s.expect(patch("a.test.", replace("a.test.", "NS", "ns9.example.net."), replace("a.test.", "SOA", soa)), 204)
	s.expect(patch("a.test.", replace("z.a.test.", "A", "192.0.2.1")), 204)
	s.expect(undo("a.test", "12", true), 200, done)
	s.expect(get("/zones/a.test."), 200, "hostmaster.a.test.", "!ns9", "z.a.test.")
}

func TestUndoOfDetails(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.expect(create("a.test.", ""), 201)
	history := get("/v1/zones/a.test/history?limit=1")

	set := replace("x.a.test.", "A", "192.0.2.1")
	s.expect(patch("a.test.", set), 204)
	set["ttl"] = 77
	s.expect(patch("a.test.", set), 204)
	s.expect(undo("a.test", "2", false), 200, done, `"removed":["x.a.test. 77 A`)

	s.expect(patch("a.test.", replace("a.test.", "SOA", "a.example. b.example. 1 7200 900 1209600 300")), 204)
	s.expect(patch("a.test.", replace("a.test.", "SOA", "a.example. c.example. 1 7200 900 1209600 300")), 204)
	s.expect(undo("a.test", "4", true), 200, notDone, "SOA has changed since, in change 5")

	many := func(prefix string, count int) (sets []object) {
		for i := range count {
			sets = append(sets, replace(fmt.Sprint(prefix, i, ".a.test."), "A", "192.0.2.1"))
		}
		return sets
	}
	s.expect(patch("a.test.", many("some", 105)...), 204)
	s.expect(history, 200, `"more":5`)
	s.expect(patch("a.test.", many(strings.Repeat("x", 50), 500)...), 204)
	s.expect(undo("a.test", "7", true), 200, notDone, "too large")
}

// The file may have had the records of a former owner.
func TestCustomersSeeNoChangesOfFiles(t *testing.T) {
	t.Parallel()
	const head = "$TTL 300\n@ SOA ns1.example.net. h %d 3600 600 604800 60\n@ NS ns1.example.net.\n"
	s := startNode(t, map[string]string{"mine.test.zone": fmt.Sprintf(head, 1) + "former TXT a\n"}, "")

	var zone struct{ File string }
	if err := json.Unmarshal([]byte(s.expect(get("/v1/zones/mine.test/rrsets"), 200)), &zone); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(zone.File, fmt.Appendf(nil, head, 2), 0o600); err != nil {
		t.Fatal(err)
	}
	s.expect(request{"POST", "/v1/reload", "{}"}, 200)

	history := get("/v1/zones/mine.test/history")
	s.expect(history, 200, "former")
	s.key = customerKey
	s.expect(history, 200, `"total":0`)
}

func TestUndoBringsBackNotes(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.expect(create("a.test.", ""), 201)
	set := replace("x.a.test.", "A")
	set["records"] = []object{{"content": "192.0.2.1"}, {"content": "192.0.2.2", "disabled": true}}
	set["comments"] = []object{{"content": "first"}}
	s.expect(patch("a.test.", set), 204)
	s.expect(patch("a.test.", remove("x.a.test.", "A")), 204)
	s.expect(undo("a.test", "2", false), 200, done)
	s.expect(get("/zones/a.test."), 200, "first", `"192.0.2.2","disabled":true`)

	// A newer comment stays.
	s.expect(patch("a.test.", remove("x.a.test.", "A")), 204)
	delete(set, "records")
	set["comments"] = []object{{"content": "second"}}
	s.expect(patch("a.test.", set), 204)
	s.expect(undo("a.test", "4", false), 200, done)
	s.expect(get("/zones/a.test."), 200, "192.0.2.1", "second", "!first")
}

func TestWarningsAboutMailAndSite(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.expect(create("a.test.", ""), 201)
	s.expect(patch("a.test.", replace("a.test.", "MX", "1 a.example.", "2 b.example."),
		replace("a.test.", "A", "192.0.2.1"), replace("www.a.test.", "CNAME", "example.net.")), 204)

	const mail, apex, www = "would have no mail server", `"a.test would have no address`, "www.a.test would have no"
	for _, c := range []struct {
		sets []object
		want string
	}{
		{[]object{remove("a.test.", "MX")}, mail},
		{[]object{replace("a.test.", "MX", "0 .")}, mail},
		{[]object{replace("a.test.", "MX", "1 a.example.")}, "!would have no"},
		{[]object{remove("a.test.", "A")}, apex},
		{[]object{remove("a.test.", "A"), replace("a.test.", "AAAA", "2001:db8::1")}, "!would have no"},
		{[]object{remove("a.test.", "A"), replace("a.test.", "ALIAS", "www.a.test.")}, "!would have no"},
		{[]object{remove("www.a.test.", "CNAME")}, www},
		{[]object{remove("www.a.test.", "CNAME"), replace("*.a.test.", "A", "192.0.2.1")}, "!would have no"},
	} {
		s.expect(request{"POST", "/v1/zones/a.test/check", encode(object{"rrsets": c.sets})}, 200, c.want, `"error":""`)
	}

	s.expect(undo("a.test", "1", false), 200, notDone, mail, apex, www)
	s.expect(undo("a.test", "1", true), 200, done, mail)
}

func TestHistoryOfCustomers(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.expect(create("mine.test.", ""), 201)
	history := get("/v1/zones/mine.test/history")
	customer := s
	customer.key = customerKey

	customer.expect(patch("mine.test.", replace("first.mine.test.", "A", "192.0.2.1")), 204)
	s.expect(patch("mine.test.", replace("help.mine.test.", "A", "192.0.2.1")), 204)
	customer.expect(history, 200, `"total":2`, `"by":"token customer"`, `"by":"the operator"`, "!token operator")

	var token struct{ Token string }
	_, body := s.send(request{"POST", "/v1/tokens", `{"name": "next", "zones": ["mine.test"]}`})
	if err := json.NewDecoder(strings.NewReader(body)).Decode(&token); err != nil {
		t.Fatal(err)
	}
	next := s
	next.key = token.Token
	next.expect(patch("mine.test.", replace("second.mine.test.", "A", "192.0.2.1")), 204)
	next.expect(history, 200, `"total":1`, "!first", "!help")
	next.expect(undo("mine.test", "1", true), 404)
	next.expect(undo("mine.test", "3", true), 200, done)
}
