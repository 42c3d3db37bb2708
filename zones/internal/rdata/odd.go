package rdata

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// relayType is one octet that a zone file writes as two words (RFC 8777 section 4.2). The first says whether clients
// may also find relays in other ways. The second is the type of the relay.
type relayType struct{ number }

func (relayType) parse(p *parser) (wrong string) {
	discovery, kind := p.next(), p.next()
	n, err := strconv.ParseUint(kind, 10, 7)
	if err != nil || discovery != "0" && discovery != "1" {
		return "must be 0 or 1, and a number up to 127"
	}

	p.wire = append(p.wire, (discovery[0]-'0')<<7|byte(n))
	return ""
}

func (relayType) text(to, octets, _ []byte) []byte {
	return fmt.Appendf(to, "%d %d", octets[0]>>7, octets[0]&0x7F)
}

// gateway is a field that is empty, an address or a name. Some bits in the second octet of the rdata say which of these
// it is. The value of a gateway is the mask for these bits (RFC 4025 section 2.3, RFC 8777 section 4.2.3).
type gateway byte

func (g gateway) of(before []byte) kind {
	return [...]kind{emptyField{}, ip4, ip6, newName, unknown{}}[min(before[1]&byte(g), 4)]
}

func (g gateway) parse(p *parser) (wrong string) { return g.of(p.wire).parse(p) }

func (g gateway) size(rest, before []byte) int { return g.of(before).size(rest, before) }

func (g gateway) text(to, octets, before []byte) []byte { return g.of(before).text(to, octets, before) }

// emptyField is an empty field, which a zone file writes as a dot.
type emptyField struct{}

func (emptyField) parse(p *parser) (wrong string) {
	if p.next() != "." {
		return "must be a dot, because the type before it means none"
	}
	return ""
}

func (emptyField) size(_, _ []byte) int { return 0 }

func (emptyField) text(to, _, _ []byte) []byte { return append(to, '.') }

// unknown is a field without a text format. It has all octets up to the end of the rdata.
type unknown struct{}

func (unknown) parse(*parser) (wrong string) {
	return `the type before it is unknown: use \# LENGTH OCTETS`
}

func (unknown) size(rest, _ []byte) int { return len(rest) }

func (unknown) text(_, _, _ []byte) []byte { return nil }

// hostIdentity is the rdata of HIP up to the servers (RFC 8005 section 5): the size of the tag, the algorithm, the size
// of the key, the tag, and the key.
type hostIdentity struct{}

const identityHeader = 1 + 1 + 2

func (hostIdentity) parse(p *parser) (wrong string) {
	algorithm, err := strconv.ParseUint(p.next(), 10, 8)
	if err != nil {
		return "must be a number up to 255"
	}

	tag, err := hex.DecodeString(p.next())
	if err != nil || len(tag) > 255 {
		return "must be up to 255 octets as hexadecimal"
	}

	key, err := base64s.decode(nil, p.next())
	if err != nil || len(key) > maxRData {
		return "must be base64"
	}

	p.wire = append(p.wire, byte(len(tag)), byte(algorithm), byte(len(key)>>8), byte(len(key)))
	p.wire = append(append(p.wire, tag...), key...)
	return ""
}

func (hostIdentity) size(rest, _ []byte) int {
	if len(rest) < identityHeader {
		return -1
	}
	return sizeIfPresent(rest, identityHeader+int(rest[0])+int(value(rest[2:4])))
}

func (hostIdentity) text(to, octets, _ []byte) []byte {
	tag, key := octets[identityHeader:identityHeader+octets[0]], octets[identityHeader+octets[0]:]
	if len(tag) == 0 || len(key) == 0 {
		return nil
	}
	to = fmt.Appendf(to, "%d %X ", octets[1], tag)
	return base64s.encode(to, key)
}

// nsapAddress is hexadecimal after 0x, with dots anywhere (RFC 1706 section 7).
type nsapAddress struct{}

func (nsapAddress) parse(p *parser) (wrong string) {
	word, ok := strings.CutPrefix(strings.ToLower(strings.ReplaceAll(p.next(), ".", "")), "0x")
	octets, err := hex.DecodeString(word)
	if !ok || err != nil || len(octets) == 0 {
		return "must be 0x and hexadecimal digits, with optional dots"
	}

	p.wire = append(p.wire, octets...)
	return ""
}

