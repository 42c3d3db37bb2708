package rdata

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// field is a part of rdata.
type field struct {
	name string // as in the RFC
	kind
}

// kind is the format of a field.
type kind interface {
	// parse reads the words of the field and appends its octets, or returns what is wrong.
	parse(p *parser) (wrong string)
	// size returns the size of the field at the start of rest, or -1 if the field is invalid. The format of some fields
	// depends on the octets before them.
	size(rest, before []byte) int
	// text appends the words for octets. It returns nil if they can be written only as an unknown type.
	text(to, octets, before []byte) []byte
}

// number is a field with an unsigned number. Its value is the size of the field in octets.
type number int

// append appends a value as a number of this many octets.
func (p *parser) append(v uint64, size int) {
	p.wire = append(p.wire, binary.BigEndian.AppendUint64(make([]byte, 0, 8), v)[8-size:]...)
}

func (n number) size(rest, _ []byte) int { return sizeIfPresent(rest, int(n)) }

// sizeIfPresent returns size if rest has at least that many octets, otherwise -1.
func sizeIfPresent(rest []byte, size int) int {
	if len(rest) < size {
		return -1
	}
	return size
}

func (n number) text(to, octets, _ []byte) []byte { return strconv.AppendUint(to, value(octets), 10) }

// value returns the number in these octets.
func value(octets []byte) (v uint64) {
	for _, c := range octets {
		v = v<<8 | uint64(c)
	}
	return v
}

// namedNumber is a numeric field whose values have names. A zone file may have the number, a name in any letter case,
// or several names joined by |.
type namedNumber struct {
	number
	names map[string]uint64
}

func (n namedNumber) parse(p *parser) (wrong string) {
	wrong = n.number.parse(p)
	if wrong == "" || p.missing {
		return wrong
	}

	sum := uint64(0)
	for one := range strings.SplitSeq(strings.ToUpper(p.words[p.nextWord-1].Text), "|") {
		v, known := n.names[one]
		if !known {
			return wrong + ", or its name"
		}
		sum |= v
	}

	p.append(sum, int(n.number))
	return ""
}

// seconds is a number of seconds. A zone file may also use units: 1h30m.
type seconds struct{ number }

func (t seconds) parse(p *parser) (wrong string) {
	if t.number.parse(p) == "" || p.missing {
		return ""
	}

	seconds, ok := Seconds(p.words[p.nextWord-1].Text)
	if !ok {
		return "must be seconds, or a time like 1h30m"
	}
	p.append(uint64(seconds), 4)
	return ""
}

// Seconds parses a time in seconds or with units: 3600, 1h, 1W2d.
func Seconds(s string) (seconds uint32, ok bool) {
	sum, number := uint64(0), uint64(0)
	for i, c := range []byte(s) {
		if isDigit(c) {
			if number = 10*number + uint64(c-'0'); number > 1<<32-1 {
				return 0, false
			}
			continue
		}

		unit := uint64(0)
		switch c | 0x20 {
		case 's':
			unit = 1
		case 'm':
			unit = 60
		case 'h':
			unit = 3600
		case 'd':
			unit = 24 * 3600
		case 'w':
			unit = 7 * 24 * 3600
		}

		if sum += number * unit; unit == 0 || i == 0 || !isDigit(s[i-1]) || sum > 1<<32-1 {
			return 0, false
		}
		number = 0
	}

	sum += number
	return uint32(sum), s != "" && sum <= 1<<32-1
}

// date is a time in seconds since 1970, modulo 2^32 (RFC 4034 section 3.1.5), or YYYYMMDDHHmmSS.
type date struct{ number }

const dateForm = "20060102150405"

func (d date) parse(p *parser) (wrong string) {
	if d.number.parse(p) == "" || p.missing {
		return ""
	}

	t, err := time.Parse(dateForm, p.words[p.nextWord-1].Text)
	if err != nil {
		return "must be a time as YYYYMMDDHHmmSS, or the seconds since 1970"
	}
	p.append(uint64(t.Unix()), 4)
	return ""
}

func (date) text(to, octets, _ []byte) []byte {
	return time.Unix(int64(value(octets)), 0).UTC().AppendFormat(to, dateForm)
}

// address is an IP address of 4 or 16 octets.
type address int

func (a address) parse(p *parser) (wrong string) {
	addr, err := netip.ParseAddr(p.next())
	if err != nil || addr.BitLen() != int(a)*8 || addr.Zone() != "" {
		return fmt.Sprintf("must be an IPv%d address", map[address]int{ip4: 4, ip6: 6}[a])
	}
	p.wire = append(p.wire, addr.AsSlice()...)
	return ""
}

