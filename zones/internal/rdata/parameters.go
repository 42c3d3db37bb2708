package rdata

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// parameter is a parameter of a service (RFC 9460 section 2.2): a key and the size of the value, with two octets each,
// and then the value.
type parameter struct {
	key  uint16
	name string
	list bool // the parameter has several values, separated by commas
	kind      // format of each value; nil: the parameter has no value
}

// parameterKinds has the keys with names. For keys newer than RFC 9460, the output has numbers, because some servers do
// not know their names.
var parameterKinds = []parameter{
	{0, "mandatory", true, parameterKey{}},
	{1, "alpn", true, protocol{}},
	{2, "no-default-alpn", false, nil},
	{3, "port", false, number(2)},
	{4, "ipv4hint", true, ip4},
	{5, "ech", false, octets{base64s}},
	{6, "ipv6hint", true, ip6},
	{7, "dohpath", false, longString{}},
	{8, "ohttp", false, nil},
}

// parameterOf returns the parameter with this key. An unknown parameter accepts any value.
func parameterOf(key uint16) parameter {
	if int(key) < len(parameterKinds) {
		return parameterKinds[key]
	}
	return parameter{key, "key" + strconv.Itoa(int(key)), false, longString{}}
}

// keyOf returns the key with this name. key7 is another name for dohpath.
func keyOf(name string) (key uint16, ok bool) {
	if at := slices.IndexFunc(parameterKinds, func(p parameter) bool { return p.name == name }); at >= 0 {
		return uint16(at), true
	}

	digits, ok := strings.CutPrefix(name, "key")
	n, err := strconv.ParseUint(digits, 10, 16)
	return uint16(n), ok && err == nil
}

// parameters are any number of parameters, sorted by key.
type parameters struct{}

func (parameters) parse(p *parser) (wrong string) {
	type found struct {
		key   uint16
		value []byte
	}

	var all []found
	for p.more() {
		name, value, given := strings.Cut(p.next(), "=")
		if given && value == "" && p.more() && p.words[p.nextWord].Quoted {
			value = p.next()
		}

		key, ok := keyOf(name)
		if !ok {
			return fmt.Sprintf("unknown parameter %s: must be like alpn=h2, port=443 or key700=text", name)
		}
		kind := parameterOf(key)
		if kind.name != name { // the key was written as a number, so its value has no special format
			kind.kind, kind.list = longString{}, false
		}

		octets, ok := kind.parseValue(value)
		if !ok || !parameterOf(key).isValid(octets) {
			return "invalid value for " + name
		}

		if slices.ContainsFunc(all, func(f found) bool { return f.key == key }) {
			return name + " is given twice"
		}
		all = append(all, found{key, octets})
	}

	slices.SortFunc(all, func(a, b found) int { return cmp.Compare(a.key, b.key) })
	for _, one := range all {
		p.append(uint64(one.key), 2)
		p.append(uint64(len(one.value)), 2)
		p.wire = append(p.wire, one.value...)
	}
	return ""
}

// parseValue returns the octets of a value, which is written with escapes.
func (param parameter) parseValue(text string) (octets []byte, ok bool) {
	whole := parser{words: []Word{{Text: text}}}
	if wrong := whole.string(); wrong != "" || param.kind == nil {
		return nil, wrong == "" && text == ""
	}

	values := []string{string(whole.wire)}
	if param.list {
		values = split(values[0])
	}

	p := parser{}
	for _, value := range values {
		p.words = append(p.words, Word{Text: strings.ReplaceAll(value, `\`, `\\`)})
	}
	for p.more() {
		if wrong := param.parse(&p); wrong != "" {
			return nil, false
		}
	}

	if param.key == 0 && param.list {
		sortKeys(p.wire)
	}
	return p.wire, true
}

// split splits a list. A \ in the list quotes the next character (RFC 9460 appendix A.1).
func split(list string) []string {
	values := []string{""}
	for i := 0; i < len(list); i++ {
		if list[i] == ',' {
			values = append(values, "")
			continue
		}

		if list[i] == '\\' && i+1 < len(list) {
			i++
		}
		values[len(values)-1] += list[i : i+1]
	}
	return values
}

// sortKeys sorts keys of two octets.
func sortKeys(keys []byte) {
	byValue := func(a, b []byte) int { return cmp.Compare(value(a), value(b)) }
	parts := slices.SortedFunc(slices.Chunk(slices.Clone(keys), 2), byValue)
	copy(keys, slices.Concat(parts...))
}

// isValid reports whether a value is valid for its key. A list of mandatory keys must be sorted, without duplicates
// (RFC 9460 section 8).
func (param parameter) isValid(octets []byte) bool {
	if param.kind == nil {
		return len(octets) == 0
	}

	if param.key == 0 {
		last := -1
		for key := range slices.Chunk(octets, 2) {
			if int(value(key)) <= last {
				return false
			}
			last = int(value(key))
		}
	}

	for first := true; first || len(octets) > 0 && param.list; first = false {
		size := param.kind.size(octets, nil)
		if size < 0 {
			return false
		}
		octets = octets[size:]
	}
	return len(octets) == 0
}

func (parameters) size(rest, _ []byte) int {
	last := -1
	for at := 0; at < len(rest); {
		if at+4 > len(rest) {
			return -1
		}

		key, size := binary.BigEndian.Uint16(rest[at:]), int(binary.BigEndian.Uint16(rest[at+2:]))
		at += 4 + size
		if at > len(rest) || int(key) <= last || !parameterOf(key).isValid(rest[at-size:at]) {
			return -1
		}
		last = int(key)
	}
	return len(rest)
}

func (parameters) text(to, octets, _ []byte) []byte {
	for at := 0; at < len(octets); {
		if at > 0 {
			to = append(to, ' ')
		}

		one, size := parameterOf(binary.BigEndian.Uint16(octets[at:])), int(binary.BigEndian.Uint16(octets[at+2:]))
		at += 4 + size
		to = appendKey(to, one.key)
		if size > 0 {
			to = appendQuoted(append(to, '='), one.values(octets[at-size:at]))
		}
	}
	return to
}

// values returns the octets of a value as text. It adds only the escapes that a list needs.
func (param parameter) values(octets []byte) (text []byte) {
	if _, plain := param.kind.(longString); plain {
		return octets
	}

	for len(octets) > 0 {
		if len(text) > 0 {
			text = append(text, ',')
		}
		size := param.kind.size(octets, nil)
		text = param.kind.text(text, octets[:size], nil)
		octets = octets[size:]
	}
	return text
}

// protocol is a protocol identifier in a list.
type protocol struct{ tag }

func (protocol) text(to, octets, _ []byte) []byte {
	for _, c := range octets[1:] {
		if c == ',' || c == '\\' {
			to = append(to, '\\')
		}
		to = append(to, c)
	}
	return to
}

// parameterKey is the key of another parameter.
type parameterKey struct{}

func (parameterKey) parse(p *parser) (wrong string) {
	key, ok := keyOf(p.next())
	if !ok {
		return "must be names of parameters"
	}
	p.append(uint64(key), 2)
	return ""
}

func (parameterKey) size(rest, _ []byte) int { return sizeIfPresent(rest, 2) }

func (parameterKey) text(to, octets, _ []byte) []byte {
	return appendKey(to, binary.BigEndian.Uint16(octets))
}

func appendKey(to []byte, key uint16) []byte {
	if key <= 6 {
		return append(to, parameterKinds[key].name...)
	}
	return strconv.AppendInt(append(to, "key"...), int64(key), 10)
}
