package rollout

import (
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
		tried := triedAnswers{own: own[row.rcode], others: row.others}
		tried.compare(&dnsserver.Exchange{Query: query, Response: []byte{0, 0, 128, byte(row.rcode), 0, 0, 0, 0, 0, 0, 0, 0}, View: view})
		if got := tried.answers; got.All != row.all || len(got.Wrong) != row.wrong {
			t.Errorf("%s: %+v", dns.RcodeToString[row.rcode], got)
		}
	}
}
