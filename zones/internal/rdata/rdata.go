// Package rdata converts the data of records between the words of a zone file and the octets of a message. It has a
// table with one line for each type. It knows nothing about files and zones.
package rdata

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
)

// Word is a word of a zone file, with escapes but without quotes. A quote begins or ends a word even without blanks:
// a"b"c has three words, and alpn="h2" has alpn= and a quoted h2.
type Word struct {
	Text   string
	Quoted bool
	Line   int // line within the entry, from 0
}

// Error says what is wrong with rdata.
type Error struct {
	Word   int    // index of the wrong word; if a word is missing, the number of words
	Field  string // name as in the RFC, such as "serial"; "": the whole rdata
	Reason string // for example "must be a number up to 65535"
}

func (e *Error) Error() string {
	if e.Field == "" {
		return e.Reason
	}
	return e.Field + ": " + e.Reason
}

// maxRData is the maximum size of rdata in octets.
const maxRData = 1<<16 - 1

// Parse converts the rdata of a record from text to wire form, with uncompressed names. words are the words after the
// type. origin completes relative names, and must be in wire form. All types can also be written as unknown types: \# 4
// c0000201 (RFC 3597 section 5).
func Parse(typ uint16, words []Word, origin string) (string, error) {
	wire, err := new(Parser).Parse(typ, words, origin)
	return string(wire), err
}

// Parser parses one record after another, and reuses its memory.
type Parser struct{ parser parser }

// Parse does the same as the function Parse. The next call overwrites the result.
func (r *Parser) Parse(typ uint16, words []Word, origin string) ([]byte, error) {
	p := &r.parser
	*p = parser{words: words, origin: origin, wire: p.wire[:0]}
	if len(words) > 0 && words[0].Text == `\#` && !words[0].Quoted {
		return p.opaque(typ)
	}

	fields := fieldsOf(typ)
	if fields == nil {
		return nil, &Error{0, "", `must be \# LENGTH OCTETS, the only format of this type`}
	}

	for _, f := range fields {
		at := len(p.wire)
		wrong := f.parse(p)
		if p.missing {
			return nil, &Error{len(words), f.name, "missing"}
		}

		if wrong == "" && f.size(p.wire[at:], p.wire[:at]) < 0 {
			wrong = "invalid"
		}
		if wrong != "" {
			return nil, &Error{max(p.nextWord-1, 0), f.name, wrong}
		}
	}

	if p.more() {
		return nil, &Error{p.nextWord, "", "too many words"}
	}
	if len(p.wire) > maxRData {
		return nil, &Error{0, "", "more than 65535 octets"}
	}
	return p.wire, nil
}

// parser reads the words of one record, and appends its octets.
type parser struct {
	words    []Word
	nextWord int // index of the next word
	missing  bool
	origin   string
	wire     []byte
}

func (p *parser) more() bool { return p.nextWord < len(p.words) }

// next returns the next word, or "" if it is missing.
func (p *parser) next() string {
	if !p.more() {
		p.missing = true
		return ""
	}
	p.nextWord++
	return p.words[p.nextWord-1].Text
}

// opaque parses the format for unknown types.
func (p *parser) opaque(typ uint16) ([]byte, error) {
	p.next()
	size, err := strconv.ParseUint(p.next(), 10, 16)
	if err != nil {
		return nil, &Error{1, "length", "must be a number up to 65535"}
	}

	if wrong := (octets{hexadecimal}).parse(p); p.more() || wrong != "" && size > 0 {
		return nil, &Error{p.nextWord - 1, "octets", wrong}
	}
	if len(p.wire) != int(size) {
		return nil, &Error{1, "length", fmt.Sprintf("it is %d, but %d octets follow", size, len(p.wire))}
	}

	if err := Check(typ, p.wire); err != nil {
		return nil, err
	}
	return p.wire, nil
}

