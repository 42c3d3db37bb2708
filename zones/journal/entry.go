package journal

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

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
	offset  int64 // octets of the complete entries read so far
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
		r.started, r.offset = true, int64(len(magic))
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
	r.offset += int64(len(octets))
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
