package manage

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"leeward/zones/delegation"
	"leeward/zones/delegation/survey"
)

// internet has a resolver at 192.0.2.53, and the name servers a and b of example.com at 192.0.2.1 and 192.0.2.2.
// Only the registry at 192.0.2.54 names b. Leeward is at 192.0.2.10. records returns what a server has, or
// "silent", "refused" or "lame".
func internet(t *testing.T, records func(server int) string) *survey.Survey {
	const known = "example.com. NS a.example.net.|com. NS registry.example.net.|a.example.net. A 192.0.2.1|" +
		"b.example.net. A 192.0.2.2|b.example.net. AAAA 2001:db8::ff|node.example.net. A 192.0.2.10|" +
		"registry.example.net. A 192.0.2.54"
	registry := netip.MustParseAddrPort("192.0.2.54:53")
	resolver := netip.MustParseAddrPort("192.0.2.53:53")

	exchange := func(_ context.Context, to netip.AddrPort, query *dns.Msg) delegation.Reply {
		m, q, text := new(dns.Msg).SetReply(query), query.Question[0], known
		if to.Addr().Is6() {
			return delegation.Reply{Err: "no route"}
		}
		if to == registry {
			text = "@ NS a.example.net.|@ NS b.example.net."
		} else if to != resolver {
			m.Authoritative, text = true, records(int(to.Addr().As4()[3])-1)
		}

		switch text {
		case "silent":
			return delegation.Reply{Err: "no answer"}
		case "refused":
			m.Rcode, text = dns.RcodeRefused, ""
		case "lame":
			m.Authoritative, text = false, ""
		}
		for line := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == '|' }) {
			rr, err := dns.NewRR("$ORIGIN example.com.\n" + line)
			if err != nil {
				t.Error(err)
			}
			switch h := rr.Header(); {
			case h.Name != q.Name:
			case h.Rrtype == q.Qtype, h.Rrtype == dns.TypeCNAME:
				m.Answer = append(m.Answer, rr)
			case h.Rrtype == dns.TypeNS:
				m.Authoritative, m.Ns = false, append(m.Ns, rr)
			}
		}
		return delegation.Reply{Msg: m}
	}
	return &survey.Survey{Resolvers: []netip.AddrPort{resolver}, Exchange: exchange}
}

func TestWaitForHoster(t *testing.T) {
	const (
		cname   = "www 300 CNAME www.leeward"
		chain   = "www 60 CNAME web|web 300 CNAME www.leeward"
		zone    = "www 300 NS node.example.net."
		primary = "www 30 A 192.0.2.10"
		other   = "www 30 A 203.0.113.80"
		never   = -1
	)
	type step struct {
		at   int // seconds
		a, b string
	}

	for name, row := range map[string]struct {
		steps  []step
		agrees bool
		done   int // the earliest second
	}{
		"changed":                {steps: []step{{0, cname, cname}, {100, primary, primary}}, done: 400},
		"one server lags":        {steps: []step{{0, cname, cname}, {9, other, cname}, {200, "", ""}}, done: 500},
		"one server flattens":    {steps: []step{{0, primary, cname}, {9, primary, other}}, done: never},
		"never changed":          {steps: []step{{0, other, cname}}, done: never},
		"changed back":           {steps: []step{{0, cname, ""}, {9, "", ""}, {99, cname, ""}}, done: never},
		"through another name":   {steps: []step{{0, chain, chain}, {100, other, other}}, done: 400},
		"delegated":              {steps: []step{{0, zone, zone}, {100, other, other}}, done: 400},
		"changed before":         {steps: []step{{0, other, other}}, done: 30},
		"no record":              {steps: []step{{0, "", ""}}},
		"may be flattened":       {steps: []step{{0, primary, primary}}, done: never},
		"a plain record":         {steps: []step{{0, primary, primary}}, agrees: true, done: 30},
		"a silent server":        {steps: []step{{0, other, "silent"}}, agrees: true, done: never},
		"a server refuses":       {steps: []step{{0, "refused", other}}, agrees: true, done: never},
		"a lame server":          {steps: []step{{0, "lame", other}}, agrees: true, done: never},
		"silent in place of new": {steps: []step{{0, cname, cname}, {9, other, "silent"}}, done: never},
		"silent at the end":      {steps: []step{{0, other, other}, {9, "silent", other}, {99, "", ""}}, done: 99},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				seconds := func() int { return int(time.Since(began).Seconds()) }
				records := func(server int) (text string) {
					for _, s := range row.steps {
						if s.at <= seconds() {
							text = []string{s.a, s.b}[server]
						}
					}
					return text
				}

				isNode := func(a netip.Addr) bool { return a.String() == "192.0.2.10" }
				h := hoster{internet(t, records), "www.example.com.", "www.leeward.example.com.", isNode, isNode}
				w := waiter{look: h.look, printf: t.Logf}
				w.Timeout = 15 * time.Minute
				w.Confirm = func(string) error { return map[bool]error{false: errors.New("no")}[row.agrees] }

				err := w.run(t.Context())
				isInTime := row.done <= seconds() && seconds() <= row.done+int(longestPause.Seconds())
				if (err != nil) != (row.done == never) || (err == nil && !isInTime) {
					t.Errorf("after %d s: %v", seconds(), err)
				}
			})
		})
	}
}
