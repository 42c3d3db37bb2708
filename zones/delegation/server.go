package delegation

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/miekg/dns"
)

// checkServer checks whether a server answers over UDP and TCP (RFC 9210). If the server answers, all other rules about
// the server are also checked.
//
//	UDP            TCP            several queries over TCP    finding
//	unreachable    unreachable    -                           warning: not tested; error if no server is reachable
//	no answer      any            any                         error
//	any            no answer      any                         error
//	any            answer         no                          warning (RFC 7766 section 6.2.1)
func (j *judgement) checkServer(s *Server) {
	if s.Away != "" {
		level := Error
		if slices.ContainsFunc(j.Servers, func(o Server) bool { return o.Away == "" }) {
			level = Warning
		}
		j.find(level, RuleUDP, "not tested: "+s.Away, "run the check on a host that can reach it")
		return
	}

	udp, tcp := s.Replies[askSOA], s.Replies[askSOATCP]
	if udp.Msg == nil {
		j.find(Error, RuleUDP, "no answer over UDP: "+udp.Err,
			"check that the server is running and port 53/UDP is open")
	}
	j.addOK(RuleUDP, "answers over UDP")

	if tcp.Msg == nil {
		j.find(Error, RuleTCP, "no answer over TCP: "+tcp.Err,
			"open port 53/TCP: resolvers need it for truncated answers")
	} else if s.Replies[askNSTCP].Msg == nil || s.Replies[askTypeTCP].Msg == nil {
		j.find(Warning, RuleTCP,
			"answers the first query of a TCP connection, but not all others: "+s.Replies[askTypeTCP].Err,
			"allow several queries on one connection")
	}
	j.addOK(RuleTCP, "answers several queries over one TCP connection")

	if udp.Msg == nil && tcp.Msg == nil {
		return
	}

	if udp.Msg != nil {
		j.source(s)
		j.oddCase(s)
	}
	if j.authority(s) {
		j.overTLS(s)
		j.expect(s, RuleHeader, "unknown types, opcodes and header bits")
		if udp.Msg != nil {
			j.expect(s, RuleEDNS, "EDNS, its versions, options and flags")
		}
	}

	j.recursion(s)
	if _, asked := s.Replies[AskTransfer]; asked && tcp.Msg != nil {
		j.transfer(s)
	}
}

func (j *judgement) source(s *Server) {
	from := s.Replies[askSOA].From
	if from != (netip.AddrPort{}) && from != s.Addr {
		j.find(Error, RuleSource, fmt.Sprintf("the answer came from another address, %s, so resolvers ignore it", from),
			"make the server answer from the address that was queried (it may have to listen on each address)")
	}
	j.addOK(RuleSource, "answers from the address that was queried")
}

// authority checks whether the server serves the zone (RFC 1034 section 4.2.1).
func (j *judgement) authority(s *Server) bool {
	m := cmp.Or(s.Replies[askSOA].Msg, s.Replies[askSOATCP].Msg)

	switch {
	case m.Rcode != dns.RcodeSuccess:
		j.find(Error, RuleAuthority, "does not serve the zone: it answers "+rcode(m.Rcode),
			"load the zone on this server")
	case !m.Authoritative:
		j.find(Error, RuleAuthority, "the answer is not authoritative (AA)",
			"load the zone on this server; a resolver cannot be a name server of a zone")
	case s.soa(j.Zone) == nil:
		j.find(Error, RuleAuthority, "the answer has no SOA record of the zone", "load the zone on this server")
	}

	j.addOK(RuleAuthority, "serves the zone")
	return s.soa(j.Zone) != nil
}

// overTLS checks a server that offers TLS. Resolvers that find it there use it in place of port 53 (RFC 9539).
//
//	handshake    answer                 finding
//	fails        -                      none: TLS is optional
//	works        none                   warning
//	works        other than over TCP    warning
//	works        the same               ok
func (j *judgement) overTLS(s *Server) {
	if s.TLS == nil {
		return
	}

	const do = "serve the zone on port 853 too, or close that port: some resolvers prefer it"
	plain := summary(cmp.Or(s.Replies[askSOATCP].Msg, s.Replies[askSOA].Msg))
	if s.TLS.Msg == nil {
		j.find(Warning, RuleTLS, "completes a TLS handshake, but does not answer: "+s.TLS.Err, do)
	} else if secure := summary(s.TLS.Msg); secure != plain {
		j.find(Warning, RuleTLS, fmt.Sprintf("the answer over TLS is %q, but without TLS %q", secure, plain), do)
	}
	j.addOK(RuleTLS, "offers TLS, and gives the same answer there")
}

// summary describes the parts of an answer to the SOA query that must be the same over every transport.
func summary(m *dns.Msg) string {
	text := rcode(m.Rcode)
	if !m.Authoritative {
		text += ", not authoritative"
	}
	if m.RecursionAvailable {
		text += ", offers recursion"
	}

	for _, rr := range m.Answer {
		if soa, ok := rr.(*dns.SOA); ok {
			text += fmt.Sprintf(", serial %d of %s", soa.Serial, bare(dns.CanonicalName(soa.Ns)))
		}
	}
	return text
}

func (j *judgement) oddCase(s *Server) {
	m := s.Replies[askCase].Msg
	switch {
	case m == nil:
		j.find(Error, RuleCase, "no answer to a name in mixed case: "+s.Replies[askCase].Err,
			"answer such queries: resolvers use them to detect forged answers")
	case len(m.Question) != 1 || m.Question[0].Name != oddCase(j.Zone):
		j.find(Error, RuleCase, "the answer changes the case of the question, so some resolvers ignore it",
			"copy the question into the answer unchanged")
	}

	j.addOK(RuleCase, "keeps the case of the question")
}

