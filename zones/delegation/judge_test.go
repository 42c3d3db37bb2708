package delegation

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// row is one fault and the finding that it must cause.
type row struct {
	name   string
	broken func(*Facts)
	level  Level
	rule   Rule
	text   string // part of the finding's text
}

func rows() []row {
	return slices.Concat(namesRows(), zoneRows(), parentRows(), signedRows(), serverRows())
}

func namesRows() []row {
	return []row{
		{"one name server", func(f *Facts) { f.Names = f.Names[:1] }, Error, RuleCount, "1 name server:"},
		{"two names, one address", func(f *Facts) {
			f.Names = f.Names[1:]
			f.Names[0].Addrs, f.Names[1].Addrs = f.Names[0].Addrs[:1], f.Names[0].Addrs[:1]
		}, Error, RuleCount, "2 name servers share 1 address"},
		{"fourteen", func(f *Facts) {
			for i := range 11 {
				f.Names = append(f.Names, Name{Host: fmt.Sprintf("x%d.example.net.", i), Delegated: true, Addrs: f.Names[2].Addrs})
			}
		}, Warning, RuleCount, "14 name servers"},
		{"underscore", func(f *Facts) { f.Names[2].Host = "ns_3.example.net." }, Error, RuleHostname, `'_' in "ns_3"`},
		{"hyphen at the end", func(f *Facts) { f.Names[2].Host = "ns3-.example.net." }, Error, RuleHostname, `"ns3-"`},
		{"address for a name", func(f *Facts) { f.Names[2].Host = "81.2.69.53." }, Error, RuleHostname, "it is an address"},
		{"alias", func(f *Facts) { f.Names[2].Alias = "host.example.net." }, Error, RuleAlias, "ns3.example.net is an alias of host.example.net"},
		{"no address", func(f *Facts) { f.Names[2].Addrs, f.Names[2].Err = nil, "it has none" }, Error, RuleAddress, "ns3.example.net has no known address: it has none"},
		{"no IPv4", func(f *Facts) {
			f.Names = f.Names[:2]
			withAddresses("ns1.example.com.", "2a02:6b8::53")(f)
			withAddresses("ns2.example.com.", "2a01:4f8::53")(f)
		}, Error, RuleFamilies, "no name server has an IPv4 address"},
		{"no IPv6", func(f *Facts) {
			withAddresses("ns1.example.com.", "81.2.69.53")(f)
			withAddresses("ns2.example.com.", "46.4.10.53")(f)
		}, Warning, RuleFamilies, "no name server has an IPv6 address"},
		{"private", withAddresses("ns1.example.com.", "10.1.2.3"), Error, RulePublic, "10.1.2.3 is not public: 10.0.0.0/8 is reserved for private networks"},
		{"documentation", withAddresses("ns1.example.com.", "2001:db8::53"), Error, RulePublic, "is reserved for documentation"},
		{"this host among others", withAddresses("ns1.example.com.", "127.0.0.1"), Error, RulePublic, "is reserved for this host"},
		{"one network", func(f *Facts) {
			f.Names = f.Names[:2]
			withAddresses("ns1.example.com.", "81.2.69.53", "2a02:6b8::53")(f)
			withAddresses("ns2.example.com.", "81.2.69.54", "2a01:4f8::53")(f)
		}, Warning, RuleNetworks, "81.2.69.0/24"},
		{"one address of IPv6", withAddresses("ns2.example.com.", "46.4.10.53"), Warning, RuleNetworks, "2a02:6b8::53 is the only address of its family"},
		{"one network of IPv6", withAddresses("ns2.example.com.", "46.4.10.53", "2a02:6b8:0:1::53"), Warning, RuleNetworks, "2a02:6b8::/48"},
		{"one colo", func(f *Facts) { f.Colo = func(netip.Addr) string { return "ams" } }, Warning, RuleColos, "the colo ams"},
		{"addresses in no colo", func(f *Facts) { f.Colo = func(netip.Addr) string { return "" } }, Note, RuleColos, "no address is in"},
	}
}