func (a address) size(rest, _ []byte) int { return sizeIfPresent(rest, int(a)) }

func (address) text(to, octets, _ []byte) []byte {
	addr, _ := netip.AddrFromSlice(octets)
	return addr.AppendTo(to)
}

// hexGroups are octets in hexadecimal groups: 00-00-5e-00-53-2a.
type hexGroups struct {
	count, octets int // number of groups, and of octets in each group
	between       string
}

func (g hexGroups) parse(p *parser) (wrong string) {
	parts := strings.Split(p.next(), g.between)
	for _, part := range parts {
		v, err := strconv.ParseUint(part, 16, g.octets*8)
		if err != nil || len(parts) != g.count {
			return fmt.Sprintf("must be %d groups of %d hexadecimal digits with %s between them", g.count, g.octets*2,
				g.between)
		}
		p.append(v, g.octets)
	}
	return ""
}

func (g hexGroups) size(rest, _ []byte) int { return sizeIfPresent(rest, g.count*g.octets) }

func (g hexGroups) text(to, octets, _ []byte) []byte {
	for i := range g.count {
		if i > 0 {
			to = append(to, g.between...)
		}
		to = hex.AppendEncode(to, octets[i*g.octets:(i+1)*g.octets])
	}
	return to
}

// optional is a field at the end that may be missing.
type optional struct{ kind }

func (o optional) parse(p *parser) (wrong string) {
	if !p.more() {
		return ""
	}
	return o.kind.parse(p)
}

func (o optional) size(rest, before []byte) int {
	if len(rest) == 0 {
		return 0
	}
	return o.kind.size(rest, before)
}

func (o optional) text(to, octets, before []byte) []byte {
	if len(octets) == 0 {
		return to
	}
	return o.kind.text(to, octets, before)
}

func (n number) parse(p *parser) (wrong string) {
	v, err := strconv.ParseUint(p.next(), 10, int(n)*8)
	if err != nil {
		return fmt.Sprintf("must be a number up to %d", uint64(1)<<(n*8)-1)
	}
	p.append(v, int(n))
	return ""
}

// charString is a length octet, and a string of up to 255 octets.
type charString struct{}

func (charString) parse(p *parser) (wrong string) {
	at := len(p.wire)
	p.wire = append(p.wire, 0)
	if wrong = p.string(); wrong == "" && len(p.wire)-at-1 > 255 {
		return "a string longer than 255 octets"
	}
	p.wire[at] = byte(len(p.wire) - at - 1)
	return wrong
}

// string appends the next word without its escapes.
func (p *parser) string() (wrong string) {
	for word := p.next(); word != ""; {
		at := strings.IndexByte(word, '\\')
		if at < 0 {
			p.wire = append(p.wire, word...)
			break
		}

		c, size, wrong := unescape(word[at:])
		if wrong != "" {
			return wrong
		}
		p.wire = append(append(p.wire, word[:at]...), c)
		word = word[at+size:]
	}
	return ""
}

func (charString) size(rest, _ []byte) int {
	if len(rest) == 0 {
		return -1
	}
	return sizeIfPresent(rest, 1+int(rest[0]))
}

func (charString) text(to, octets, _ []byte) []byte { return appendQuoted(to, octets[1:]) }

