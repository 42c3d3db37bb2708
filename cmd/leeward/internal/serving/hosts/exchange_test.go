package hosts

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
)

// serve starts a resolver on UDP and TCP that lets a function fill in its responses.
func serve(t *testing.T, fill func(m *dns.Msg)) netip.AddrPort {
	t.Helper()
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m := new(dns.Msg).SetReply(q)
		m.RecursionAvailable = true
		if fill(m); w.LocalAddr().Network() == "udp" {
			m.Truncate(udpSize)
		}
		_ = w.WriteMsg(m)
	})

	for {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tcp.Close() })
		if udp, err := net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			t.Cleanup(func() { udp.Close() })
			go dns.ActivateAndServe(tcp, nil, handler)
			go dns.ActivateAndServe(nil, udp, handler)
			return netip.MustParseAddrPort(tcp.Addr().String())
		}
	}
}

func records(lines ...string) (list []dns.RR) {
	for _, line := range lines {
		rr, err := dns.NewRR(line)
		if err != nil {
			panic(err)
		}
		list = append(list, rr)
	}
	return list
}

func answering(lines ...string) func(*dns.Msg) {
	return func(m *dns.Msg) { m.Answer = records(lines...) }
}

func numbered(count int, line func(i int) string) (lines []string) {
	for i := range count {
		lines = append(lines, line(i))
	}
	return lines
}

func TestAsk(t *testing.T) {
	chain := func(length int) func(*dns.Msg) {
		links := numbered(length, func(i int) string { return fmt.Sprintf("%d.test. 60 CNAME %d.test.", i, i+1) })
		return answering(append(links, fmt.Sprintf("%d.test. 60 A 192.0.2.1", length))...)
	}
	code := func(rcode int) func(*dns.Msg) { return func(m *dns.Msg) { m.Rcode = rcode } }

	for name, row := range map[string]struct {
		fill func(*dns.Msg)
		want string
	}{
		"sorted": {answering("0.TEST. 60 A 192.0.2.2", "0.test. 30 A 192.0.2.1"), "[192.0.2.1 192.0.2.2] ttl 30"},
		"chain in any order": {answering("b.test. 60 A 192.0.2.1", "a.test. 60 CNAME B.test.", "0.test. 20 CNAME a.test."),
			"[192.0.2.1] ttl 20 via [a.test. b.test.]"},
		"records of another name": {answering("x.test. 60 A 192.0.2.1"), "empty: an empty answer"},
		"longest chain":           {chain(12), "[192.0.2.1] ttl 60"},
		"too long a chain":        {chain(13), "failed: a loop, or a chain of more than 12"},
		"loop":                    {answering("0.test. 60 CNAME 0.test."), "failed: a loop"},
		"huge": {answering(numbered(2000, func(i int) string { return fmt.Sprintf("0.test. 60 A 198.51.%d.%d", i/256, i%256) })...),
			"198.51.0.31] ttl 60 via [] omitted 1968"},
		"partly private": {answering("0.test. 60 A 10.0.0.1", "0.test. 60 A 192.0.2.1"), "[192.0.2.1] ttl 60"},
		"private":        {answering("0.test. 60 A 10.0.0.1"), "not-public: 10.0.0.1 is not a public address"},
		"validated":      {func(m *dns.Msg) { m.Answer, m.AuthenticatedData = records("0.test. 60 A 192.0.2.1"), true }, "AD true"},
		"no data":        {func(m *dns.Msg) { m.Ns = records("test. 900 SOA a. b. 1 2 3 4 77") }, "empty: an empty answer [] ttl 77"},
		"NXDOMAIN":       {code(dns.RcodeNameError), "empty: NXDOMAIN"},
		"SERVFAIL":       {code(dns.RcodeServerFailure), "failed: SERVFAIL"},
		"REFUSED":        {code(dns.RcodeRefused), "no-resolver: "},
		"referral":       {func(m *dns.Msg) { m.RecursionAvailable, m.Ns = false, records("test. 60 NS a.") }, "is no resolver"},
		"another question": {func(m *dns.Msg) { m.Question[0].Name, m.Answer = "x.test.", records("0.test. 60 A 192.0.2.1") },
			"failed: a response to another question"},
	} {
		r := new(client).ask(t.Context(), []netip.AddrPort{serve(t, row.fill)}, zones.HostName("0.test"), ipv4)
		r = r.guarded(func(addr netip.Addr) bool { return !addr.IsPrivate() })
		got := fmt.Sprintf("%s: %s %v ttl %d via %v omitted %d AD %v", r.cause, r.detail, r.addrs, r.ttl, r.via, r.omitted, r.secure)
		if !strings.Contains(got, row.want) {
			t.Errorf("%s: got %s, want %s", name, got, row.want)
		}
	}
}

func TestNextResolverIsAskedAndPreferred(t *testing.T) {
	asked := make(chan bool, 10)
	servers := []netip.AddrPort{
		serve(t, func(m *dns.Msg) { asked <- true; m.Rcode = dns.RcodeRefused }),
		serve(t, answering("0.test. 60 A 192.0.2.1")),
	}

	var c client
	for range 3 {
		if r := c.ask(t.Context(), servers, zones.HostName("0.test"), ipv4); r.addrs == nil {
			t.Fatalf("%+v", r)
		}
	}
	if len(asked) != 1 {
		t.Errorf("the first resolver got %d questions", len(asked))
	}
}

// A later resolver may know other names than the first, or may not validate.
func TestFirstResolverIsAskedAgain(t *testing.T) {
	for _, rcode := range []int{dns.RcodeServerFailure, dns.RcodeRefused} {
		var asked atomic.Int32
		first := serve(t, func(m *dns.Msg) {
			if m.Answer = records("0.test. 60 A 192.0.2.1"); asked.Add(1) == 1 {
				m.Rcode = rcode
			}
		})
		servers := []netip.AddrPort{first, serve(t, answering("0.test. 60 A 192.0.2.2"))}

		var c client
		got := c.ask(t.Context(), servers, zones.HostName("0.test"), ipv4).addrs
		if rcode == dns.RcodeRefused {
			c.skipped.Store(first, time.Now().Add(-skipTime))
		}
		got = append(got, c.ask(t.Context(), servers, zones.HostName("0.test"), ipv4).addrs...)
		if fmt.Sprint(got) != "[192.0.2.2 192.0.2.1]" {
			t.Errorf("after %s: got %v", dns.RcodeToString[rcode], got)
		}
	}
}

func TestAddressesFromDNS64AreIgnored(t *testing.T) {
	for _, addr := range []string{"64:ff9b::c000:201", "64:ff9b:1::c000:201"} {
		servers := []netip.AddrPort{serve(t, answering("0.test. 40 AAAA "+addr))}
		if r := new(client).ask(t.Context(), servers, zones.HostName("0.test"), ipv6); r.cause != Empty || r.addrs != nil {
			t.Errorf("%s: got %+v", addr, r)
		}
	}
}

func TestSystemResolvers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	if got := SystemResolvers(path); fmt.Sprint(got) != "[127.0.0.1:53]" {
		t.Errorf("without a file: %v", got)
	}

	text := "# comment\r\nsearch example.com\r\nnameserver 192.0.2.53\r\nnameserver\tfe80::1%eth0\nnameserver name\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.53:53"), netip.MustParseAddrPort("[fe80::1%eth0]:53")}
	if got := SystemResolvers(path); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