func zoneRows() []row {
	differ := func(query string, change func(*dns.Msg)) func(*Facts) {
		return func(f *Facts) { changeFirst(query, func(r *Reply) { change(r.Msg) })(f) }
	}
	return []row{
		{"serials", differ(askSOA, func(m *dns.Msg) { m.Answer[0].(*dns.SOA).Serial = 2 }), Error, RuleSerial, "2 on ns1.example.com 81.2.69.53; 1 on"},
		{"SOA", differ(askSOA, func(m *dns.Msg) { m.Answer[0].(*dns.SOA).Expire++ }), Error, RuleSOA, "differ in the SOA"},
		{"NS", differ(askNS, func(m *dns.Msg) { m.Answer = m.Answer[:2] }), Error, RuleNS, "differ in the NS records"},
		{"addresses", differ(AskAddress("ns2.example.com.", dns.TypeA), func(m *dns.Msg) { m.Answer = nil }), Error, RuleGlueSame, "addresses of ns2.example.com"},
		{"refresh for DENIC", soa(func(s *dns.SOA) { s.Refresh = 90000 }), Warning, RuleTimers, "refresh in the SOA is 90000, but DENIC requires 3600 to 86400"},
		{"refresh for AFNIC", soa(func(s *dns.SOA) { s.Refresh = 3600 }), Warning, RuleTimers, "refresh in the SOA is 3600, but AFNIC and .se (Zonemaster) requires 14400 or more"},
		{"retry for AFNIC", soa(func(s *dns.SOA) { s.Retry = 1800 }), Warning, RuleTimers, "retry in the SOA is 1800, but AFNIC"},
		{"retry for DENIC", soa(func(s *dns.SOA) { s.Retry = 7200 }), Warning, RuleTimers, "requires 1800 to 4800, 1/8 to 1/3 of the refresh"},
		{"retry over refresh", soa(func(s *dns.SOA) { s.Retry = 14401 }), Warning, RuleTimers, "SIDN requires 0 to 14400"},
		{"expire for all", soa(func(s *dns.SOA) { s.Expire = 86400 }), Warning, RuleTimers, "expire in the SOA is 86400, but DENIC requires 604800 to 3600000"},
		{"expire for SIDN", soa(func(s *dns.SOA) { s.Refresh, s.Retry = 86400, 14400; s.Expire = 604799 }), Warning, RuleTimers, "7 times the refresh"},
		{"minimum", soa(func(s *dns.SOA) { s.Minttl = 200 }), Warning, RuleTimers, "minimum in the SOA is 200, but AFNIC"},
		{"primary", soa(func(s *dns.SOA) { s.Ns = "." }), Error, RulePrimary, "is not a valid hostname"},
		{"hidden primary", soa(func(s *dns.SOA) { s.Ns = "hidden.example.com." }), Note, RulePrimary, "not a name server of the zone"},
		{"no mailbox", soa(func(s *dns.SOA) { s.Mbox = "." }), Error, RuleMailbox, "has no domain"},
		{"mailbox with @", soa(func(s *dns.SOA) { s.Mbox = "me@example.com." }), Error, RuleMailbox, "contains an @"},
		{"mailbox at no hostname", soa(func(s *dns.SOA) { s.Mbox = "me.-.com." }), Warning, RuleMailbox, "not at a valid hostname"},
		{"TTL", func(f *Facts) { changeReplies(f, askNS, func(r *Reply) { r.Msg.Answer[0].Header().Ttl = 300 }) }, Warning, RuleTTL, "TTL of 300"},
	}
}

