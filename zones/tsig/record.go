package tsig

import (
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"time"

	"leeward/zones"
)

const (
	headerSize = 12
	typeTSIG   = 250
	classANY   = 255
	maxName    = 255
)

// record is a TSIG record (RFC 8945 section 4.2).
type record struct {
	offset    int        // offset in the message
	name      zones.Name // of the key, in lower case
	algorithm zones.Name // in lower case
	signed    uint64     // Unix seconds, 48 bits
	fudge     uint16     // seconds
	mac       []byte
	id        uint16 // original ID of the message, which forwarders may change
	code      Code
	other     []byte
}

// find returns the TSIG record of a message, or nil if it has none. The record must be the last one, in the additional
// section, and the only one of its type (RFC 8945 section 5.1).
func find(msg []byte) (*record, error) {
	if len(msg) < headerSize {
		return nil, fmt.Errorf("message is shorter than a header")
	}

	at := headerSize
	for range binary.BigEndian.Uint16(msg[4:]) {
		if at = skipName(msg, at) + 4; at < headerSize+4 || at > len(msg) {
			return nil, fmt.Errorf("malformed question")
		}
	}

	additional := int(binary.BigEndian.Uint16(msg[10:]))
	total := int(binary.BigEndian.Uint16(msg[6:])) + int(binary.BigEndian.Uint16(msg[8:])) + additional
	for i := range total {
		name, end := at, skipName(msg, at)
		if end < 0 || end+10 > len(msg) {
			return nil, fmt.Errorf("malformed record")
		}
		if at = end + 10 + int(binary.BigEndian.Uint16(msg[end+8:])); at > len(msg) {
			return nil, fmt.Errorf("truncated record")
		}

		if binary.BigEndian.Uint16(msg[end:]) != typeTSIG {
			continue
		}
		if i != total-1 || additional == 0 || at != len(msg) {
			return nil, fmt.Errorf("the TSIG record is not the last record")
		}
		return parseRecord(msg, name, end)
	}
	return nil, nil
}

// parseRecord parses the TSIG record at the end of a message. at is the offset of its name, and fixed is the
// offset of its type.
func parseRecord(msg []byte, at, fixed int) (*record, error) {
	if binary.BigEndian.Uint16(msg[fixed+2:]) != classANY || binary.BigEndian.Uint32(msg[fixed+4:]) != 0 {
		return nil, fmt.Errorf("the TSIG record does not have class ANY and TTL 0")
	}

	r := &record{offset: at}
	rdata := msg[fixed+10:]
	end := skipName(rdata, 0)
	var ok bool
	if r.name, ok = expand(msg, at); !ok || end < 0 || len(rdata) < end+10 {
		return nil, errMalformed
	}
	if r.algorithm, ok = expand(rdata[:end], 0); !ok {
		return nil, errMalformed // the name of the algorithm must not be compressed
	}

	rdata = rdata[end:]
	r.signed = uint64(binary.BigEndian.Uint16(rdata))<<32 | uint64(binary.BigEndian.Uint32(rdata[2:]))
	r.fudge = binary.BigEndian.Uint16(rdata[6:])
	macSize := int(binary.BigEndian.Uint16(rdata[8:]))
	if rdata = rdata[10:]; len(rdata) < macSize+6 {
		return nil, errMalformed
	}

	r.mac, rdata = rdata[:macSize], rdata[macSize:]
	r.id, r.code = binary.BigEndian.Uint16(rdata), Code(binary.BigEndian.Uint16(rdata[2:]))
	if r.other = rdata[6:]; len(r.other) != int(binary.BigEndian.Uint16(rdata[4:])) {
		return nil, errMalformed
	}
	return r, nil
}

var errMalformed = errors.New("malformed TSIG record")

// append appends the record to a message, and updates the header.
func (r *record) append(msg []byte) []byte {
	msg = append(msg, r.name...)
	msg = append(msg, 0, typeTSIG, 0, classANY, 0, 0, 0, 0, 0, 0)

	at := len(msg)
	msg = append(msg, r.algorithm...)
	msg = r.appendTimers(msg)
	msg = binary.BigEndian.AppendUint16(msg, uint16(len(r.mac)))
	msg = append(msg, r.mac...)
	msg = binary.BigEndian.AppendUint16(msg, r.id)
	msg = binary.BigEndian.AppendUint16(msg, uint16(r.code))
	msg = binary.BigEndian.AppendUint16(msg, uint16(len(r.other)))
	msg = append(msg, r.other...)

	binary.BigEndian.PutUint16(msg[at-2:], uint16(len(msg)-at))
	binary.BigEndian.PutUint16(msg[10:], binary.BigEndian.Uint16(msg[10:])+1)
	return msg
}

