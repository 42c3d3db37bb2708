package setup

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"
)

const outsideRecords = `. NS c.nic.
com. NS a.nic.
com. NS b.nic.
com. NS c.nic.
a.nic. A 203.0.113.1
a.nic. AAAA 3fff:a::1
b.nic. A 203.0.113.2
b.nic. AAAA 3fff:a::2
c.nic. A 198.18.0.3
c.nic. AAAA 3fff:c::3
uk. NS a.nic.
uk. NS b.nic.
hosted.com. NS ns.hoster.
ns.hoster. A 198.19.0.1
ns.hoster. A 198.19.0.2
own.com. NS ns.own.com.
ns.own.com. A 192.0.2.1
ns.own.com. A 198.19.0.9
inner.com. NS ns.inner.com.
ns.inner.com. A 10.0.0.53
ns.inner.com. A 127.0.0.53`

// outside is a resolver, and the name servers in outsideRecords. Each text is the beginning of some addresses.
type outside struct {
	silent, lame, noRoute string

	dropsTopLevel bool // as systemd-resolved does
}

func (o outside) exchange(_ context.Context, query *dns.Msg, to netip.AddrPort) (*dns.Msg, error) {
	is := func(prefix string) bool { return prefix != "" && strings.HasPrefix(to.Addr().String(), prefix) }
	q, reply := query.Question[0], new(dns.Msg).SetReply(query)
	switch {
	case is(o.silent), o.dropsTopLevel && dns.CountLabel(q.Name) == 1:
		return nil, os.ErrDeadlineExceeded
	case is(o.noRoute):
		return nil, &net.OpError{Op: "dial", Net: "udp", Err: syscall.ENETUNREACH}
	case !query.RecursionDesired:
		reply.Authoritative, reply.Answer = !is(o.lame), []dns.RR{new(dns.SOA)}
	}

	for line := range strings.Lines(outsideRecords) {
		if rr, _ := dns.NewRR(line); rr.Header().Name == q.Name && rr.Header().Rrtype == q.Qtype {
			reply.Answer = append(reply.Answer, rr)
		}
	}
	return reply, nil
}

func TestWitnesses(t *testing.T) {
	const four, six = " 192.0.2.1 192.0.2.2", " 2001:db8::1 2001:db8::2"
	const both = " 192.0.2.1,2001:db8::1 192.0.2.2,2001:db8::2"
	for _, row := range []struct {
		args string
		outside
		want string
	}{
		{"a.com" + four, outside{}, "of com.): 198.18.0.3, 203.0.113.1\n"},
		{"a.com" + six, outside{}, "of com.): 3fff:a::1, 3fff:c::3\n"},
		{"a.com" + both, outside{}, "of com.): 198.18.0.3, 203.0.113.1, 3fff:a::1, 3fff:c::3\n"},
		{"a.co.uk" + four, outside{}, "of uk.): 203.0.113.1, 203.0.113.2\n"},
		{"hosted.com" + four, outside{}, "of com.)"},
		{"www.hosted.com" + four, outside{}, "of hosted.com.): 198.19.0.1, 198.19.0.2\n"},
		{"www.hosted.com" + both, outside{}, "and com.): 198.19.0.1, 198.19.0.2, 3fff:a::1, 3fff:c::3\n"},
		{"www.own.com" + four, outside{}, "of com.)"},
		{"www.inner.com" + four, outside{}, "of com.)"},
		{"www.inner.com 10.1.0.1 10.2.0.1", outside{}, ": 10.0.0.53, 198.18.0.3\n"},
		{"a.com" + four, outside{silent: "198.18"}, ": 203.0.113.1, 203.0.113.2\n"},
		{"a.com" + four, outside{lame: "198.18"}, ": 203.0.113.1, 203.0.113.2\n"},
		{"a.com" + four, outside{noRoute: "198.18"}, ": 203.0.113.1, 203.0.113.2\n"},
		{"a.com" + both, outside{noRoute: "3fff"}, "113.1, 3fff:a::1 (untested), 3fff:c::3 (untested)\n"},
		{"a.com" + both, outside{silent: "3fff"}, "113.1\nIPv6 has no witness. Add"},
		{"a.com" + four, outside{dropsTopLevel: true}, "of the root): 198.18.0.3\n"},
		{"a.com" + four, outside{silent: "127"}, "No witness was found. Add"},
	} {
		args := strings.Fields(row.args)
		s, err := Parse(args[0], "", args[1:])
		if err != nil {
			t.Fatal(err)
		}

		search := witnessSearch{s.addresses(), netip.MustParseAddrPort("127.0.0.1:53"), row.exchange}
		s.witnesses = search.above(t.Context(), s.origin())
		if got := s.witnessNote(); !strings.Contains(got, row.want) {
			t.Errorf("%s %+v: got %q, want %q", row.args, row.outside, got, row.want)
		}

		text := s.configuration()
		readsBack := !slices.ContainsFunc(s.witnesses, func(w witness) bool {
			return !strings.Contains(text, w.addr.String())
		})
		if !readsBack || strings.Contains(text, "steering:") != (len(s.witnesses) > 0) {
			t.Errorf("%s: %s", row.args, text)
		}
	}
}
