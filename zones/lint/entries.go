package lint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/textfile"
)

// entry checks the text of an entry for syntax that other servers do not accept.
func (c *check) entry(e zones.Entry) {
	say := func(of rule, what string, args ...any) {
		c.add(of, Place{File: e.File, Line: e.Line, What: fmt.Sprintf(what, args...)})
	}
	switch {
	case e.Saved != "":
		say(rule{"byte-order-mark", Warning, "other name servers refuse such a file",
			"save it as UTF-8 without a byte order mark if other servers read it"}, "the file is saved with %s", e.Saved)
	case e.CR:
		say(refusedByKnot(), "lines end in CR, as on Windows: save the file with LF")
	case e.Record == nil:
		c.directive(e, say)
	default:
		at := typeAt(e)
		if at < 0 {
			return
		}
		c.plainNames(e, at, say)
		c.longStrings(e, at, say)
		c.syntax(e, at, say)
	}
}

type sayer func(of rule, what string, args ...any)

func (c *check) directive(e zones.Entry, say sayer) {
	origin := rule{"relative-origin", Error, "Knot and NSD refuse the file",
		"write the full name with a dot at the end"}
	switch directive := strings.ToUpper(e.Words[0]); {
	case directive == "$GENERATE":
		say(rule{"generate", Warning, "only BIND and Leeward support it; NSD and Knot refuse the file",
			"write out the records if other servers read the file; zone transfers work either way"}, "$GENERATE")
	case (directive == "$ORIGIN" || directive == "$TTL") && slices.Contains(e.Quoted, true):
		say(refusedByBIND(), "the value of %s is in quotes, which only text may have", directive)
	case directive == "$TTL" && len(e.Words) == 2:
		checkTime(e.Words[1], say)
	case directive == "$ORIGIN" && len(e.Words) == 2 && e.Words[1] == "@":
		say(refusedByKnot(), "$ORIGIN @ changes nothing: remove it")
	case directive == "$ORIGIN" && len(e.Words) == 2 && !strings.HasSuffix(e.Words[1], "."):
		say(origin, "$ORIGIN %s has no dot at the end", e.Words[1])
	case directive == "$INCLUDE" && len(e.Words) == 3 && !strings.HasSuffix(e.Words[2], ".") && e.Words[2] != "@":
		say(origin, "the origin of $INCLUDE, %s, has no dot at the end", e.Words[2])
	}
}

// typeAt returns the index of the word with the record's type, or -1.
func typeAt(e zones.Entry) int {
	from := 1
	if e.Bare {
		from = 0
	}
	name := typeName(e.Record.Header().Rrtype)
	number := fmt.Sprintf("TYPE%d", e.Record.Header().Rrtype)
	for i := from; i < min(len(e.Words), from+3); i++ { // TTL and class may come before it
		if word := strings.ToUpper(e.Words[i]); word == name || word == number {
			return i
		}
	}
	return -1
}

// plainNames checks for names with characters that some servers refuse.
func (c *check) plainNames(e zones.Entry, at int, say sayer) {
	var names []string
	if !e.Bare && e.Words[0] != "@" {
		names = append(names, e.Words[0])
	}
	rdata := e.Words[at+1:]
	for _, i := range nameWords(e.Record.Header().Rrtype) {
		if i < len(rdata) && rdata[i] != "@" {
			names = append(names, rdata[i])
		}
	}
	for _, name := range names {
		sign := oddSign(name)
		asked, err := zones.ALabels(name)
		switch {
		case sign == 0, textfile.OddSign(name) != "": // the parser warns about these
		case err == nil && asked != name:
			say(rule{"unicode", Error, "clients ask for the ASCII form, and never find this name; Knot refuses the file", "write the ASCII form"},
				"%q is not ASCII: clients ask for %s", name, asked)
		case strings.Contains(name, "://"):
			say(rule{"url", Error, "DNS names hosts, not pages, so clients cannot use it; Knot refuses the file",
				"write only the host name with a dot at the end, and redirect on its web server"}, "%q is a URL, not a name", name)
		case strings.HasSuffix(name, ".@"):
			say(rule{"odd-at", Error, "@ means the origin only when it stands alone, and here it is a label; Knot refuses the file", "remove .@: names without a final dot are relative to the origin anyway"},
				"%q ends in @; %s is probably intended", name, strings.TrimSuffix(name, ".@"))
		default:
			say(rule{"odd-sign", Error, "Knot refuses the file; in the mailbox of an SOA, a dot stands for the @",
				`write \ before the character, or in a mailbox a dot instead of @`}, "%q contains %q without a backslash", name, sign)
		}
	}
}

// nameWords returns the positions of names in the record data of a type.
func nameWords(t uint16) []int {
	switch t {
	case dns.TypeNS, dns.TypeCNAME, dns.TypeDNAME, dns.TypePTR, dns.TypeNSEC, zones.TypeALIAS:
		return []int{0}
	case dns.TypeSOA, dns.TypeRP, dns.TypeMINFO:
		return []int{0, 1}
	case dns.TypeMX, dns.TypeAFSDB, dns.TypeKX, dns.TypeRT, dns.TypeLP, dns.TypeSVCB, dns.TypeHTTPS:
		return []int{1}
	case dns.TypeSRV:
		return []int{3}
	case dns.TypeNAPTR:
		return []int{5}
	default:
		return nil
	}
}

// oddSign returns the first character in a name that Knot requires to be escaped, or 0.
func oddSign(name string) rune {
	escape := false
	for _, c := range name {
		switch {
		case escape:
			escape = false
		case c == '\\':
			escape = true
		case strings.ContainsRune("!#$%&'+,:<=>?@[]^`{|}~", c), needsEscape(c):
			return c
		}
	}
	return 0
}

// longStrings checks for strings that the parser had to split, and for incomplete HINFO records.
func (c *check) longStrings(e zones.Entry, at int, say sayer) {
	switch t := e.Record.(type) {
	case *dns.TXT, *dns.SPF:
		for _, word := range e.Words[at+1:] {
			if n := octets(word); n > 255 && e.Words[at+1] != `\#` {
				say(rule{"long-string", Error, "BIND and NSD refuse the file",
					`split it into "first part" "second part"; applications join the parts`}, "a string has %d octets, the limit is 255", n)
			}
		}
	case *dns.HINFO:
		if len(e.Words) != at+3 && e.Words[min(at+1, len(e.Words)-1)] != `\#` {
			say(rule{"hinfo", Error, "BIND, Knot and NSD refuse the file", `write both: HINFO "cpu" "system"`},
				"HINFO has %d strings instead of two (%q)", len(e.Words)-at-1, t.Cpu)
		}
	}
}

// octets returns the length of a string. Each escape counts as one octet.
func octets(word string) int {
	n := 0
	for i := 0; i < len(word); n++ {
		switch {
		case word[i] == '\\' && i+3 < len(word) && word[i+1] >= '0' && word[i+1] <= '9':
			i += 4
		case word[i] == '\\':
			i += 2
		default:
			i++
		}
	}
	return n
}