// Text returns rdata as in a zone file, on one line with absolute names. It returns false if the rdata can be written
// only as an unknown type.
func Text(typ uint16, rdata string) (string, bool) {
	text := make([]byte, 0, 64)
	readable := fieldsOf(typ) != nil
	err := walk(typ, []byte(rdata), func(f field, octets, before []byte) {
		if !readable {
			return
		}

		end := len(text)
		if end > 0 {
			text = append(text, ' ')
		}

		at := len(text)
		if text = f.text(text, octets, before); text == nil {
			readable = false
		} else if len(text) == at { // an empty field at the end
			text = text[:end]
		}
	})
	return string(text), readable && err == nil
}

// Opaque returns rdata in the format for unknown types (RFC 3597 section 5).
func Opaque(rdata string) string {
	if rdata == "" {
		return `\# 0`
	}
	return fmt.Sprintf(`\# %d %s`, len(rdata), hex.EncodeToString([]byte(rdata)))
}

// Check returns an error unless rdata in wire form, with uncompressed names, is valid for its type.
func Check(typ uint16, rdata []byte) error { return walk(typ, rdata, nil) }

// Names visits the names in valid rdata. canonical is true if the name is in lower case in the canonical form of the
// record (RFC 4034 section 6.2, RFC 6840 section 5.1).
func Names(typ uint16, rdata []byte, visit func(name []byte, canonical bool)) {
	_ = walk(typ, rdata, func(f field, octets, _ []byte) {
		if n, ok := f.kind.(domain); ok && len(octets) > 0 {
			visit(octets, n.canonical())
		}
	})
}

// HasNames reports whether rdata of the type has names that Names() visits.
func HasNames(typ uint16) bool {
	for _, f := range fieldsOf(typ) {
		if _, ok := f.kind.(domain); ok {
			return true
		}
	}
	return false
}

// walk visits the fields of rdata, each with its octets and the octets before it. It returns an error for the first
// invalid field. Unknown types have no fields.
func walk(typ uint16, rdata []byte, visit func(f field, octets, before []byte)) error {
	fields := fieldsOf(typ)
	if fields == nil {
		return nil
	}

	at := 0
	for _, f := range fields {
		size := f.size(rdata[at:], rdata[:at])
		if size < 0 {
			return truncatedError(f, len(rdata))
		}

		if visit != nil {
			visit(f, rdata[at:at+size], rdata[:at])
		}
		at += size
	}

	if at < len(rdata) {
		return &Error{0, "", "too many octets"}
	}
	return nil
}

// truncatedError returns the error for the field f, which cannot be read. octets is the size of the whole rdata.
func truncatedError(f field, octets int) *Error {
	if octets == 0 {
		return &Error{0, "", "no rdata"}
	}
	return &Error{0, f.name, "malformed or truncated"}
}

// Unpack returns the rdata in msg[from:to], with uncompressed names. Senders may compress names only in old types (RFC
// 3597 section 4). Unpack accepts compressed names in all types, because a pointer has no other meaning.
func Unpack(typ uint16, msg []byte, from, to int) (string, error) {
	if !HasNames(typ) {
		rdata := msg[from:to]
		return string(rdata), Check(typ, rdata)
	}

	rdata, whole := make([]byte, 0, 128), to-from
	for _, f := range fieldsOf(typ) {
		size := f.size(msg[from:to], rdata)
		if _, ok := f.kind.(domain); ok && size != 0 {
			rdata, size = appendCompressed(rdata, msg, from, to)
		} else if size > 0 {
			rdata = append(rdata, msg[from:from+size]...)
		}
		if size < 0 {
			return "", truncatedError(f, whole)
		}
		from += size
	}

	if from < to {
		return "", &Error{0, "", "too many octets"}
	}
	return string(rdata), nil
}

// AppendRecord appends a record as in a message, without compression (RFC 1035 section 4.1.3).
func AppendRecord[N ~string, D string | []byte](to []byte, owner N, typ, class uint16, ttl uint32, rdata D) []byte {
	to = append(to, owner...)
	to = binary.BigEndian.AppendUint16(to, typ)
	to = binary.BigEndian.AppendUint16(to, class)
	to = binary.BigEndian.AppendUint32(to, ttl)
	to = binary.BigEndian.AppendUint16(to, uint16(len(rdata)))
	return append(to, rdata...)
}