func (nsapAddress) size(rest, _ []byte) int {
	if len(rest) == 0 {
		return -1
	}
	return len(rest)
}

func (nsapAddress) text(to, octets, _ []byte) []byte {
	return hex.AppendEncode(append(to, "0x"...), octets)
}

// atmAddress is the address of an ATM end system: + and a number, or hexadecimal digits, with dots anywhere.
type atmAddress struct{}

func (atmAddress) parse(p *parser) (wrong string) {
	word := strings.ReplaceAll(p.next(), ".", "")
	if number, ok := strings.CutPrefix(word, "+"); ok {
		p.wire = append(append(p.wire, 1), number...)
	} else {
		octets, err := hex.DecodeString(word)
		if err != nil {
			return "must be + and digits, or hexadecimal digits"
		}
		p.wire = append(append(p.wire, 0), octets...)
	}
	return ""
}

func (atmAddress) size(rest, _ []byte) int {
	if len(rest) < 2 || rest[0] == 1 && strings.Trim(string(rest[1:]), "0123456789") != "" {
		return -1
	}
	return len(rest)
}

func (atmAddress) text(to, octets, _ []byte) []byte {
	switch octets[0] {
	case 0:
		return hex.AppendEncode(to, octets[1:])
	case 1:
		return append(append(to, '+'), octets[1:]...)
	default:
		return nil
	}
}

// a6Suffix is the end of an IPv6 address. The octet before it says how many bits are missing at the start
// (RFC 2874 section 3.1).
type a6Suffix struct{}

func (a6Suffix) parse(p *parser) (wrong string) {
	bits := int(p.wire[0])
	if bits >= 128 {
		return ""
	}

	at := len(p.wire)
	if wrong = ip6.parse(p); wrong != "" {
		return wrong
	}

	p.wire = append(p.wire[:at], p.wire[at+bits/8:]...)
	p.wire[at] &= 0xFF >> (bits % 8)
	return ""
}

func (a6Suffix) size(rest, before []byte) int {
	if bits := int(before[0]); bits > 128 {
		return -1
	} else if size := 16 - bits/8; len(rest) < size || size > 0 && rest[0]&^(0xFF>>(bits%8)) != 0 {
		return -1
	} else {
		return size
	}
}

func (a6Suffix) text(to, octets, before []byte) []byte {
	if before[0] == 128 {
		return to
	}
	var whole [16]byte
	copy(whole[16-len(octets):], octets)
	return netip.AddrFrom16(whole).AppendTo(to)
}

// a6Prefix is the name of the A6 records that have the missing bits.
type a6Prefix struct{ name }

func (n a6Prefix) parse(p *parser) (wrong string) {
	if p.wire[0] == 0 {
		return ""
	}
	return n.name.parse(p)
}

func (n a6Prefix) size(rest, before []byte) int {
	if before[0] == 0 {
		return 0
	}
	return n.name.size(rest, before)
}

func (n a6Prefix) text(to, octets, before []byte) []byte {
	if before[0] == 0 {
		return to
	}
	return n.name.text(to, octets, before)
}

// location is the whole rdata of LOC (RFC 1876): a version octet, the size and two precisions, then latitude, longitude
// and altitude. Angles are in thousandths of an arc second, from the middle of their range. Altitudes are in
// centimetres, from the lowest possible one.
type location struct{}

const (
	locationSize = 16
	second       = 1000
	minute       = 60 * second
	degree       = 60 * minute
	middle       = 1 << 31
	lowest       = 100_000 * 100 // centimetres below the sea
)