func parentRows() []row {
	long := func(f *Facts) {
		for i := range 9 {
			name := Name{Host: fmt.Sprintf("a-rather-long-name-%d.of.a.server.example%d.net.", i, i), Delegated: true}
			f.Names = append(f.Names, name)
		}
	}
	return []row{
		{"parent not asked", func(f *Facts) { f.Parent = Parent{} }, Note, RuleParent, "not asked"},
		{"parent not found", func(f *Facts) { f.Parent = Parent{Asked: true, Err: "no answer"} }, Warning, RuleParent, "cannot get the delegation from the parent: no answer"},
		{"parent's servers differ", func(f *Facts) { f.Parent.Differences = []string{"a has x", "b has y"} }, Error,
			RuleParent, "differ: a has x; b has y"},
		{"CNAME mistyped", func(f *Facts) { atHoster(f, "www.com. CNAME www.exmple.com."); f.Site.Err = "it has none" },
			Error, RuleSite, "no address is found"},
		{"parent without delegation", func(f *Facts) { f.Parent = Parent{Asked: true} }, Note, RuleParent, "does not delegate"},
		{"address beside NS", func(f *Facts) { atHoster(f, "example.com. A 192.0.2.1") }, Error, RuleLeftover,
			"hides the delegation with example.com A 192.0.2.1"},
		{"CNAME in place of NS", func(f *Facts) { atHoster(f, "example.com. CNAME old.net."); f.Parent.NS = nil },
			Warning, RuleLeftover, "example.com CNAME old.net in place of"},
		{"site without delegation", func(f *Facts) { atHoster(f); f.Parent.NS = nil }, Error, RuleSite, "no delegation"},
		{"site not moved", func(f *Facts) { atHoster(f, "www.com. CNAME www.example.com.cdn.net.") }, Note, RuleSite,
			"does not lead to the zone yet: the parent has www.com CNAME www.example.com.cdn.net"},
		{"CNAME without its dot", func(f *Facts) { atHoster(f, "www.com. CNAME www.example.com.com.") }, Error, RuleSite,
			"has appended the domain"},
		{"address beside CNAME", func(f *Facts) { atHoster(f, "www.com. CNAME www.example.com.", "www.com. AAAA ::1") },
			Error, RuleLeftover, "still has www.com AAAA ::1"},
		{"CNAME to nothing", func(f *Facts) { atHoster(f, "www.com. CNAME ww.example.com.") }, Error, RuleSite,
			"no address is found"},
		{"missing in the parent", func(f *Facts) { f.Parent.NS = f.Parent.NS[:2] }, Error, RuleParentNS, "ns3.example.net is in the zone's NS records, but not in the delegation"},
		{"missing in the zone", func(f *Facts) { changeReplies(f, askNS, func(r *Reply) { r.Msg.Answer = r.Msg.Answer[:2] }) }, Error, RuleParentNS, "ns3.example.net is in the delegation, but not"},
		{"no glue", func(f *Facts) { delete(f.Parent.Glue, "ns1.example.com.") }, Error, RuleGlue, "no address for ns1.example.com"},
		{"other glue", func(f *Facts) { f.Parent.Glue["ns1.example.com."][0] = netip.MustParseAddr("81.2.69.99") }, Error, RuleGlue, "for ns1.example.com the parent has 81.2.69.99, 2a02:6b8::53, but the zone has 81.2.69.53, 2a02:6b8::53"},
		{"old glue elsewhere", func(f *Facts) {
			f.Parent.Glue["ns3.example.net."] = []netip.Addr{netip.MustParseAddr("81.2.69.99")}
		}, Warning, RuleGlue, "81.2.69.99 for ns3.example.net, which has 89.160.20.53"},
		{"referral that never fits", long, Error, RuleReferral, "even with minimal glue"},
		{"referral with all glue", func(f *Facts) {
			var many []string
			for i := range 6 {
				many = append(many, fmt.Sprintf("2a02:6b8:%d::53", i))
			}
			withAddresses("ns1.example.com.", append(many, "81.2.69.53")...)(f)
		}, Warning, RuleReferral, "a referral with all glue"},
	}
}

// atHoster makes www.com the site, and gives the parent records of its own.
func atHoster(f *Facts, records ...string) {
	f.Site.Host = "www.com."
	for _, text := range records {
		rr, err := dns.NewRR(text)
		if err != nil {
			panic(err)
		}
		f.Parent.Records = append(f.Parent.Records, rr)
	}
}

// Each fault causes its finding, and each error makes the report bad.
func TestJudge(t *testing.T) {
	for _, r := range rows() {
		t.Run(r.name, func(t *testing.T) {
			f := healthy()
			r.broken(f)
			report := Judge(f)
			if !slices.ContainsFunc(report.Findings, func(f Finding) bool {
				return f.Level == r.level && f.Rule == r.rule && strings.Contains(f.Text, r.text)
			}) {
				t.Errorf("no %s %s with %q in %+v", r.level, r.rule, r.text, report.Findings)
			}
			if report.Good && r.level == Error {
				t.Error("good all the same")
			}
		})
	}
}