// recursion checks whether the server is an open resolver (RFC 5358).
//
//	answer for a name outside the zone                     finding
//	RA in any answer                                       error
//	records or NXDOMAIN, but not authoritative             error
//	NOERROR with the name servers of the root              warning: an upward referral, useful for attacks
//	none                                                   ok: some servers drop such queries
func (j *judgement) recursion(s *Server) {
	for _, query := range []string{askSOA, askRoot, askForeign} {
		m := s.Replies[query].Msg
		switch {
		case m == nil:
		case m.RecursionAvailable:
			j.find(Error, RuleRecursion, "offers recursion (RA)", "disable recursion for public clients")
			return
		case query == askSOA, m.Authoritative:
		case len(m.Answer) > 0, m.Rcode == dns.RcodeNameError:
			j.find(Error, RuleRecursion, "resolves names outside the zone", "disable recursion")
			return
		case m.Rcode == dns.RcodeSuccess && len(m.Ns) > 0:
			j.find(Warning, RuleRecursion, "answers names outside the zone with a referral to the root",
				"answer REFUSED")
		}
	}

	j.addOK(RuleRecursion, "does not resolve names outside the zone")
}

func (j *judgement) transfer(s *Server) {
	m := s.Replies[AskTransfer].Msg
	if m != nil && m.Rcode == dns.RcodeSuccess && len(m.Answer) > 0 {
		j.find(Warning, RuleTransfer, "allows anybody to transfer the zone (AXFR)",
			"allow transfers only to the secondaries")
	}
	j.addOK(RuleTransfer, "refuses to transfer the zone")
}

func rcode(of int) string {
	if of == dns.RcodeBadVers { // 16 also means BADSIG, in TSIG records
		return "BADVERS"
	}
	return cmp.Or(dns.RcodeToString[of], fmt.Sprint(of))
}

// expectation is the expected answer in a test of RFC 8906.
type expectation struct {
	query   string
	rule    Rule
	rcode   int
	opt     bool // the answer has an OPT record of version 0
	soa     bool // the answer has the SOA record, and is authoritative
	nothing bool // the answer has no records except OPT
}

// expectations returns the tests of RFC 8906 section 8.
//
//	query                                     section        rcode      OPT            answer
//	unknown type                              8.1.2          NOERROR    any            none
//	reserved header bit, AD, CD               8.1.3          NOERROR    any            SOA; the bit clear
//	unknown opcode                            8.1.4          NOTIMP     any            none
//	EDNS version 0                            8.2.1          NOERROR    version 0      SOA
//	version 1                                 8.2.2          BADVERS    version 0      none
//	unknown option                            8.2.3          NOERROR    without it     SOA
//	unknown flag                              8.2.4          NOERROR    without it     SOA
//	version 1 with an unknown option          8.2.6          BADVERS    without it     none
//	NSID, COOKIE and EXPIRE at once           8.2.10         NOERROR    version 0      SOA
//
// A missing answer is an error, because resolvers must wait for the timeout. An unexpected answer is a warning.
func expectations() []expectation {
	return []expectation{
		{query: askType, rule: RuleHeader, nothing: true},
		{query: askBits, rule: RuleHeader, soa: true},
		{query: askOpcode, rule: RuleHeader, rcode: dns.RcodeNotImplemented, nothing: true},
		{query: askEDNS, rule: RuleEDNS, opt: true, soa: true},
		{query: askVersion, rule: RuleEDNS, rcode: dns.RcodeBadVers, opt: true, nothing: true},
		{query: askOption, rule: RuleEDNS, opt: true, soa: true},
		{query: askFlag, rule: RuleEDNS, opt: true, soa: true},
		{query: askVersionOpt, rule: RuleEDNS, rcode: dns.RcodeBadVers, opt: true, nothing: true},
		{query: askKnown, rule: RuleEDNS, opt: true, soa: true},
	}
}

func (j *judgement) expect(s *Server, rule Rule, what string) {
	for _, e := range expectations() {
		if e.rule != rule {
			continue
		}

		reply := s.Replies[e.query]
		if reply.Msg == nil {
			j.find(Error, rule, fmt.Sprintf("no answer to a query with %s: %s", e.query, reply.Err),
				"check whether a firewall drops such queries")
		} else if wrong := e.wrong(s, reply.Msg, j.Zone); wrong != "" {
			j.find(Warning, rule, fmt.Sprintf("%s: %s", e.query, wrong),
				"update the server: current versions answer as RFC 8906 requires")
		}
	}

	j.addOK(rule, "%s are answered as RFC 8906 requires", what)
}

// wrong returns what is wrong with an answer, or "".
func (e *expectation) wrong(s *Server, m *dns.Msg, zone string) string {
	opt := m.IsEdns0()
	switch {
	case m.Rcode != e.rcode:
		return fmt.Sprintf("the answer is %s, expected %s", rcode(m.Rcode), rcode(e.rcode))
	case e.opt && opt == nil:
		return "the answer has no OPT record"
	case e.opt && opt.Version() != 0:
		return fmt.Sprintf("the answer has the unknown EDNS version %d", opt.Version())
	case opt != nil && opt.Hdr.Ttl&unknownFlag != 0:
		return "the answer repeats the unknown flag"
	case opt != nil && hasOption(opt, unknownOption):
		return "the answer repeats the unknown option"
	case m.Zero:
		return "the answer has the reserved bit set"
	case e.nothing && len(m.Answer) > 0:
		return "the answer has records, expected none"
	case e.soa && len(s.answer(e.query, dns.TypeSOA)) == 0:
		return "the answer has no SOA record, or is not authoritative"
	}
	return ""
}

func hasOption(opt *dns.OPT, code uint16) bool {
	return slices.ContainsFunc(opt.Option, func(o dns.EDNS0) bool { return o.Option() == code })
}
