package rdata

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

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