// Every rule has a row that triggers it.
func TestRules(t *testing.T) {
	for _, rule := range Rules() {
		if !slices.ContainsFunc(rows(), func(r row) bool { return r.rule == rule }) {
			t.Errorf("no row shows the rule %s", rule)
		}
	}
}

// The parent must publish the NS records, the addresses in the zone, and the DS records of a signed zone, but not those of a key that is only
// published.
func TestPublish(t *testing.T) {
	f := healthy()
	sign(f)
	changeReplies(f, askDNSKEY, func(r *Reply) {
		next := *r.Msg.Answer[0].(*dns.DNSKEY)
		next.PublicKey = strings.Repeat("A", 43) + "="
		r.Msg.Answer = append(r.Msg.Answer, &next)
	})
	want := []string{
		"example.com. IN NS ns1.example.com.", "example.com. IN NS ns2.example.com.", "example.com. IN NS ns3.example.net.",
		"ns1.example.com. IN A 81.2.69.53", "ns1.example.com. IN AAAA 2a02:6b8::53",
		"ns2.example.com. IN A 46.4.10.53", "ns2.example.com. IN AAAA 2a01:4f8::53",
		fmt.Sprintf("example.com. IN DS %d 15 2 %s", f.Parent.DS[0].KeyTag, f.Parent.DS[0].Digest),
	}
	if got := Judge(f).Publish; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The longest query name has 255 or 254 octets.
func TestLongest(t *testing.T) {
	for _, zone := range []string{".", "com.", "example.com.", strings.Repeat("a.", 120), strings.Repeat("ab.", 84)} {
		name := longest(zone)
		octets, err := dns.PackDomainName(name, make([]byte, 300), 0, nil, false)
		if err != nil || octets < 254 || octets > 255 || !dns.IsSubDomain(zone, name) {
			t.Errorf("%s: %d octets, %v", name, octets, err)
		}
	}
}

func signedRows() []row {
	signed := func(change func(*Facts)) func(*Facts) {
		return func(f *Facts) { sign(f); change(f) }
	}
	return []row{
		{"DS not asked", func(f *Facts) { f.Parent = Parent{} }, Note, RuleDS, "not tested"},
		{"DS not answered", func(f *Facts) { f.Parent.HasToldDS = false }, Note, RuleDS, "not tested"},
		{"DS before the move", func(f *Facts) { f.Parent = Parent{HasToldDS: true, DS: []*dns.DS{{KeyTag: 7}}} }, Error,
			RuleDS, "the parent has a DS (7)"},
		{"no DS yet", signed(func(f *Facts) { f.Parent.DS = nil }), Note, RuleDS, "resolvers do not validate it yet"},
		{"DS and no key", signed(func(f *Facts) { changeReplies(f, askDNSKEY, func(r *Reply) { r.Msg.Answer = nil }) }), Error, RuleDS, "the zone has no DNSKEY"},
		{"DS of another key", signed(func(f *Facts) { f.Parent.DS[0].Digest = strings.Repeat("0", 64) }), Error, RuleDS, "matches a key of the zone"},
		{"a DS too many", signed(func(f *Facts) {
			stray := *f.Parent.DS[0]
			stray.KeyTag++
			f.Parent.DS = append(f.Parent.DS, &stray)
		}), Warning, RuleDS, "a DS that matches no key"},
		{"expired", signed(func(f *Facts) { f.Now = f.Now.Add(49 * time.Hour) }), Error, RuleSignature, "it is valid from"},
		{"nearly expired", signed(func(f *Facts) { f.Now = f.Now.Add(47 * time.Hour) }), Warning, RuleSignature, "in less than 12h"},
		{"one server without signatures", signed(func(f *Facts) {
			changeFirst(askDNSKEY, func(r *Reply) { r.Msg = r.Msg.Copy(); r.Msg.Answer = r.Msg.Answer[:1] })(f)
		}), Error, RuleDNSKEY, "without signatures on ns1.example.com 81.2.69.53"},
		{"wrong signature", signed(func(f *Facts) {
			changeReplies(f, askDNSKEY, func(r *Reply) { r.Msg.Answer[1].(*dns.RRSIG).OrigTtl++ })
		}), Error, RuleSignature, "it does not match"},
		{"no signature", signed(func(f *Facts) { changeReplies(f, askDNSKEY, func(r *Reply) { r.Msg.Answer = r.Msg.Answer[:1] }) }), Error, RuleSignature, "none was made by these keys"},
		{"keys on one server only", signed(func(f *Facts) { changeFirst(askDNSKEY, func(r *Reply) { r.Msg.Answer = nil })(f) }), Error, RuleDNSKEY, "none on ns1.example.com 81.2.69.53"},
		{"CDS", signed(func(*Facts) {}), Note, RuleCDS, "asks the parent to publish a DS"},
		{"CDS of no key", signed(func(f *Facts) { changeReplies(f, askCDS, func(r *Reply) { r.Msg.Answer[0].(*dns.CDS).KeyTag++ }) }), Warning, RuleCDS, "matches no key"},
		{"CDS that removes", signed(func(f *Facts) { changeReplies(f, askCDS, func(r *Reply) { r.Msg.Answer[0].(*dns.CDS).Algorithm = 0 }) }), Note, RuleCDS, "to remove its DS"},
		{"what to publish", func(f *Facts) { f.Parent = Parent{} }, Note, RulePublish, "7 records"},
		{"only the DS to publish", signed(func(f *Facts) { f.Parent.DS = nil }), Note, RulePublish, "publish 1 record"},
	}
}

func serverRows() []row {
	answer := func(query string, change func(*dns.Msg)) func(*Facts) {
		return changeFirst(query, func(r *Reply) { change(r.Msg) })
	}
	secure := func(change func(*dns.Msg)) func(*Facts) {
		return func(f *Facts) {
			f.Servers[0].TLS = &Reply{Msg: f.Servers[0].Replies[askSOATCP].Msg.Copy()}
			change(f.Servers[0].TLS.Msg)
		}
	}
	return []row{
		{"away", func(f *Facts) { f.Servers[0] = Server{Away: "this host has no route to it"} }, Warning, RuleUDP, "not tested"},
		{"all away", func(f *Facts) {
			for i := range f.Servers {
				f.Servers[i] = Server{Away: "this host has no route to it"}
			}
		}, Error, RuleUDP, "not tested"},
		{"no UDP", changeFirst(askSOA, timeOut), Error, RuleUDP, "no answer over UDP: none within 2s"},
		{"no TCP", changeFirst(askSOATCP, timeOut), Error, RuleTCP, "no answer over TCP"},
		{"one query a connection", changeFirst(askTypeTCP, timeOut), Warning, RuleTCP, "not all others"},
		{"silent over TLS", func(f *Facts) { f.Servers[0].TLS = &Reply{Err: "timeout"} }, Warning, RuleTLS, "does not answer: timeout"},
		{"refused over TLS", secure(func(m *dns.Msg) { m.Rcode = dns.RcodeRefused }), Warning, RuleTLS, `over TLS is "REFUSED`},
		{"a cache over TLS", secure(func(m *dns.Msg) { m.Authoritative = false }), Warning, RuleTLS, "not authoritative"},
		{"recursion over TLS", secure(func(m *dns.Msg) { m.RecursionAvailable = true }), Warning, RuleTLS, "offers recursion"},
		{"old zone over TLS", secure(func(m *dns.Msg) { m.Answer[0].(*dns.SOA).Serial = 77 }), Warning, RuleTLS, "serial 77"},
		{"another source", changeFirst(askSOA, func(r *Reply) { r.From = netip.MustParseAddrPort("81.2.69.54:53") }), Error, RuleSource, "came from another address, 81.2.69.54:53"},
		{"lame: refused", answer(askSOA, func(m *dns.Msg) { m.Rcode = dns.RcodeRefused }), Error, RuleAuthority, "it answers REFUSED"},
		{"lame: a cache", answer(askSOA, func(m *dns.Msg) { m.Authoritative = false }), Error, RuleAuthority, "is not authoritative"},
		{"lame: no SOA", func(f *Facts) {
			changeFirst(askSOA, func(r *Reply) { r.Msg.Answer = nil })(f)
			changeFirst(askSOATCP, timeOut)(f)
		}, Error, RuleAuthority, "has no SOA record"},
		{"case not repeated", answer(askCase, func(m *dns.Msg) { m.Question[0].Name = zone }), Error, RuleCase, "changes the case"},
		{"odd case unanswered", changeFirst(askCase, timeOut), Error, RuleCase, "no answer"},
		{"recursion offered", answer(askSOA, func(m *dns.Msg) { m.RecursionAvailable = true }), Error, RuleRecursion, "RA"},
		{"recursion", answer(askForeign, func(m *dns.Msg) { m.Rcode = dns.RcodeNameError }), Error, RuleRecursion, "resolves names outside the zone"},
		{"upward referral", answer(askRoot, func(m *dns.Msg) {
			m.Rcode, m.Ns = dns.RcodeSuccess, []dns.RR{rr(". IN NS a.root-servers.net.")}
		}), Warning, RuleRecursion, "referral to the root"},
		{"open transfer", answer(AskTransfer, func(m *dns.Msg) {
			m.Rcode, m.Answer = dns.RcodeSuccess, []dns.RR{rr("example.com. IN SOA a. b. 1 2 3 4 5")}
		}), Warning, RuleTransfer, "allows anybody to transfer"},
		{"unknown type dropped", changeFirst(askType, timeOut), Error, RuleHeader, "unknown type"},
		{"unknown type refused", answer(askType, func(m *dns.Msg) { m.Rcode = dns.RcodeNotImplemented }), Warning, RuleHeader, "the answer is NOTIMP, expected NOERROR"},
		{"opcode answered", answer(askOpcode, func(m *dns.Msg) { m.Rcode = dns.RcodeSuccess }), Warning, RuleHeader, "the answer is NOERROR, expected NOTIMP"},
		{"reserved bit repeated", answer(askBits, func(m *dns.Msg) { m.Zero = true }), Warning, RuleHeader, "reserved bit set"},
		{"EDNS dropped", changeFirst(askEDNS, timeOut), Error, RuleEDNS, "no answer to a query with EDNS"},
		{"EDNS unknown", answer(askEDNS, func(m *dns.Msg) { m.Extra = nil }), Warning, RuleEDNS, "no OPT record"},
		{"version 1 taken", answer(askVersion, func(m *dns.Msg) { m.Rcode = dns.RcodeSuccess }), Warning, RuleEDNS, "the answer is NOERROR, expected BADVERS"},
		{"version 1 repeated", answer(askVersion, func(m *dns.Msg) { m.IsEdns0().SetVersion(1) }), Warning, RuleEDNS, "EDNS version 1"},
		{"flag repeated", answer(askFlag, func(m *dns.Msg) { m.IsEdns0().Hdr.Ttl |= unknownFlag }), Warning, RuleEDNS, "unknown flag"},
		{"option repeated", answer(askOption, func(m *dns.Msg) {
			m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: unknownOption}}
		}), Warning, RuleEDNS, "unknown option"},
		{"options without SOA", answer(askKnown, func(m *dns.Msg) { m.Answer = nil }), Warning, RuleEDNS, "has no SOA record"},
	}
}

func TestLowestTTL(t *testing.T) {
	for zone, want := range map[string]uint32{"example.is.": 86400, "leeward.example.is.": 3600, "this.com.": 3600} {
		if got, _ := lowestTTL(zone); got != want {
			t.Errorf("%s: %d, want %d", zone, got, want)
		}
	}
}

func TestSaysOnlyWhatWasTested(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*Facts)
		absent []Rule
	}{
		"all is published": {sign, []Rule{RulePublish}},
		"no server":        {func(f *Facts) { f.Servers = nil }, []Rule{RuleGlue}},
		"no TCP":           {func(f *Facts) { changeReplies(f, askSOATCP, timeOut) }, []Rule{RuleTransfer}},
		"no address": {func(f *Facts) { f.Names[2].Addrs = nil },
			[]Rule{RuleCount, RuleAlias, RulePublic, RuleFamilies, RuleNetworks}},
	} {
		f := healthy()
		row.change(f)
		for _, found := range Judge(f).Findings {
			if slices.Contains(row.absent, found.Rule) {
				t.Errorf("%s: %+v", name, found)
			}
		}
	}
}
