package importer

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// line is a line of a zone file.
type line struct {
	text   string
	record dns.RR // nil: a comment or directive
	at     Place  // of the record in the files of the peer
}

func joinLines(lines []line) string {
	var b strings.Builder
	for _, l := range lines {
		b.WriteString(l.text + "\n")
	}
	return b.String()
}

// verbatim is a record whose type and data are written as the peer has them.
type verbatim struct {
	dns.ANY
	text string
}

// Verbatim returns a record that is not parsed, because miekg/dns would refuse or change it. text has type and data.
func Verbatim(h dns.RR_Header, text string) dns.RR { return &verbatim{dns.ANY{Hdr: h}, text} }

// zoneLines returns the lines of a zone file.
func (s *Site) zoneLines(z *Zone, m conversion) []line {
	policies := s.policies(z, m)
	lines := []line{
		{text: fmt.Sprintf("; Made by leeward import %s from %s.", s.Peer, comment(z.At.String()))},
		{text: "$ORIGIN " + Escape(z.Origin)},
	}

	for _, e := range z.entries {
		if e.record == nil {
			lines = append(lines, line{text: ";" + comment(e.comment)})
			continue
		}

		s.fitRecord(z, e)
		if z.needsAlias(e) {
			e.alias = true
			s.Lose(e.at, z.Relative(e.record.Header().Name)+": CNAME beside other records", "",
				"DNS does not allow this, so it is an ALIAS now: clients get the addresses of the target")
		}

		owner := strings.ToLower(e.record.Header().Name)
		if text := policies[owner]; text != "" && (isAddress(e.record) || e.target() != "") {
			if w := z.wants[owner]; w != nil && w.Was != "" {
				lines = append(lines, line{text: "; " + comment(w.Was)})
			}
			lines = append(lines, z.line(steerRecord(e.record.Header(), text), e.at, ""))
			delete(policies, owner)
		}

		behind := e.comment
		if addr, _ := addrOf(e.record); e.want != nil && m.coloOf[addr] != "" {
			behind = " " + m.coloOf[addr]
		}
		if e.alias {
			e.record = Verbatim(*e.record.Header(), "ALIAS "+Escape(e.target()))
		}
		lines = append(lines, z.line(e.record, e.at, behind))
	}
	return lines
}

// policies returns the policies of a zone by owner.
func (s *Site) policies(z *Zone, m conversion) map[string]string {
	policies := map[string]string{}
	for _, owner := range slices.Sorted(maps.Keys(z.wants)) {
		if text := s.policy(z.Relative(owner), z.wants[owner], m); text != "" {
			policies[owner] = text
		}
	}
	s.preventSteering(z, policies, m)

	for _, owner := range slices.Sorted(maps.Keys(policies)) {
		if _, ok := dns.IsDomainName(steerName(owner)); !ok {
			s.Lose(z.At, "the policy of "+owner, "", "the name is too long for a _steer record")
			delete(policies, owner)
		}
	}
	return policies
}

// fitRecord corrects values that peers accept and Leeward does not, and notes the change.
func (s *Site) fitRecord(z *Zone, e entry) {
	h := e.record.Header()
	if h.Ttl > math.MaxInt32 {
		s.Lose(e.at, fmt.Sprintf("%s: TTL %d", z.Relative(h.Name), h.Ttl), "",
			"reduced to 2147483647, the highest TTL (RFC 2181 section 8)")
		h.Ttl = math.MaxInt32
	}

	soa, ok := e.record.(*dns.SOA)
	if !ok {
		return
	}
	if user, host, ok := strings.Cut(Escape(strings.ReplaceAll(soa.Mbox, `\@`, "@")), `\064`); ok {
		box := strings.ReplaceAll(strings.ReplaceAll(user, `\.`, "."), ".", `\.`) + "." + host
		s.Lose(e.at, "SOA: @ in the mailbox", "", "in a mailbox the first dot stands for the @, so it is "+box+" now")
		soa.Mbox = box
	}
}

// line formats a record, with a comment behind it. The owner is relative to the origin.
func (z *Zone) line(rr dns.RR, at Place, behind string) line {
	h := rr.Header()
	var rrtype, data string
	switch rr := rr.(type) {
	case *verbatim:
		rrtype, data, _ = strings.Cut(rr.text, " ")
	case *dns.RFC3597:
		rrtype, data = fmt.Sprintf("TYPE%d", h.Rrtype), fmt.Sprintf(`\# %d %s`, len(rr.Rdata)/2, rr.Rdata)
	default:
		rrtype, data = dns.Type(h.Rrtype).String(), escapeNames(strings.TrimPrefix(rr.String(), h.String()))
	}

	owner := "@"
	if !strings.EqualFold(h.Name, z.Origin) {
		owner = Escape(z.Relative(h.Name))
	}
	text := fmt.Sprintf("%-15s %5d IN %-5s %s", owner, h.Ttl, rrtype, strings.ReplaceAll(data, "\n", `\010`))
	if behind != "" {
		text += " ;" + comment(behind)
	}
	return line{text, rr, at}
}

func steerName(owner string) string { return "_steer." + strings.TrimPrefix(owner, ".") }

// steerRecord returns the TXT record of a policy, in strings of at most 255 octets.
func steerRecord(of *dns.RR_Header, text string) dns.RR {
	var parts []string
	for part := range slices.Chunk([]byte(text), 255) {
		parts = append(parts, string(part))
	}
	h := dns.RR_Header{Name: steerName(of.Name), Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: of.Ttl}
	return &dns.TXT{Hdr: h, Txt: parts}
}