func appendQuoted(to, octets []byte) []byte {
	return append(appendEscaped(append(to, '"'), octets, `"\`, ' '-1), '"')
}

// charStrings is a list of one or more strings. Strings of more than 255 octets are split.
type charStrings struct{}

func (charStrings) parse(p *parser) (wrong string) {
	for first := true; first || p.more(); first = false {
		at := len(p.wire)
		p.wire = append(p.wire, 0)
		if wrong = p.string(); wrong != "" {
			return wrong
		}
		if size := len(p.wire) - at - 1; size <= 255 {
			p.wire[at] = byte(size)
			continue
		}

		whole := slices.Clone(p.wire[at+1:])
		p.wire = p.wire[:at]
		for part := range slices.Chunk(whole, 255) {
			p.wire = append(append(p.wire, byte(len(part))), part...)
		}
	}
	return ""
}

func (charStrings) size(rest, _ []byte) int {
	at := 0
	for first := true; first || at < len(rest); first = false {
		size := charString{}.size(rest[at:], nil)
		if size < 0 {
			return -1
		}
		at += size
	}
	return at
}

func (charStrings) text(to, octets, _ []byte) []byte {
	for at := 0; at < len(octets); {
		if at > 0 {
			to = append(to, ' ')
		}
		size := 1 + int(octets[at])
		to = appendQuoted(to, octets[at+1:at+size])
		at += size
	}
	return to
}

// tag is a string that is not empty, and written without quotes.
type tag struct{ charString }

func (tag) size(rest, _ []byte) int {
	if size := (charString{}).size(rest, nil); size != 1 {
		return size
	}
	return -1
}

func (tag) text(to, octets, _ []byte) []byte {
	for _, c := range octets[1:] {
		if !isDigit(c) && (c < 'a' || c > 'z') { // NSD accepts no other characters
			return nil
		}
	}
	return append(to, octets[1:]...)
}

// longString is a string of any length up to the end of the rdata.
type longString struct{}

func (longString) parse(p *parser) (wrong string) { return p.string() }

func (longString) size(rest, _ []byte) int { return len(rest) }

func (longString) text(to, octets, _ []byte) []byte { return appendQuoted(to, octets) }

// encoding writes octets as letters and digits.
type encoding struct {
	name   string
	decode func(to []byte, text string) ([]byte, error)
	encode func(to, octets []byte) []byte
}

var (
	hexadecimal = &encoding{"hexadecimal",
		func(to []byte, text string) ([]byte, error) { return hex.AppendDecode(to, []byte(text)) },
		func(to, octets []byte) []byte { return append(to, strings.ToUpper(hex.EncodeToString(octets))...) }}
	base64s = &encoding{"base64",
		func(to []byte, text string) ([]byte, error) { return base64.StdEncoding.AppendDecode(to, []byte(text)) },
		base64.StdEncoding.AppendEncode}
	base32s = &encoding{"base32",
		func(to []byte, text string) ([]byte, error) {
			return base32hex.AppendDecode(to, []byte(strings.ToUpper(text)))
		},
		base32hex.AppendEncode}
	base32hex = base32.HexEncoding.WithPadding(base32.NoPadding) // RFC 5155 section 3.3
)

// octets is a field with all octets up to the end of the rdata, written in any number of words. If the record has other
// fields, this one may be empty. A record without its key or digest must not prevent the zone from being served.
type octets struct{ *encoding }

func (o octets) parse(p *parser) (wrong string) {
	var text strings.Builder
	for first := p.nextWord == 0; first || p.more(); first = false {
		text.WriteString(p.next())
	}

	var err error
	if p.wire, err = o.decode(p.wire, text.String()); err != nil {
		return "must be " + o.name
	}
	return ""
}

func (octets) size(rest, before []byte) int {
	if len(rest)+len(before) == 0 {
		return -1
	}
	return len(rest)
}

func (o octets) text(to, octets, _ []byte) []byte {
	if len(octets) == 0 { // other servers cannot read an empty field
		return nil
	}
	return o.encode(to, octets)
}

// sizedOctets has a length octet and up to 255 octets, written as one word. The word "-" means that there are none.
type sizedOctets struct{ *encoding }

func (c sizedOctets) parse(p *parser) (wrong string) {
	at := len(p.wire)
	p.wire = append(p.wire, 0)
	text := p.next()
	if text == "-" {
		return ""
	}

	var err error
	p.wire, err = c.decode(p.wire, text)
	if size := len(p.wire) - at - 1; err != nil || size > 255 {
		return "must be up to 255 octets as " + c.name
	}
	p.wire[at] = byte(len(p.wire) - at - 1)
	return ""
}

func (sizedOctets) size(rest, _ []byte) int { return charString{}.size(rest, nil) }

func (c sizedOctets) text(to, octets, _ []byte) []byte {
	if len(octets) == 1 {
		return append(to, '-')
	}
	return c.encode(to, octets[1:])
}

// hinfoSystem joins all remaining words to one string, because many HINFO records lack quotes.
type hinfoSystem struct{ charString }

func (hinfoSystem) parse(p *parser) (wrong string) {
	var rest []string
	for p.more() {
		rest = append(rest, p.next())
	}

	one := parser{words: []Word{{Text: strings.Join(rest, " ")}}}
	wrong = charString{}.parse(&one)
	p.wire = append(p.wire, one.wire...)
	return wrong
}

// dashOctets are octets up to the end of the rdata, with "-" for none.
type dashOctets struct{ octets }

func (d dashOctets) parse(p *parser) (wrong string) {
	if p.more() && p.words[p.nextWord].Text == "-" {
		p.next()
		return ""
	}
	return d.octets.parse(p)
}

func (d dashOctets) text(to, octets, before []byte) []byte {
	if len(octets) == 0 {
		return append(to, '-')
	}
	return d.octets.text(to, octets, before)
}
