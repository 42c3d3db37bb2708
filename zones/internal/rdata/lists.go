package rdata

import (
	"bytes"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// typeCode is a record type.
type typeCode struct{ number }

func (typeCode) parse(p *parser) (wrong string) {
	typ, ok := Type(p.next())
	if !ok {
		return "must be a type"
	}
	p.append(uint64(typ), 2)
	return ""
}

func (typeCode) text(to, octets, _ []byte) []byte { return appendType(to, uint16(value(octets))) }

// appendType appends a type in a form that every name server can read.
func appendType(to []byte, typ uint16) []byte {
	if IsCommon(typ) {
		return append(to, Name(typ)...)
	}
	return strconv.AppendInt(append(to, "TYPE"...), int64(typ), 10)
}

// typeList is a list of types, which may be empty. It has a bitmap for each window of 256 types (RFC 4034
// section 4.1.2).
type typeList struct{}

func (typeList) parse(p *parser) (wrong string) {
	var list []uint16
	for p.more() {
		typ, ok := Type(p.next())
		if !ok {
			return "must be types"
		}
		list = append(list, typ)
	}

	slices.Sort(list)
	p.wire = AppendBitmaps(p.wire, list)
	return ""
}

// AppendBitmaps appends the type bitmaps for sorted types (RFC 4034 section 4.1.2).
func AppendBitmaps(to []byte, types []uint16) []byte {
	for len(types) > 0 {
		window := types[0] >> 8
		var bitmap [32]byte
		size := 0
		for len(types) > 0 && types[0]>>8 == window {
			low := types[0] & 0xFF
			bitmap[low/8] |= 0x80 >> (low % 8)
			size = int(low/8) + 1
			types = types[1:]
		}

		to = append(append(to, byte(window), byte(size)), bitmap[:size]...)
	}
	return to
}

func (typeList) size(rest, _ []byte) int {
	last := -1
	for at := 0; at < len(rest); {
		if at+2 >= len(rest) {
			return -1
		}

		window, size := int(rest[at]), int(rest[at+1])
		at += 2 + size
		if window <= last || size == 0 || size > 32 || at > len(rest) || rest[at-1] == 0 {
			return -1
		}
		last = window
	}
	return len(rest)
}

func (typeList) text(to, octets, _ []byte) []byte {
	for at := 0; at < len(octets); {
		if at > 0 {
			to = append(to, ' ')
		}
		size := 2 + int(octets[at+1])
		to = appendTypes(to, uint16(octets[at])<<8, octets[at+2:at+size])
		at += size
	}
	return to
}

func appendTypes(to []byte, first uint16, bits []byte) []byte {
	for position := range setBits(bits) {
		to = append(appendType(to, first+uint16(position)), ' ')
	}
	return to[:len(to)-1]
}

// bitmap returns octets with these bits set, without trailing zero octets.
func bitmap(positions []int) []byte {
	if len(positions) == 0 {
		return nil
	}
	bits := make([]byte, slices.Max(positions)/8+1)
	for _, position := range positions {
		bits[position/8] |= 0x80 >> (position % 8)
	}
	return bits
}

// setBits returns the positions of the bits that are set.
func setBits(bits []byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		for position := range len(bits) * 8 {
			if bits[position/8]&(0x80>>(position%8)) != 0 && !yield(position) {
				return
			}
		}
	}
}

// oldTypeList is one or more types up to 127, as a bitmap (RFC 2535 section 5.2).
type oldTypeList struct{}

func (oldTypeList) parse(p *parser) (wrong string) {
	var positions []int
	for first := true; first || p.more(); first = false {
		typ, ok := Type(p.next())
		if !ok || typ == 0 || typ > 127 {
			return "must be types up to TYPE127"
		}
		positions = append(positions, int(typ))
	}

	p.wire = append(p.wire, bitmap(positions)...)
	return ""
}

func (oldTypeList) size(rest, _ []byte) int {
	if len(rest) == 0 || len(rest) > 16 || rest[0]&0x80 != 0 || rest[len(rest)-1] == 0 {
		return -1
	}
	return len(rest)
}

func (oldTypeList) text(to, octets, _ []byte) []byte { return appendTypes(to, 0, octets) }

// services are the ports of any number of services, as a bitmap (RFC 1035 section 3.4.2).
type services struct{}

