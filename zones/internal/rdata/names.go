package rdata

import (
	"fmt"
	"strings"
)

const (
	maxName  = 255 // octets of a name (RFC 1035 section 2.3.4)
	maxLabel = 63
)

// domain is a field that is one name.
type domain interface{ canonical() bool }

// name is a field with a domain name. Its value is true if the canonical form of the record has the name in lower case
// (RFC 4034 section 6.2, RFC 6840 section 5.1).
type name bool

const (
	oldName = name(true)
	newName = name(false)
)

func (n name) canonical() bool { return bool(n) }

func (name) parse(p *parser) (wrong string) {
	word := p.next()
	if word == "@" {
		p.wire = append(p.wire, p.origin...)
		return ""
	}
	p.wire, wrong = AppendName(p.wire, word, p.origin)
	return wrong
}

func (name) size(rest, _ []byte) int { return NameSize(rest) }

// NameSize returns the size of the name at the start of wire data, or -1 if there is none.
func NameSize(wire []byte) int {
	for at := 0; at < min(len(wire), maxName); at += 1 + int(wire[at]) {
		switch {
		case wire[at] == 0:
			return at + 1
		case wire[at] > maxLabel:
			return -1
		}
	}
	return -1
}

func (name) text(to, octets, _ []byte) []byte { return AppendNameText(to, octets) }

// names are any number of names at the end of rdata.
type names struct{}

func (names) parse(p *parser) (wrong string) {
	for p.more() && wrong == "" {
		wrong = newName.parse(p)
	}
	return wrong
}

func (names) size(rest, _ []byte) int {
	for at := 0; at < len(rest); {
		size := NameSize(rest[at:])
		if size < 0 {
			return -1
		}
		at += size
	}
	return len(rest)
}

func (names) text(to, octets, _ []byte) []byte {
	for at := 0; at < len(octets); {
		if at > 0 {
			to = append(to, ' ')
		}
		size := NameSize(octets[at:])
		to = AppendNameText(to, octets[at:at+size])
		at += size
	}
	return to
}

// AppendName appends the wire form of a name. If the name has no final dot, it adds the origin, which must be in wire
// form. The error says what is wrong with the name.
func AppendName(to []byte, s, origin string) (_ []byte, wrong string) {
	if s == "" {
		return to, "an empty text is no domain name"
	}

	start := len(to)
	if s == "." {
		return append(to, 0), ""
	}

	label := start // offset of the length octet of the current label
	to = append(to, 0)
	for i := 0; i < len(s); {
		c, size := s[i], 1
		if c == '.' {
			if wrong = closeLabel(to, label); wrong != "" {
				return to, wrong
			}
			label = len(to)
			to = append(to, 0)
			i++
			continue
		}

		if c == '\\' {
			if c, size, wrong = unescape(s[i:]); wrong != "" {
				return to, wrong
			}
		}
		to = append(to, c)
		i += size
	}

	if label < len(to)-1 { // no dot at the end
		if wrong = closeLabel(to, label); wrong != "" {
			return to, wrong
		}
		to = append(to, origin...)
	}

	if size := len(to) - start; size > maxName {
		return to, fmt.Sprintf("a name of %d octets, more than %d", size, maxName)
	}
	return to, ""
}

// closeLabel sets wire[at], the length octet of the last label in wire. If that label is empty or too long, wrong says
// so.
func closeLabel(wire []byte, at int) (wrong string) {
	switch n := len(wire) - at - 1; {
	case n == 0:
		return "an empty label"
	case n > maxLabel:
		return fmt.Sprintf("a label of %d octets, more than %d", n, maxLabel)
	default:
		wire[at] = byte(n)
		return ""
	}
}

// unescape parses \X or \DDD (RFC 1035 section 5.1).
func unescape(s string) (c byte, size int, wrong string) {
	if len(s) == 1 {
		return 0, 0, `a \ at the end`
	}
	if !isDigit(s[1]) {
		return s[1], 2, ""
	}

	if len(s) < 4 || !isDigit(s[2]) || !isDigit(s[3]) {
		return 0, 0, `a \ before a digit needs three digits`
	}
	value := int(s[1]-'0')*100 + int(s[2]-'0')*10 + int(s[3]-'0')
	if value > 255 {
		return 0, 0, `a \ before a digit needs three digits, up to 255`
	}
	return byte(value), 4, ""
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// AppendNameText appends a name as in a zone file, with a final dot.
func AppendNameText(to, wire []byte) []byte {
	if len(wire) == 1 {
		return append(to, '.')
	}

	for len(wire) > 0 && wire[0] != 0 && int(wire[0]) < len(wire) {
		to = appendEscaped(to, wire[1:1+int(wire[0])], `."\();@$`, ' ')
		to = append(to, '.')
		wire = wire[1+int(wire[0]):]
	}
	return to
}

// appendEscaped appends octets as text, with a \ before each character in special. Control characters and octets
// outside ASCII become \DDD. If the argument above is ' ', blanks become \DDD, too.
func appendEscaped(to, octets []byte, special string, above byte) []byte {
	for _, c := range octets {
		switch {
		case c <= above || c >= 0x7f:
			to = append(to, '\\', '0'+c/100, '0'+c/10%10, '0'+c%10)
		case strings.IndexByte(special, c) >= 0:
			to = append(to, '\\', c)
		default:
			to = append(to, c)
		}
	}
	return to
}

// UnpackName returns the uncompressed name at an offset of a message, and how many octets the name takes there. For an
// invalid name, this number is -1.
func UnpackName(msg []byte, at int) (wire string, size int) {
	var room [maxName]byte
	name, size := appendCompressed(room[:0], msg, at, len(msg))
	return string(name), size
}

// appendCompressed appends the name in msg[from:end] without compression. It returns how many octets the name takes
// there, up to the end of its first pointer, or -1 if the name is invalid.
func appendCompressed(to, msg []byte, from, end int) (_ []byte, size int) {
	start, at := len(to), from
	for at < end && len(to)-start < maxName {
		switch length := int(msg[at]); {
		case length == 0:
			if size == 0 {
				size = at + 1 - from
			}
			return append(to, 0), size
		case length <= maxLabel && at+1+length < end:
			to = append(to, msg[at:at+1+length]...)
			at += 1 + length
		case length >= 0xC0 && at+1 < end:
			target := (length&0x3F)<<8 | int(msg[at+1])
			if target >= at {
				return to, -1 // pointers must lead backwards: others could form an endless loop
			}
			if size == 0 {
				size = at + 2 - from
			}
			at, end = target, at
		default:
			return to, -1
		}
	}
	return to, -1
}
