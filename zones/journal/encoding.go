package journal

import (
	"encoding/binary"
	"time"

	"leeward/zones"
)

// versionInfo describes one version of the zone. An entry has the versionInfo of the zone that results from reading the
// file up to and including that entry.
type versionInfo struct {
	serial   uint32
	digest   zones.Digest
	fullSize uint64 // size of the file up to the full version, without the changes after it
	note     zones.Note
}

func infoOf(z *zones.Zone, base uint64) versionInfo {
	return versionInfo{z.Serial(), z.Digest(), base, z.Note()}
}

// matches reports whether v describes the version z, including its note.
func (v versionInfo) matches(z *zones.Zone) bool {
	return v.serial == z.Serial() && v.digest == z.Digest() && v.sameNote(z.Note())
}

func (v versionInfo) sameNote(n zones.Note) bool {
	at := v.note.RolledBack
	same := at.Equal(n.RolledBack)
	n.RolledBack = at
	return same && v.note == n
}

// infoSize is the size of a versionInfo. Each entry of kindVersion or kindChange ends with a versionInfo.
const infoSize = 4 + 32 + 8 + 4 + 32 + 4 + 8

func (v versionInfo) append(to []byte) []byte {
	to = binary.BigEndian.AppendUint32(to, v.serial)
	to = appendDigest(to, v.digest)
	to = binary.BigEndian.AppendUint64(to, v.fullSize)
	to = binary.BigEndian.AppendUint32(to, v.note.FileSerial)
	to = appendDigest(to, v.note.Rejected)
	to = binary.BigEndian.AppendUint32(to, v.note.RejectedSerial)
	return appendTime(to, v.note.RolledBack)
}

func appendDigest(to []byte, d zones.Digest) []byte {
	for _, word := range d {
		to = binary.BigEndian.AppendUint64(to, word)
	}
	return to
}

// appendTime writes nanoseconds since 1970, or 0 for the zero time.
func appendTime(to []byte, t time.Time) []byte {
	if t.IsZero() {
		return binary.BigEndian.AppendUint64(to, 0)
	}
	return binary.BigEndian.AppendUint64(to, uint64(t.UnixNano()))
}

func appendChange(to []byte, c *zones.Change) []byte {
	to = appendTime(to, c.At)
	to = appendRecord(to, c.Before)
	to = appendRecord(to, c.After)
	for _, list := range [][]zones.Record{c.Removed, c.Added} {
		to = binary.BigEndian.AppendUint32(to, uint32(len(list)))
		for _, r := range list {
			to = appendRecord(to, r)
		}
	}
	return to
}

// appendRecord writes the owner, type, TTL, size of the rdata, and rdata.
func appendRecord(to []byte, r zones.Record) []byte {
	to = append(to, r.Owner...)
	to = binary.BigEndian.AppendUint16(to, r.Type)
	to = binary.BigEndian.AppendUint32(to, r.TTL)
	to = binary.BigEndian.AppendUint16(to, uint16(len(r.RData)))
	return append(to, r.RData...)
}

// decoder reads the output of the functions above. After an error it returns only zeros.
type decoder struct {
	rest    []byte
	invalid bool
}

// finalError returns errBroken unless everything was read without error.
func (d *decoder) finalError() error {
	if d.invalid || len(d.rest) > 0 {
		return errBroken
	}
	return nil
}

func (d *decoder) octets(size int) []byte {
	if d.invalid || size > len(d.rest) {
		d.invalid = true
		return make([]byte, min(size, 64))
	}
	octets := d.rest[:size]
	d.rest = d.rest[size:]
	return octets
}

func (d *decoder) uint16() uint16 { return binary.BigEndian.Uint16(d.octets(2)) }

func (d *decoder) uint32() uint32 { return binary.BigEndian.Uint32(d.octets(4)) }

func (d *decoder) uint64() uint64 { return binary.BigEndian.Uint64(d.octets(8)) }

func (d *decoder) digest() (digest zones.Digest) {
	for i := range digest {
		digest[i] = d.uint64()
	}
	return digest
}

func (d *decoder) time() time.Time {
	nanoseconds := d.uint64()
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(nanoseconds))
}

// name reads a domain name in wire form.
func (d *decoder) name() zones.Name {
	for at := 0; at < len(d.rest) && at < 255; at += 1 + int(d.rest[at]) {
		if d.rest[at] == 0 {
			return zones.Name(d.octets(at + 1))
		}
	}
	d.invalid = true
	return zones.Root
}

func (d *decoder) record() zones.Record {
	r := zones.Record{Owner: d.name(), Type: d.uint16(), TTL: d.uint32()}
	r.RData = string(d.octets(int(d.uint16())))
	return r
}

func (d *decoder) change() *zones.Change {
	c := &zones.Change{At: d.time(), Before: d.record(), After: d.record()}
	for _, list := range []*[]zones.Record{&c.Removed, &c.Added} {
		for count := d.uint32(); count > 0 && !d.invalid; count-- {
			*list = append(*list, d.record())
		}
	}
	return c
}

func (d *decoder) versionInfo() versionInfo {
	h := versionInfo{serial: d.uint32(), digest: d.digest(), fullSize: d.uint64()}
	h.note = zones.Note{FileSerial: d.uint32(), Rejected: d.digest(), RejectedSerial: d.uint32(), RolledBack: d.time()}
	return h
}
