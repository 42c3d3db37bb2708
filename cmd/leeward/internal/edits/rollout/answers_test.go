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
		tried := triedAnswers{own: own[row.rcode], others: row.others, owner: func(string) string { return "" }}
		tried.compare(&dnsserver.Exchange{Query: query, Response: []byte{0, 0, 128, byte(row.rcode), 0, 0, 0, 0, 0, 0, 0, 0}, View: view})
		if got := tried.answers; got.All != row.all || len(got.Wrong) != row.wrong {
			t.Errorf("%s: %+v", dns.RcodeToString[row.rcode], got)
		}
	}
}

// setWith returns a set with the zone a.test, which has some lines.
func setWith(t *testing.T, lines ...string) *zones.Set {
	text := "$TTL 60\n@ SOA ns.test. h 1 2 3 4 5\n@ NS ns.test.\n" + strings.Join(lines, "\n") + "\n"
	draft, err := zones.ParseDraft(zones.Source{Origin: "\x01a\x04test\x00", Text: text}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return zones.NewSet(draft.Zone)
}

// An edit removes the target of a dynamic CNAME. That counts only if the CNAME is the operator's.
func TestCustomersCannotVeto(t *testing.T) {
	const cname, web = "www CNAME web", "web A 192.0.2.1"
	query, _ := new(dns.Msg).SetQuestion("www.a.test.", dns.TypeA).Pack()
	response := []byte{0, 0, 128, dns.RcodeNameError, 0, 0, 0, 0, 0, 0, 0, 0}

	for owner, wrong := range map[string]int{"": 1, "alice": 0} {
		tried := triedAnswers{files: setWith(t, web), others: setWith(t, web, cname), own: setWith(t, cname)}
		tried.owner = func(string) string { return owner }
		tried.compare(&dnsserver.Exchange{Query: query, Response: response, View: &dnsserver.View{UDPSize: 1232}})
		if got := tried.answers; got.Wrong["NXDOMAIN"] != wrong {
			t.Errorf("owner %q: %+v", owner, got)
		}
	}
}

// The test has the rows of the chart above losesAddresses.
func TestLostAddresses(t *testing.T) {
	parse := func(lines ...string) *zones.Set { return setWith(t, lines...) }

	const alias, cname, web, text = "www ALIAS web", "www CNAME web", "web A 192.0.2.1", "web TXT x\nx.www TXT x"
	for _, row := range []struct {
		name, before, after, dynamic string // the edit makes the dynamic records errors
		owner                        string
		wrong                        int
	}{
		{"target of a dynamic ALIAS", web, "", alias, "", 1},
		{"target of a customer's ALIAS", web, "", alias, "alice", 0},
		{"target in a customer's file", cname + "\n" + web, cname, "", "alice", 1},
		{"target of a CNAME", cname + "\n" + web, cname, "", "", 1},
		{"never had addresses", cname, cname, "", "", 0},
		{"one family stays", cname + "\n" + web, cname + "\nweb AAAA 2001:db8::1", "", "", 0},
		{"own address", "www A 192.0.2.1", "", "", "", 0},
		{"own CNAME", cname + "\n" + web, "www CNAME x.www", "", "", 0},
	} {
		tried := triedAnswers{files: parse(text, row.before), others: parse(text, row.before, row.dynamic)}
		tried.own, tried.owner = parse(text, row.after), func(string) string { return row.owner }
		tried.compared = &Selection{Chosen: tried.own}

		m := new(dns.Msg).SetQuestion("WWW.a.test.", dns.TypeA)
		query, _ := m.Pack()
		m.Ns = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: "a.test.", Rrtype: dns.TypeSOA}, Ns: ".", Mbox: "."}}
		response, _ := m.Pack()
		x := &dnsserver.Exchange{Query: query, Response: response, View: &dnsserver.View{UDPSize: 1232}}
		tried.compare(x)
		if got := tried.answers; got.All != 1 || got.Wrong["NODATA"] != row.wrong {
			t.Errorf("%s: %+v", row.name, got)
		}

		for range minWrong {
			tried.compare(x)
		}
		if fault := tried.answers.fault(); strings.Contains(fault, "www.a.test has lost") != (row.wrong > 0) {
			t.Errorf("%s: the fault is %q", row.name, fault)
		}
	}
}