// ports maps the service names that a WKS record may use to their ports. It has the services of RFC 1010 that are still
// known, and some later ones.
var ports = map[string]int{
	"echo": 7, "discard": 9, "systat": 11, "daytime": 13, "netstat": 15, "qotd": 17, "chargen": 19, "ftp-data": 20,
	"ftp": 21, "ssh": 22, "telnet": 23, "smtp": 25, "time": 37, "rlp": 39, "nameserver": 42, "whois": 43,
	"domain": 53, "bootps": 67, "bootpc": 68, "tftp": 69, "gopher": 70, "finger": 79, "http": 80, "kerberos": 88,
	"hostnames": 101, "iso-tsap": 102, "pop2": 109, "pop3": 110, "sunrpc": 111, "auth": 113, "nntp": 119, "ntp": 123,
	"imap2": 143, "imap": 143, "snmp": 161, "bgp": 179, "ldap": 389, "https": 443,
}

func (services) parse(p *parser) (wrong string) {
	var positions []int
	for p.more() {
		word := p.next()
		port, known := ports[strings.ToLower(word)]
		if !known {
			number, err := strconv.ParseUint(word, 10, 16)
			if err != nil {
				return "must be a port up to 65535, or the name of a service"
			}
			port = int(number)
		}

		positions = append(positions, port)
	}

	p.wire = append(p.wire, bitmap(positions)...)
	return ""
}

func (services) size(rest, _ []byte) int {
	if len(rest) > 1<<16/8 {
		return -1
	}
	return len(rest)
}

func (services) text(to, octets, _ []byte) []byte {
	if len(octets) > 0 && octets[len(octets)-1] == 0 { // valid, but text cannot express a zero octet at the end
		return nil
	}

	for port := range setBits(octets) {
		to = append(strconv.AppendInt(to, int64(port), 10), ' ')
	}
	if len(octets) > 0 {
		to = to[:len(to)-1]
	}
	return to
}

// prefixes is a list of address prefixes, which may be empty. Excluded ones have a ! (RFC 3123): !1:192.0.2.0/24.
type prefixes struct{}

// families maps the text of an address family to its number and its address size.
var families = map[string]struct {
	number uint64
	size   int
}{"1": {1, 4}, "2": {2, 16}}

func (prefixes) parse(p *parser) (wrong string) {
	for p.more() {
		word, excluded := strings.CutPrefix(p.next(), "!")
		number, text, _ := strings.Cut(word, ":")
		family := families[number]
		prefix, err := netip.ParsePrefix(text)
		if addr := prefix.Addr(); err != nil || addr.BitLen() != family.size*8 {
			return "must be prefixes like 1:192.0.2.0/24 and !2:2001:db8::/32"
		}

		octets := bytes.TrimRight(prefix.Addr().AsSlice(), "\x00")

		p.append(family.number, 2)
		count := byte(len(octets))
		if excluded {
			count |= 0x80
		}
		p.wire = append(append(p.wire, byte(prefix.Bits()), count), octets...)
	}
	return ""
}

func (prefixes) size(rest, _ []byte) int {
	for at := 0; at < len(rest); {
		if at+4 > len(rest) {
			return -1
		}

		count := int(rest[at+3] & 0x7F)
		at += 4 + count
		if at > len(rest) || count > 0 && rest[at-1] == 0 {
			return -1
		}
	}
	return len(rest)
}

func (prefixes) text(to, octets, _ []byte) []byte {
	for len(octets) > 0 {
		number := strconv.FormatUint(value(octets[:2]), 10)
		bits, count := int(octets[2]), int(octets[3]&0x7F)
		family := families[number]
		if count > family.size || bits > family.size*8 || family.size == 0 {
			return nil
		}

		if octets[3]&0x80 != 0 {
			to = append(to, '!')
		}

		whole := make([]byte, family.size)
		copy(whole, octets[4:4+count])
		addr, _ := netip.AddrFromSlice(whole)
		to = append(append(to, number...), ':')
		to = addr.AppendTo(to)
		to = strconv.AppendInt(append(to, '/'), int64(bits), 10)

		if octets = octets[4+count:]; len(octets) > 0 {
			to = append(to, ' ')
		}
	}
	return to
}
