package journal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"leeward/zones"
)

// magic starts every file. The digit is the version of the format.
const magic = "leeward zone 1\n"

// entry is an entry of a file. The length is written before the entry and again after it, so that the last entry is
// found without reading the others:
//
//	octets    content
//	4         length of the next three fields
//	8         number of the entry in the file, from 0
//	1         kind
//	any       content
//	4         CRC-32C of everything above
//	4         the length again
type entry struct {
	number  uint64
	kind    kind
	content []byte
}

type kind uint8

// The kinds of entries, in the order in which they occur in a file. A file without a kindVersion entry is incomplete.
const (
	kindOrigin  kind = 'h' // the origin; occurs once
	kindHistory kind = 'p' // a change that led to the version; may occur many times
	kindRecords kind = 'r' // records of the version; may occur many times
	kindVersion kind = 'm' // the end of the version; occurs again if the version gets a new note
	kindChange  kind = 'c' // a later change, with the version that it leads to; may occur many times
)

const (
	prefixSize = 4     // octets of the length before an entry
	suffixSize = 4 + 4 // octets of the checksum, and of the length after an entry
	fixedSize  = 8 + 1 // size of the number and of the kind of an entry, in octets
)

// errBroken means that a file is truncated or damaged.
var errBroken = errors.New("the file is broken")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// append appends the encoded entry.
func (e entry) append(to []byte) []byte {
	start := len(to)
	size := uint32(fixedSize + len(e.content))
	to = binary.BigEndian.AppendUint32(to, size)
	to = binary.BigEndian.AppendUint64(to, e.number)
	to = append(to, byte(e.kind))
	to = append(to, e.content...)
	to = binary.BigEndian.AppendUint32(to, crc32.Checksum(to[start:], castagnoli))
	return binary.BigEndian.AppendUint32(to, size)
}

// parseEntry parses octets that must be exactly one entry.
func parseEntry(octets []byte) (entry, error) {
	if len(octets) < prefixSize+fixedSize+suffixSize {
		return entry{}, errBroken
	}

	sum := len(octets) - suffixSize
	size := uint64(len(octets) - prefixSize - suffixSize)
	if uint64(binary.BigEndian.Uint32(octets)) != size || uint64(binary.BigEndian.Uint32(octets[sum+4:])) != size ||
		binary.BigEndian.Uint32(octets[sum:]) != crc32.Checksum(octets[:sum], castagnoli) {
		return entry{}, errBroken
	}

	return entry{
		number:  binary.BigEndian.Uint64(octets[prefixSize:]),
		kind:    kind(octets[prefixSize+8]),
		content: octets[prefixSize+fixedSize : sum],
	}, nil
}

// origin returns the origin in a kindOrigin entry.
func (e entry) origin() (zones.Name, error) {
	d := decoder{rest: e.content}
	origin := d.name()
	if d.finalError() != nil || origin != origin.Lower() {
		return "", errBroken
	}
	return origin, nil
}

// reader reads the entries of a file one after another.
type reader struct {
	in      *bufio.Reader
	number  uint64
	started bool
}

func newReader(f io.Reader) *reader { return &reader{in: bufio.NewReaderSize(f, 1<<16)} }

// next returns the next entry. It returns io.EOF at the end of the file, and errBroken for a damaged or
// incomplete entry.
func (r *reader) next() (entry, error) {
	if !r.started {
		begin := make([]byte, len(magic))
		if _, err := io.ReadFull(r.in, begin); err != nil || string(begin) != magic {
			return entry{}, brokenBy(err)
		}
		r.started = true
	}

	peeked, err := r.in.Peek(prefixSize)
	if len(peeked) == 0 && err == io.EOF {
		return entry{}, io.EOF
	}
	if err != nil {
		return entry{}, brokenBy(err)
	}

	octets, err := r.readOctets(prefixSize + int(binary.BigEndian.Uint32(peeked)) + suffixSize)
	if err != nil {
		return entry{}, brokenBy(err)
	}
	e, err := parseEntry(octets)
	if err != nil || e.number != r.number {
		return entry{}, errBroken
	}

	r.number++
	return e, nil
}

// readOctets reads size octets. Because the size may be wrong, it allocates memory only as data arrives.
func (r *reader) readOctets(size int) ([]byte, error) {
	var octets []byte
	for len(octets) < size {
		more := min(size-len(octets), max(1<<16, len(octets)))
		octets = append(octets, make([]byte, more)...)
		if _, err := io.ReadFull(r.in, octets[len(octets)-more:]); err != nil {
			return nil, err
		}
	}
	return octets, nil
}

// brokenBy returns errBroken with the cause. If the file just ended too early, there is no cause.
func brokenBy(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errBroken
	}
	if errors.Is(err, errBroken) {
		return err
	}
	return fmt.Errorf("%w: %w", errBroken, err)
}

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
