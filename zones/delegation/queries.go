package delegation

import (
	"strings"

	"github.com/miekg/dns"
)

// Query is a message to send to every server. The sender sets its ID.
type Query struct {
	Name string // key of its reply in Server.Replies
	TCP  bool   // send over TCP; all such queries except AskTransfer share one connection
	Msg  *dns.Msg
}

// The names of queries, and values that they use.
const (
	askSOA         = "soa"
	askNS          = "ns"
	askCase        = "soa in odd case"
	askSOATCP      = "soa over TCP"
	askNSTCP       = "ns over TCP"
	askTypeTCP     = "unknown type over TCP"
	askType        = "unknown type"
	askOpcode      = "unknown opcode"
	askBits        = "reserved header bit, AD, CD"
	askEDNS        = "EDNS"
	askVersion     = "EDNS version 1"
	askOption      = "unknown EDNS option"
	askFlag        = "unknown EDNS flag"
	askVersionOpt  = "EDNS version 1 with an unknown option"
	askKnown       = "NSID, COOKIE and EXPIRE at once"
	askDNSKEY      = "dnskey"
	askCDS         = "cds"
	askCDNSKEY     = "cdnskey"
	askRoot        = "root"
	askForeign     = "foreign name"
	AskTransfer    = "transfer" // over a separate connection; the first message is the reply
	unknownType    = 1000       // RFC 8906 section 8.1.2
	unknownOption  = 100        // RFC 8906 section 8.2.3
	unknownOpcode  = 15         // RFC 8906 section 8.1.4
	unknownFlag    = 0x40       // EDNS flag, RFC 8906 section 8.2.4
	foreignName    = "a.root-servers.net."
	foreignBelow   = "root-servers.net."
	commonSize     = 1232 // octets of a UDP payload that networks do not fragment
	maxNameOctets  = 255
	maxLabelOctets = 63
)

// AskAddress returns the name of the query for the addresses of a name server in the zone.
func AskAddress(host string, rrtype uint16) string { return dns.TypeToString[rrtype] + " " + host }

// OverTLS returns the query to send over TLS.
func OverTLS(zone string) *dns.Msg { return question(zone, dns.TypeSOA) }

// First returns the queries to send first. A server that answers none of them gets no others.
func First(zone string) []Query {
	return []Query{
		{askSOA, false, question(zone, dns.TypeSOA)},
		{askSOATCP, true, question(zone, dns.TypeSOA)},
		{askNSTCP, true, question(zone, dns.TypeNS)},
		{askTypeTCP, true, question(zone, unknownType)},
	}
}

// Queries returns the queries to send after those of First. nameServers lists the name servers whose names
// are in the zone.
func Queries(zone string, nameServers []string) []Query {
	withBits := question(zone, dns.TypeSOA)
	withBits.Zero, withBits.AuthenticatedData, withBits.CheckingDisabled = true, true, true
	queries := []Query{
		{askNS, false, question(zone, dns.TypeNS)},
		{askCase, false, question(oddCase(zone), dns.TypeSOA)},
		{askType, false, question(zone, unknownType)},
		{askOpcode, false, &dns.Msg{MsgHdr: dns.MsgHdr{Opcode: unknownOpcode}}},
		{askBits, false, withBits},
		{askEDNS, false, withOPT(zone, 0, 0)},
		{askVersion, false, withOPT(zone, 1, 0)},
		{askOption, false, withOPT(zone, 0, 0, &dns.EDNS0_LOCAL{Code: unknownOption})},
		{askFlag, false, withOPT(zone, 0, unknownFlag)},
		{askVersionOpt, false, withOPT(zone, 1, 0, &dns.EDNS0_LOCAL{Code: unknownOption})},
		{askKnown, false, withOPT(zone, 0, 0, &dns.EDNS0_NSID{Code: dns.EDNS0NSID},
			&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0102030405060708"},
			&dns.EDNS0_EXPIRE{Code: dns.EDNS0EXPIRE, Empty: true})},
		{askDNSKEY, false, signed(zone, dns.TypeDNSKEY)},
		{askCDS, false, signed(zone, dns.TypeCDS)},
		{askCDNSKEY, false, signed(zone, dns.TypeCDNSKEY)},
	}

	if zone != "." {
		queries = append(queries, Query{askRoot, false, recursive(".", dns.TypeNS)})
	}
	if !dns.IsSubDomain(foreignBelow, zone) {
		queries = append(queries, Query{askForeign, false, recursive(foreignName, dns.TypeA)})
	}

	for _, host := range nameServers {
		for _, rrtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
			queries = append(queries, Query{AskAddress(host, rrtype), false, question(host, rrtype)})
		}
	}
	return append(queries, Query{AskTransfer, true, question(zone, dns.TypeAXFR)})
}

func question(name string, rrtype uint16) *dns.Msg {
	m := new(dns.Msg).SetQuestion(name, rrtype)
	m.RecursionDesired = false
	return m
}

func recursive(name string, rrtype uint16) *dns.Msg { return new(dns.Msg).SetQuestion(name, rrtype) }

func signed(zone string, rrtype uint16) *dns.Msg {
	return question(zone, rrtype).SetEdns0(commonSize, true)
}

func withOPT(zone string, version uint8, flags uint16, options ...dns.EDNS0) *dns.Msg {
	m := question(zone, dns.TypeSOA).SetEdns0(commonSize, false)
	opt := m.IsEdns0()
	opt.SetVersion(version)
	opt.Hdr.Ttl |= uint32(flags)
	opt.Option = options
	return m
}

// oddCase returns a name with every second letter in upper case. Resolvers send such names to detect forged answers.
func oddCase(name string) string {
	odd := []byte(strings.ToLower(name))
	upper := true
	for i, c := range odd {
		if 'a' <= c && c <= 'z' {
			if upper {
				odd[i] = c - 'a' + 'A'
			}
			upper = !upper
		}
	}
	return string(odd)
}
