package pdnsapi_test

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
)

// dice makes random requests, of which about a third are invalid or about a missing zone.
type dice struct{ *rand.Rand }

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

// rarely returns the usual value, and now and then one of the others.
func rarely[T any](d dice, usual T, others ...T) T {
	if d.IntN(25) > 0 {
		return usual
	}
	return pick(d, others...)
}

var (
	randomZones = []string{"a.test.", "b_c.test.", "xn--mnchen-3ya.test.", "0/25.2.0.192.in-addr.arpa."}

	// contents has valid data by type, as PowerDNS writes it.
	contents = [][]string{
		{"A", "192.0.2.1", "192.0.2.2", "198.51.100.7"},
		{"AAAA", "2001:db8::1", "2001:db8:0:1::53"},
		{"CNAME", "target.example.net.", "Other.example.net."},
		{"TXT", `"v=spf1 -all"`, `"a" "b"`, `"semi; colon"`, `"<b>\"q\"</b>"`, `"grüße"`, `"back\\slash"`,
			`"a\;b"`, `"\195\188"`},
		{"MX", "10 mail.example.net.", "20 mx.example.org."},
		{"NS", "ns1.example.net.", "ns2.example.net."},
		{"SRV", "0 5 5060 sip.example.net.", "1 0 443 www.example.net."},
		{"PTR", "host.example.net."},
		{"CAA", `0 issue "letsencrypt.org"`, `128 iodef "mailto:a@example.net"`},
		{"SSHFP", "4 2 " + strings.Repeat("ab", 32)},
		{"TLSA", "3 1 1 " + strings.Repeat("0f", 32)},
		{"NAPTR", `100 10 "u" "E2U+sip" "!^.*$!sip:a@example.net!" .`},
		{"HTTPS", "1 . alpn=h2,h3 port=8443", "2 svc.example.net. ipv4hint=192.0.2.1,192.0.2.2 ipv6hint=2001:db8::1"},
		{"LOC", "51 56 0.123 N 5 54 0.000 E 4.00m 1.00m 10000.00m 10.00m"},
		{"HINFO", `"PC" "Linux"`},
		{"URI", `10 1 "https://example.net/"`},
		{"DS", "12345 13 2 " + strings.Repeat("c0", 32)},
		{"TYPE999", `\# 2 0a0b`},
	}
)

func (d dice) name(zone string) string {
	return pick(d, "", "www.", "WWW.", "mail.", "*.", "a.b.", "b.", "_sip._tcp.", "sub.", "x.sub.") + zone
}

func (d dice) rrset(zone string) object {
	data := contents[d.IntN(pick(d, 4, len(contents)))]
	name := d.name(zone)
	name = rarely(d, name, strings.TrimSuffix(name, "."), "a..b."+zone, "", strings.Repeat("x", 64)+"."+zone)
	typ := rarely(d, data[0], strings.ToLower(data[0]), "BOGUS", "")
	if d.IntN(4) == 0 {
		return remove(name, typ)
	}

	var list []string
	for _, i := range d.Perm(len(data) - 1)[:1+d.IntN(pick(d, 1, len(data)-1))] {
		list = append(list, rarely(d, data[1+i], data[1], "nonsense", `"open`))
	}
	s := replace(rarely(d, name, "www.elsewhere.test.", "a b."+zone, "a.*."+zone, "ü."+zone), typ, list...)
	if len(list) > 1 && d.IntN(2) == 0 { // for all of them, see the row "empty REPLACE"
		s = disable(s, d.IntN(len(list)))
	}
	if d.IntN(5) == 0 {
		s = comment(s, []string{"rack 4", "<b>"}[:d.IntN(3)]...)
	}
	s["ttl"] = rarely(d, pick[any](d, 0, 60, 3600, 86400), "120", nil)
	s["changetype"] = rarely[any](d, "REPLACE", "replace", "ADD", nil)
	s["records"] = rarely[any](d, s["records"], nil)
	s = rarely(d, s, replace("only-a."+zone, "A"), replace("only-a."+zone, "A", "192.0.2.1"))
	return with(s, rarely(d, "comments", "unknown"), []any{})
}

