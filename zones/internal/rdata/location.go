package rdata

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
)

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