// size returns the length of the TSIG record in octets. mac and other are the lengths of the fields MAC and Other Data.
func (r *record) size(mac, other int) int {
	return len(r.name) + 10 + len(r.algorithm) + 6 + 2 + 2 + mac + 2 + 2 + 2 + other
}

// appendTimers appends the time signed and the fudge (RFC 8945 section 4.3.3).
func (r *record) appendTimers(b []byte) []byte {
	b = append48(b, r.signed)
	return binary.BigEndian.AppendUint16(b, r.fudge)
}

// isTimely reports whether a time is within the fudge of the time signed (RFC 8945 section 5.2.3).
func (r *record) isTimely(now time.Time) bool {
	apart := now.Unix() - int64(r.signed)
	return max(apart, -apart) <= int64(r.fudge)
}

func append48(b []byte, v uint64) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(v>>32))
	return binary.BigEndian.AppendUint32(b, uint32(v))
}

// skipName returns where the name that starts at msg[at] ends, or -1 if the name is invalid.
func skipName(msg []byte, at int) int {
	for at < len(msg) {
		switch n := int(msg[at]); {
		case n == 0:
			return at + 1
		case n >= 0xC0:
			if at+2 > len(msg) {
				return -1
			}
			return at + 2
		case n > 63:
			return -1
		default:
			at += 1 + n
		}
	}
	return -1
}

// expand returns the uncompressed name at an offset, in lower case. Pointers must point backwards.
func expand(msg []byte, at int) (zones.Name, bool) {
	var name []byte
	for before := at; at < len(msg); {
		n := int(msg[at])
		switch {
		case n >= 0xC0:
			if at+2 > len(msg) {
				return "", false
			}
			if at = int(binary.BigEndian.Uint16(msg[at:])) & (1<<14 - 1); at >= before {
				return "", false
			}
			before = at
			continue
		case n > 63 || at+1+n > len(msg) || len(name)+1+n > maxName:
			return "", false
		}

		name = append(name, msg[at:at+1+n]...)
		if n == 0 {
			return zones.Name(name).Lower(), true
		}
		at += 1 + n
	}
	return "", false
}

// chain computes the MACs of one exchange. Each MAC covers the previous one (RFC 8945 section 5.3.1).
type chain struct {
	key         *Key
	mac         hash.Hash
	firstSigned bool // the first response was signed; later MACs cover only the timers
}

// newChain starts with the MAC of the request, which may be empty.
func newChain(key *Key, request []byte) chain {
	c := chain{key: key, mac: hmac.New(key.Algorithm.hash(), key.Secret)}
	if len(request) > 0 {
		c.begin(request)
	}
	return c
}

// begin starts a new MAC that covers the previous one.
func (c *chain) begin(before []byte) {
	c.mac.Reset()
	_, _ = c.mac.Write(binary.BigEndian.AppendUint16(nil, uint16(len(before))))
	_, _ = c.mac.Write(before)
}

// addUnsigned adds a message without a signature. The next signature covers it.
func (c *chain) addUnsigned(msg []byte) { _, _ = c.mac.Write(msg) }

// sum returns the MAC of a message without its TSIG record. If counted is true, the header already counts this record.
func (c *chain) sum(msg []byte, r *record, counted bool) []byte {
	var header [headerSize]byte
	copy(header[:], msg)
	binary.BigEndian.PutUint16(header[:], r.id)
	if counted {
		binary.BigEndian.PutUint16(header[10:], binary.BigEndian.Uint16(header[10:])-1)
	}

	_, _ = c.mac.Write(header[:])
	_, _ = c.mac.Write(msg[headerSize:r.offset])
	if c.firstSigned {
		_, _ = c.mac.Write(r.appendTimers(nil))
	} else {
		_, _ = c.mac.Write(r.variables())
	}
	return c.mac.Sum(nil)
}

// link sets the MAC that the next MAC covers.
func (c *chain) link(mac []byte) {
	c.firstSigned = true
	c.begin(mac)
}

// variables returns the fields of the record that a MAC covers (RFC 8945 section 4.3.3).
func (r *record) variables() []byte {
	b := append([]byte(nil), r.name...)
	b = append(b, 0, classANY, 0, 0, 0, 0)
	b = append(b, r.algorithm...)
	b = r.appendTimers(b)
	b = binary.BigEndian.AppendUint16(b, uint16(r.code))
	b = binary.BigEndian.AppendUint16(b, uint16(len(r.other)))
	return append(b, r.other...)
}