func (d dice) rrsets(zone string) (sets []object) {
	for range pick(d, 1, 1, 1, 2, 4) {
		sets = append(sets, d.rrset(zone))
	}
	return sets
}

func (d dice) settings(body object) object {
	for _, field := range []struct {
		key   string
		value any
	}{
		{"kind", pick(d, "Native", "Master", "master", "primary")},
		{"account", pick(d, "", "alice", "<b>")},
		{"soa_edit_api", pick(d, "DEFAULT", "INCREASE", "EPOCH", "")},
		{"api_rectify", pick(d, true, false)},
		{"dnssec", pick(d, true, false)},
		{"masters", []any{}},
		{"unknown", 1},
	} {
		if d.IntN(3) == 0 {
			body[field.key] = field.value
		}
	}
	return body
}

func (d dice) create(zone string) request {
	name := rarely(d, zone, strings.ToUpper(zone), "a.test", "a b.test.", "")
	body := d.settings(object{"name": name, "kind": "Native"})
	body["nameservers"] = []string{rarely(d, "ns1.example.net.", "ns1"), "ns2.example.net."}
	body["dnssec"] = d.IntN(3) == 0
	switch d.IntN(3) {
	case 0:
		var sets []object
		for _, label := range []string{"one.", "two."} { // PowerDNS does not check whether these conflict
			data := pick(d, contents...)
			sets = append(sets, replace(rarely(d, label+zone, "elsewhere."), data[0], rarely(d, data[1], "nonsense")))
		}
		body["rrsets"] = sets
	case 1:
		data := pick(d, contents...)
		body["zone"] = fmt.Sprintf("$TTL 1h\n@ IN SOA ns1.example.net. me 7 7200 900 1209600 300\nwww 60 A 192.0.2.1\n"+
			"  AAAA ::1 ; comment\nalias CNAME www\nother %s %s\n%s", data[0], data[1],
			rarely(d, "", "x BOGUS 1\n", "x A y\n", "elsewhere. A 192.0.2.1\n", "$INCLUDE x\n"))
	}
	return request{"POST", "/zones", encode(body)}
}

// request returns a request, and the zone that it may change.
func (d dice) request() (request, string) {
	zone := pick(d, randomZones...)
	id := strings.NewReplacer("/", "=2F", "_", pick(d, "_", "=5F")).Replace(zone)
	id = pick(d, id, id, strings.TrimSuffix(id, "."), strings.ToUpper(id))
	path := "/zones/" + id

	switch n := d.IntN(100); {
	case n < 50:
		r := patch(id, d.rrsets(zone)...)
		r.body = rarely(d, r.body, "", "{", "{}", `{"rrsets": []}`, `{"rrsets": 1}`)
		return r, zone
	case n < 52:
		soa := fmt.Sprintf("ns1.example.net. me.example.net. 1 %d 900 1209600 60", pick(d, 3600, 7200))
		return patch(id, replace(rarely(d, zone, "www."+zone), "SOA", soa)), zone
	case n < 62:
		return d.create(zone), zone
	case n < 64:
		return request{"DELETE", path, ""}, zone
	case n < 70:
		return request{"PUT", path, encode(d.settings(object{}))}, zone
	case n < 74:
		return request{pick(d, "PUT", "PUT", "GET"), path + pick(d, "/notify", "/rectify", "/", "/nothing"), ""}, ""
	case n < 80:
		q := pick(d, "*", "www*", "*.TEST", "192.0.2.?", "*example.net", "a.test", "*spf1*", "nothing", "")
		q = url.QueryEscape(q)
		return get("/search-data?max=9999&q=" + q + pick(d, "", "&object_type=record", "&object_type=zone")), ""
	case n < 85:
		return get(pick(d, "/zones", "/zones?dnssec=false", "/zones?zone="+zone, "/zones?zone=a.test", "", "/api",
			"/api/v1", "/api/v1/servers", "/api/v1/servers/other", "/zones/")), ""
	}
	name := "?rrset_name=" + d.name(zone)
	path += pick(d, "", "?rrsets=false", "?rrsets=x", name, name+"&rrset_type=A", "/export", "/cryptokeys")
	return get(path), ""
}
