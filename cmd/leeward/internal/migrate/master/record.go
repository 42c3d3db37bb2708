package master

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/steering"
)

// RR parses the record.
func (r Record) RR(ttl uint32) (dns.RR, error) {
	if _, known := dns.StringToType[r.Type]; !known && !strings.HasPrefix(r.Type, "TYPE") {
		return nil, r.At.Errorf("%s: unknown record type %q%s", r.Owner, r.Type, steering.Hint(r.Type, typeNames()))
	}
	if len(r.Data) == 0 {
		return nil, r.At.Errorf("%s %s: no data after the type", r.Owner, r.Type)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %d IN %s", r.Owner, ttl, r.Type)
	for _, word := range r.Data {
		b.WriteString(" " + strings.ReplaceAll(word.Raw, "\n", `\010`))
	}
	b.WriteByte('\n')
	parser := dns.NewZoneParser(strings.NewReader(b.String()), r.Origin, "")
	rr, ok := parser.Next()
	if err := parser.Err(); err != nil {
		return nil, r.At.Errorf("%s %s: %s", r.Owner, r.Type, reason(err))
	}
	if !ok {
		return nil, r.At.Errorf("%s %s: no data after the type", r.Owner, r.Type)
	}
	return rr, nil
}

// reason returns the text of a parser's error without the line number, because the parser sees only one line.
func reason(err error) string {
	text := strings.TrimPrefix(err.Error(), "dns: ")
	if i := strings.LastIndex(text, " at line: "); i >= 0 {
		text = text[:i]
	}
	return text
}

// Seconds returns the TTL of the record.
func (r Record) Seconds() (uint32, error) {
	if r.TTL == "" {
		return r.Default, nil
	}
	ttl, err := ParseTTL(r.TTL)
	if err != nil {
		return 0, r.At.Errorf("%s: %w", r.Owner, err)
	}
	return ttl, nil
}

func typeNames() []string { return slices.Sorted(maps.Keys(dns.StringToType)) }
