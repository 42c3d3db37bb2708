package pdnsapi_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

// This file has the requests on which certain tools depend.

const fileZone = "$TTL 300\n@ SOA ns1.example.net. h 1 3600 600 604800 60\n@ NS ns1.example.net.\nwww A 192.0.2.1\n"

// answer returns the records of a name and type that a transfer has, in one line.
func (s server) answer(zone, name, typ string) string {
	var found []string
	for _, rr := range s.transfer(zone) {
		if words := strings.SplitN(rr.String(), "\t", 5); words[0] == name && words[3] == typ {
			found = append(found, words[4])
		}
	}
	return strings.Join(found, " ")
}

func (s server) expectAnswer(zone, name, typ, want string) {
	s.t.Helper()
	if got := s.answer(zone, name, typ); got != want {
		s.t.Errorf("%s %s: got %q, want %q", name, typ, got, want)
	}
}

// DNSControl cannot read an empty soa_edit_api, and PowerDNS-Admin needs the field.
func TestSettingsOfFile(t *testing.T) {
	t.Parallel()
	s := startNode(t, map[string]string{"file.test.zone": fileZone}, "")
	read := s.expect(get("/zones/file.test."), 200, `"soa_edit_api":"DEFAULT"`)
	s.expect(request{"PUT", "/zones/file.test.", read}, 204)
	s.expect(request{"PUT", "/zones/file.test.", `{"soa_edit_api": ""}`}, 204)
	s.expect(request{"PUT", "/zones/file.test.", `{"soa_edit_api": "EPOCH"}`}, 422)
}

// PowerDNS-Operator compares the text of the error, and repeats the name servers in each PUT.
func TestOperator(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.expect(get("/zones/a.test."), 404, `{"error":"Not Found"}`)
	s.expect(request{"DELETE", "/zones/a.test.", ""}, 404, `{"error":"Not Found"}`)
	s.expect(get("/v1/zones/a.test/rrsets"), 404, "there is no zone")

	put := func(body string) request { return request{"PUT", "/zones/a.test.", body} }
	s.expect(create("a.test.", `"nameservers": ["ns1.example.net.", "ns2.example.net."]`), 201)
	s.expect(put(`{"kind": "Master", "nameservers": ["NS2.example.net.", "ns1.example.net."]}`), 204)
	s.expect(put(`{"nameservers": ["ns1.example.net", "ns2.example.net"]}`), 204)
	s.expect(put(`{"nameservers": ["ns1.example.net."]}`), 422, "PATCH")

	// Other clients send back all that they have read, with a serial that has risen since.
	s.expect(patch("a.test.", replace("www.a.test.", "A", "192.0.2.1")), 204)
	read := s.expect(get("/zones/a.test."), 200, `"kind":"Master"`)
	s.expect(put(strings.Replace(read, `"account":""`, `"account":"alice"`, 1)), 204)
	s.expect(put(read), 204)
	s.expect(put(strings.Replace(read, "192.0.2.1", "192.0.2.2", 1)), 422, "PATCH")
	s.expect(put(strings.Replace(read, `"ttl":300`, `"ttl":301`, 1)), 422, "PATCH")
}

func TestKeyWithAlgorithm(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	for fields, status := range map[string]int{
		`"algorithm": "ECDSAP256SHA256", "bits": 256`: 201,
		`"algorithm": "ecdsa256"`:                     201,
		`"algorithm": "13"`:                           201,
		`"bits": 256`:                                 201,
		`"algorithm": "ed25519"`:                      422,
		`"algorithm": "ecdsa256", "bits": 384`:        422,
	} {
		s.expect(create("a.test.", ""), 201)
		add := request{"POST", "/zones/a.test./cryptokeys", `{"keytype": "ksk", "active": true, ` + fields + "}"}
		s.expect(add, status, "ECDSAP256SHA256")
		if signed := s.answer("a.test.", "a.test.", "DNSKEY") != ""; signed != (status == 201) {
			t.Errorf("%s: signed is %t", fields, signed)
		}
		s.expect(request{"DELETE", "/zones/a.test.", ""}, 204)
	}
}

