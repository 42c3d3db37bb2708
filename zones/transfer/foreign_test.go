package transfer

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

// fetchFrom fetches the zone from a primary with serial 9, which answers requests for transfers with a function.
func fetchFrom(t *testing.T, have *zones.Zone, say func(q *dns.Msg) []byte) fetchResult {
	primary := start(t, func(q *dns.Msg, _ []byte, _ bool) [][]byte {
		if q.Question[0].Qtype == dns.TypeSOA {
			return [][]byte{reply(t, q, "SOA 9")}
		}
		return [][]byte{say(q)}
	})
	f := fetch{origin: name(t, "example.com"), current: have, primaries: []Primary{{Addr: primary.addr}},
		limits: Limits{}.withDefaults(), log: slog.New(slog.DiscardHandler)}
	return f.run(t.Context())
}

func TestOddAliasKeepsTheZone(t *testing.T) {
	const alias, other = ` TYPE65401 \# 3 016100;`, ` TYPE65401 \# 3 016200;`
	for _, row := range []struct {
		records string
		want    zones.Kind // for the A records of x
		warning string
	}{
		{"x" + alias, zones.Alias, ""},
		{"x" + alias + "x AAAA ::1;", zones.Alias, "x.example.com: ALIAS beside"},
		{"x A 192.0.2.1; x" + alias, zones.Answer, "x.example.com: ALIAS beside"},
		{"x CNAME ns; x" + alias, zones.CNAME, "x.example.com: ALIAS beside"},
		{"x" + alias + "x" + other, zones.Alias, "x.example.com: several ALIAS"},
		{`x TYPE65401 \# 2 7f7f;`, zones.NXDomain, ""},
	} {
		seven := fetchFrom(t, nil, func(q *dns.Msg) []byte { return reply(t, q, "SOA 7; @ NS ns; SOA 7") }).zone
		for have, records := range map[*zones.Zone]string{
			nil:   "SOA 9; @ NS ns;" + row.records + "SOA 9",
			seven: "SOA 9; SOA 7; SOA 9;" + row.records + "SOA 9",
		} {
			got := fetchFrom(t, have, func(q *dns.Msg) []byte { return reply(t, q, records) })
			if got.zone == nil {
				t.Errorf("%s: %v", records, got.err)
				continue
			}

			kind := got.zone.Lookup([]byte(name(t, "x.example.com")), dns.TypeA).Kind
			warnings := strings.Join((&secondary{latest: got.zone}).status().Warnings, "\n")
			if kind != row.want || !strings.HasPrefix(warnings, row.warning) || row.warning == "" && warnings != "" {
				t.Errorf("%s: got %v and %q", records, kind, warnings)
			}
		}
	}
}

func TestTransferWithEDNS(t *testing.T) {
	got := fetchFrom(t, nil, func(q *dns.Msg) []byte {
		return reply(t, q, "", rcode(dns.RcodeRefused), func(m *dns.Msg) {
			if q.IsEdns0() != nil {
				m.SetEdns0(1232, false).IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_EDE{InfoCode: 18, ExtraText: "not\nyou"}}
			}
		})
	})
	if want := `it answers REFUSED (Prohibited: "not\nyou")`; !strings.Contains(fmt.Sprint(got.err), want) {
		t.Errorf("got %v, want %s", got.err, want)
	}

	got = fetchFrom(t, nil, func(q *dns.Msg) []byte {
		if q.IsEdns0() != nil {
			return reply(t, q, "", rcode(dns.RcodeFormatError))
		}
		return reply(t, q, zoneWithSerial9)
	})
	if got.zone == nil {
		t.Errorf("a primary without EDNS: %v", got.err)
	}
}
