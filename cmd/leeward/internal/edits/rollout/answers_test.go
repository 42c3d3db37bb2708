package rollout

import (
	"strings"
	"testing"

	"github.com/miekg/dns"

	"leeward/dnsserver"
	"leeward/zones"
)

// Only errors that zones cause count against an edit. Otherwise anybody could withdraw edits with malformed queries.
func TestCompare(t *testing.T) {
	view := &dnsserver.View{Zones: zones.NewSet(editedZone(t, "example.com", 0)), UDPSize: 1232}
	query, err := new(dns.Msg).SetQuestion("www.example.com.", dns.TypeTXT).Pack()
	if err != nil {
		t.Fatal(err)
	}
	own := map[int]*zones.Set{dns.RcodeRefused: zones.NewSet(), dns.RcodeNameError: view.Zones}
	for _, row := range []struct {
		rcode      int
		others     *zones.Set
		all, wrong int
	}{
		{dns.RcodeSuccess, view.Zones, 1, 0},
		{dns.RcodeNameError, view.Zones, 0, 0}, // the canary has the name by now
		{dns.RcodeServerFailure, view.Zones, 1, 1},
		{dns.RcodeRefused, view.Zones, 1, 1},
		{dns.RcodeFormatError, view.Zones, 0, 0},
		{dns.RcodeNotAuth, view.Zones, 0, 0},
		{dns.RcodeServerFailure, nil, 0, 0}, // the other nodes panic, too
	} {
		tried := triedAnswers{own: own[row.rcode], others: row.others, ownerOf: noCustomer}
		tried.compare(&dnsserver.Exchange{Query: query, Response: []byte{0, 0, 128, byte(row.rcode), 0, 0, 0, 0, 0, 0, 0, 0}, View: view})
		if got := tried.answers; got.All != row.all || len(got.Wrong) != row.wrong {
			t.Errorf("%s: %+v", dns.RcodeToString[row.rcode], got)
		}
	}
}

// The test has the rows of the chart above losesAddresses.
func TestLostAddresses(t *testing.T) {
	parse := func(lines ...string) *zones.Set {
		text := "$TTL 60\n@ SOA ns.test. h 1 2 3 4 5\n@ NS ns.test.\n" + strings.Join(lines, "\n") + "\n"
		draft, err := zones.ParseDraft(zones.Source{Origin: "\x01a\x04test\x00", Text: text}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return zones.NewSet(draft.Zone)
	}

	const alias, cname, web, text = "www ALIAS web", "www CNAME web", "web A 192.0.2.1", "web TXT x\nx.www TXT x"
	for _, row := range []struct {
		name, before, after, dynamic string // the edit makes the dynamic records errors
		wrong                        int
	}{
		{"target of a dynamic ALIAS", web, "", alias, 1},
		{"target of a CNAME", cname + "\n" + web, cname, "", 1},
		{"never had addresses", cname, cname, "", 0},
		{"one family stays", cname + "\n" + web, cname + "\nweb AAAA 2001:db8::1", "", 0},
		{"own address", "www A 192.0.2.1", "", "", 0},
		{"own CNAME", cname + "\n" + web, "www CNAME x.www", "", 0},
	} {
		tried := triedAnswers{files: parse(text, row.before), others: parse(text, row.before, row.dynamic)}
		tried.own, tried.ownerOf = parse(text, row.after), noCustomer
		tried.compared = &Selection{Chosen: tried.own}

		m := new(dns.Msg).SetQuestion("WWW.a.test.", dns.TypeA)
		query, _ := m.Pack()
		m.Ns = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: "a.test.", Rrtype: dns.TypeSOA}, Ns: ".", Mbox: "."}}
		response, _ := m.Pack()
		tried.compare(&dnsserver.Exchange{Query: query, Response: response, View: &dnsserver.View{UDPSize: 1232}})
		if got := tried.answers; got.All != 1 || got.Wrong["NODATA"] != row.wrong ||
			row.wrong > 0 && got.examples["NODATA"] != "www.a.test" {
			t.Errorf("%s: %+v", row.name, got)
		}
	}
}

func noCustomer(string) string { return "" }

// The operator removes a name at which ALIAS records in other zones point.
func TestAliasesOfCustomers(t *testing.T) {
	parse := func(letter rune, record string) *zones.Zone {
		text := "$TTL 60\n@ SOA ns.test. h 1 2 3 4 5\n@ NS ns.test.\n" + record + "\n"
		draft, err := zones.ParseDraft(zones.Source{Origin: zones.Name("\x01" + string(letter) + "\x00"), Text: text}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return draft.Zone
	}
	with := func(record string) *zones.Set {
		list := []*zones.Zone{parse('o', record)}
		for _, letter := range "abcde" {
			list = append(list, parse(letter, "@ ALIAS web.o."))
		}
		return zones.NewSet(list...)
	}
	owners := map[string]string{"a.": "alice", "b.": "alice", "c.": "carol", "d.": "dave"}

	for _, row := range []struct {
		name, asked string
		edited      zones.Name
		wrong       int
	}{
		{"one customer", "abab", "\x01o\x00", 0},
		{"two customers", "abcc", "\x01o\x00", 0},
		{"three customers", "acda", "\x01o\x00", 2},
		{"the operator's own zone", "ee", "\x01o\x00", 2},
		{"the customer's zone was edited", "aa", "\x01a\x00", 2},
	} {
		tried := triedAnswers{own: with(""), others: with("web A 192.0.2.1"), edited: []zones.Name{row.edited}}
		tried.ownerOf = func(name string) string { return owners[name] }
		for _, letter := range row.asked {
			m := new(dns.Msg).SetQuestion(string(letter)+".", dns.TypeA)
			query, _ := m.Pack()
			response, _ := new(dns.Msg).SetRcode(m, dns.RcodeServerFailure).Pack()
			tried.compare(&dnsserver.Exchange{Query: query, Response: response, View: &dnsserver.View{UDPSize: 1232}})
		}
		if got := tried.answers.Wrong["SERVFAIL"]; got != row.wrong {
			t.Errorf("%s: %d answers count against the edit", row.name, got)
		}
	}
}
