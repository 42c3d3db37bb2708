package journal

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"leeward/internal/util"
	"leeward/zones"
)

// Save saves a version of a zone. If possible, it appends the changes since the saved version. It replaces the file if
// the changes have become larger than the zone. If it returns nil, the version is on disk. After an error, the previous
// saved version is still there. It ignores unready zones.
func (d Directory) Save(z *zones.Zone) error {
	if d == "" || z.Unready() != "" {
		return nil
	}

	path := d.path(z.Origin())
	done, err := extend(path, z)
	if err == nil && !done {
		err = d.replace(path, z)
	}
	if err != nil {
		return fmt.Errorf("zone %s: cannot save the version in service: %w",
			strings.TrimSuffix(z.Origin().String(), "."), err)
	}
	return nil
}

// minChanges keeps small files from being replaced too often. Save replaces a file only if its changes take more than
// minChanges octets, and more than the rest of the file.
const minChanges = 1 << 20

// extend appends the changes that lead to this version. It returns false if there is no file that it can append to.
func extend(path string, z *zones.Zone) (done bool, err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false, nil // a new file replaces it, so the error does not matter
	}
	defer f.Close()

	size, last, number, ok := lastEntry(f)
	if !ok {
		return false, nil
	}
	if last.matches(z) {
		return true, nil
	}

	steps, digests, known := changesSince(last, z)
	if !known {
		return false, nil
	}

	var octets []byte
	for i, c := range steps {
		h := versionInfo{serial: c.To(), digest: digests[i], fullSize: last.fullSize, note: z.Note()}
		number++
		octets = entry{number, kindChange, h.append(appendChange(nil, c))}.append(octets)
	}
	if len(steps) == 0 {
		octets = entry{number + 1, kindVersion, infoOf(z, last.fullSize).append(nil)}.append(octets)
	}

	if room := max(minChanges, last.fullSize); uint64(size)-last.fullSize+uint64(len(octets)) > room {
		return false, nil
	}

	if _, err = f.WriteAt(octets, size); err == nil {
		err = f.Sync()
	}
	if err != nil {
		_ = f.Truncate(size) // if this fails too, Load ignores the broken end
		return false, err
	}
	return true, nil
}

// lastEntry reads only the last entry of f. It returns the size of f, the version that the entry describes, and the
// entry's number.
func lastEntry(f *os.File) (size int64, last versionInfo, number uint64, ok bool) {
	info, err := f.Stat()
	if err != nil || info.Size() < int64(len(magic)+prefixSize+fixedSize+suffixSize) {
		return 0, last, 0, false
	}
	size = info.Size()

	var tail [4]byte
	if _, err := f.ReadAt(tail[:], size-4); err != nil {
		return 0, last, 0, false
	}
	length := int64(binary.BigEndian.Uint32(tail[:])) + prefixSize + suffixSize
	if length > size-int64(len(magic)) {
		return 0, last, 0, false
	}

	octets := make([]byte, length)
	if _, err := f.ReadAt(octets, size-length); err != nil {
		return 0, last, 0, false
	}

	e, err := parseEntry(octets)
	if err != nil || e.kind != kindVersion && e.kind != kindChange || len(e.content) < infoSize {
		return 0, last, 0, false
	}

	d := decoder{rest: e.content[len(e.content)-infoSize:]}
	last = d.versionInfo()
	return size, last, e.number, last.fullSize <= uint64(size)
}

// changesSince returns the changes that lead from the saved version kept to z, and the zone's digest after each change.
// known is false if the history of z does not reach back to kept.
func changesSince(kept versionInfo, z *zones.Zone) (steps []*zones.Change, digests []zones.Digest, known bool) {
	history := z.History()
	digests = make([]zones.Digest, len(history)+1)
	digests[len(history)] = z.Digest()

	serial := z.Serial()
	for i := len(history); ; i-- {
		if serial == kept.serial && digests[i] == kept.digest {
			return history[i:], digests[i+1:], true
		}
		if i == 0 || history[i-1].To() != serial {
			return nil, nil, false
		}
		digests[i-1], serial = digests[i].Before(history[i-1]), history[i-1].From()
	}
}

// replace writes a new file with the whole zone, which atomically replaces the old one.
func (d Directory) replace(path string, z *zones.Zone) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}

	err := util.ReplaceFile(path, util.FixedName, func(f *os.File) error {
		out := bufio.NewWriterSize(f, 1<<16)
		writeEntries(out, z)
		return out.Flush()
	})
	if err != nil {
		return err
	}
	return util.Sync(filepath.Dir(path))
}

// chunk is roughly how many octets of records one entry holds.
const chunk = 1 << 16

// writeEntries writes all entries of a zone. The writer remembers the first error.
func writeEntries(out io.Writer, z *zones.Zone) {
	var number, written uint64
	put := func(k kind, content []byte) {
		octets := entry{number, k, content}.append(nil)
		number, written = number+1, written+uint64(len(octets))
		_, _ = out.Write(octets)
	}

	_, _ = io.WriteString(out, magic)
	written += uint64(len(magic))
	put(kindOrigin, []byte(z.Origin()))
	for _, c := range z.History() {
		put(kindHistory, appendChange(nil, c))
	}

	var content []byte
	for r := range z.All() {
		content = appendRecord(content, r)
		if len(content) >= chunk {
			put(kindRecords, content)
			content = content[:0]
		}
	}
	put(kindRecords, content)

	put(kindVersion, infoOf(z, written+prefixSize+fixedSize+infoSize+suffixSize).append(nil))
}