// Ansible builds its client from /api/docs, and lists the metadata of each zone.
func TestDescription(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	s.key = customerKey
	s.expect(create("mine.test.", ""), 201)
	s.expect(get("/zones/mine.test./metadata"), 200, "[]")
	s.expect(get("/zones/no.mine.test./metadata"), 404)

	var docs struct{ Paths map[string]object }
	text := s.expect(get("/api/docs"), 200, `"swagger":"2.0"`, `"operationId":"listZones"`, `"zonemetadata"`)
	if err := json.Unmarshal([]byte(text), &docs); err != nil {
		t.Fatal(err)
	}

	// Each request that it describes is known, even if it is not supported.
	for path, methods := range docs.Paths {
		path = strings.NewReplacer("{server_id}", "localhost", "{zone_id}", "a..b").Replace(path)
		path = "/api/v1" + regexp.MustCompile(`{\w+}`).ReplaceAllString(path, "1")
		for method := range methods {
			if status, body := s.send(request{strings.ToUpper(method), path, "{}"}); status != 200 && status != 422 {
				t.Errorf("%s %s: %d %s", method, path, status, body)
			}
		}
	}
}

// Terraform and panels create a zone without name servers, add them later, and remove them before the zone.
func TestZoneWithoutNameServers(t *testing.T) {
	t.Parallel()
	s := startNode(t, nil, "")
	const zone = "a.test."
	hasNone := func() {
		t.Helper()
		for _, path := range []string{"/zones/a.test.", "/zones/a.test.?rrset_name=a.test.", "/search-data?q=*",
			"/v1/zones/a.test/rrsets"} {
			s.expect(get(path), 200, `"SOA"`, `!"NS"`)
		}
		s.expect(get("/zones/a.test./export"), 200, "SOA", `!\tNS`)
		s.expectAnswer(zone, zone, "NS", "no-name-server.invalid.")
	}

	s.expect(create(zone, `"nameservers": []`), 201, `!"NS"`)
	hasNone()
	s.expect(patch(zone, remove(zone, "NS"), replace("www.a.test.", "A", "192.0.2.1")), 204)
	for _, removal := range []object{remove(zone, "NS"), replace(zone, "NS")} {
		s.expect(patch(zone, remove(zone, "NS"), replace(zone, "NS", "ns1.example.net.")), 204)
		s.expectAnswer(zone, zone, "NS", "ns1.example.net.")
		s.expect(get("/zones/a.test."), 200, "ns1.example.net. hostmaster.a.test. ", "!invalid")
		s.expect(check("a.test", removal), 200, `"error":""`, "no name server")
		s.expect(patch(zone, removal), 204)
		hasNone()
	}
}

// DNSControl deletes each RRset that its configuration lacks, even the SOA, and then adds in a second request.
func TestDNSControl(t *testing.T) {
	t.Parallel()
	s := startNode(t, map[string]string{"file.test.zone": fileZone}, "")
	const zone, www = "a.test.", "www.a.test."
	read := get("/zones/a.test.")
	s.expect(read, 404)
	s.expect(create(zone, `"nameservers": []`), 201, `"type":"SOA"`)

	s.expect(patch(zone, remove(zone, "SOA")), 204)
	s.expect(patch(zone, replace(zone, "NS", "ns1.example.net."), replace(www, "A", "192.0.2.1")), 204)
	s.expect(read, 200, "192.0.2.1", `!"type":"SOA"`) // so the second plan is empty
	s.expect(get("/zones/a.test./export"), 200, `SOA\tns1.example.net.`)

	s.expect(patch(zone, replace(zone, "SOA", "ns1.example.net. me.a.test. 0 7200 900 1209600 60")), 204)
	s.expect(read, 200, "me.a.test.")
	s.expect(patch(zone, remove(zone, "SOA"), remove(zone, "NS"), remove(www, "A")), 204)
	s.expect(read, 200, `"rrsets":[]`)

	s.expect(patch("file.test.", remove("file.test.", "SOA")), 204)
	s.expect(get("/zones/file.test."), 200, `"type":"SOA"`)
}