func (location) parse(p *parser) (wrong string) {
	latitude, wrong := p.angle("NS", 90)
	if wrong != "" {
		return wrong
	}

	longitude, wrong := p.angle("EW", 180)
	if wrong != "" {
		return wrong
	}

	word, below := strings.CutPrefix(p.next(), "-")
	altitude, ok := metres(word)
	if below {
		altitude = -altitude
	}
	if altitude += lowest; !ok || altitude < 0 || altitude > 1<<32-1 {
		return "must be an altitude from -100000m to 42849672.95m"
	}

	sizes := [...]byte{0x12, 0x16, 0x13} // the defaults: 1m, 10000m, 10m
	for i := 0; i < len(sizes) && p.more(); i++ {
		size, ok := metres(p.next())
		exponent := 0
		for ; size >= 10; size /= 10 {
			exponent++
		}
		if !ok || exponent > 9 {
			return "must be a size or precision up to 90000000m"
		}
		sizes[i] = byte(size<<4 | exponent)
	}

	p.wire = append(append(p.wire, 0), sizes[:]...)
	for _, v := range []int{latitude, longitude, altitude} {
		p.wire = binary.BigEndian.AppendUint32(p.wire, uint32(v))
	}
	return ""
}

// angle parses degrees, optional minutes and seconds, and the letter of a hemisphere. sides has the two valid letters:
// the first is for positive angles, the second for negative ones.
func (p *parser) angle(sides string, most int) (angle int, wrong string) {
	wrong = fmt.Sprintf("must be up to %d degrees, optional minutes and seconds, and %s or %s", most, sides[:1],
		sides[1:])
	for i, unit := range []int{degree, minute, second} {
		word := p.next()
		if i > 0 && strings.ContainsAny(word, "NSEWnsew") {
			p.nextWord--
			break
		}

		n, ok := decimal(word, 3)
		if !ok || unit != second && n%1000 != 0 || i > 0 && n >= 60*1000 {
			return 0, wrong
		}
		angle += n * unit / 1000
	}

	switch side := strings.ToUpper(p.next()); {
	case angle > most*degree:
		return 0, wrong
	case side == sides[:1]:
		return middle + angle, ""
	case side == sides[1:]:
		return middle - angle, ""
	default:
		return 0, wrong
	}
}

// metres parses a length, and returns centimetres.
func metres(s string) (centimetres int, ok bool) {
	return decimal(strings.TrimRight(s, "mM"), 2)
}

// decimal parses a number, and returns it multiplied by 10 to the power of places. With two places, 1.5 becomes 150.
// Further decimal places are ignored.
func decimal(s string, places int) (n int, ok bool) {
	whole, fraction, _ := strings.Cut(s, ".")
	if whole+fraction == "" || strings.Trim(fraction, "0123456789") != "" {
		return 0, false
	}

	v, err := strconv.ParseUint(whole+(fraction + "000")[:places], 10, 40)
	return int(v), err == nil
}

func (location) size(rest, _ []byte) int { return sizeIfPresent(rest, locationSize) }

func (location) text(to, octets, _ []byte) []byte {
	latitude, north := signedAngle(octets[4:8], "NS")
	longitude, east := signedAngle(octets[8:12], "EW")
	if octets[0] != 0 || latitude > 90*degree || longitude > 180*degree {
		return nil
	}

	for _, angle := range []struct {
		size int
		side string
	}{{latitude, north}, {longitude, east}} {
		to = fmt.Appendf(to,
			"%02d %02d %.3f %s ", angle.size/degree, angle.size%degree/minute, float64(angle.size%minute)/second,
			angle.side)
	}

	to = appendMetres(to, int(value(octets[12:]))-lowest)
	for _, size := range octets[1:4] {
		centimetres := int(size >> 4)
		if exponent := size & 0xF; centimetres > 9 || exponent > 9 || centimetres == 0 && exponent > 0 {
			return nil
		}

		for range size & 0xF {
			centimetres *= 10
		}
		to = appendMetres(append(to, ' '), centimetres)
	}
	return to
}

// signedAngle decodes a latitude or longitude. It returns the angle from the equator or prime meridian, and the letter
// of the hemisphere.
func signedAngle(octets []byte, sides string) (angle int, signedAngle string) {
	if angle = int(value(octets)) - middle; angle >= 0 {
		return angle, sides[:1]
	}
	return -angle, sides[1:]
}

func appendMetres(to []byte, centimetres int) []byte {
	if centimetres%100 == 0 && centimetres != 0 {
		return fmt.Appendf(to, "%dm", centimetres/100)
	}
	return fmt.Appendf(to, "%.2fm", float64(centimetres)/100)
}
