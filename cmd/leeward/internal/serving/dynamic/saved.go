package dynamic

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"leeward/internal/util"
	"leeward/zones/update"
)

// savedFile keeps the served records for the next start. The log is the authority, but after a start it is behind until a majority of the
// voting nodes is connected. Records are written before they are served, so a process that is killed loses none.
//
// The file "records" has a whole version, and "changes" has the entries after it:
//
//	octets      content
//	4           size of the entry
//	4           checksum of "records" and of all entries up to this one
//	variable    the entry
type savedFile struct {
	path, changes string
	due           chan struct{} // one slot: there is something to flush

	mu      sync.Mutex // locked while the files are written
	newest  *version   // should be in the files; nil: none
	written *version   // is in the files; nil: not known
	sum     uint32     // last checksum
	room    int        // octets that can still be added to "changes"
	entries int        // in "changes"
	dirty   bool       // "changes" may not be on disk yet
}

// "changes" grows as large as "records", within these limits. So an update costs the same with any number of records, and a start is quick.
const (
	leastRoom   = 1 << 20 // octets
	mostEntries = 10_000
)

func newSavedFile(directory string) *savedFile {
	return &savedFile{
		path:    filepath.Join(directory, "records"),
		changes: filepath.Join(directory, "changes"),
		due:     make(chan struct{}, 1),
	}
}

// Exist reports whether a directory has saved records.
func Exist(directory string) bool {
	info, err := os.Stat(newSavedFile(directory).path)
	return err == nil && info.Size() != int64(len(noRecords().encode()))
}

// HasZones reports whether the saved records in a directory have a zone without a file.
func HasZones(directory string) bool {
	v, err := newSavedFile(directory).load()
	return err == nil && hasZones(v.state)
}

func hasZones(s *update.State) bool {
	for origin := range s.Zones() {
		if s.Head(origin) != nil {
			return true
		}
	}
	return false
}

// load reads the files. It ignores the end of "changes" from the first entry that does not fit: a crash has cut it short, or it belongs
// to other records.
func (f *savedFile) load() (*version, error) {
	octets, err := os.ReadFile(f.path)
	if err != nil {
		return nil, err
	}
	v, err := decodeVersion(octets)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.path, err)
	}
	rest, err := os.ReadFile(f.changes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for sum := crc32.ChecksumIEEE(octets); len(rest) >= 8; f.entries++ {
		end := 8 + uint64(binary.BigEndian.Uint32(rest))
		if end > uint64(len(rest)) {
			break
		}
		var e update.Entry
		sum = crc32.Update(sum, crc32.IEEETable, rest[8:end])
		if sum != binary.BigEndian.Uint32(rest[4:]) || e.UnmarshalBinary(rest[8:end]) != nil {
			break
		}
		v, rest = v.with(e), rest[end:]
	}
	f.newest, f.written = v, v // there is no room, so nothing is added to a file that may be cut short
	return v, nil
}

// add writes a version. If an entry has made it from the version before, that is enough to write. After an error, flush tries again.
func (f *savedFile) add(next, before *version, entry []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.newest = next
	if entry != nil && before == f.written && before.number > 0 && len(entry) < f.room && f.entries < mostEntries {
		f.written = nil
		if f.append(entry) == nil {
			f.written = next
		}
	} else {
		_ = f.write(next)
	}

	util.Signal(f.due)
}

func (f *savedFile) append(entry []byte) error {
	f.sum = crc32.Update(f.sum, crc32.IEEETable, entry)
	f.room, f.entries, f.dirty = f.room-8-len(entry), f.entries+1, true
	head := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(len(entry))), f.sum)

	file, err := os.OpenFile(f.changes, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(append(head, entry...))
	return errors.Join(err, file.Close())
}

// flush returns when all versions are on disk.
func (f *savedFile) flush() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written == f.newest && (!f.dirty || util.Sync(f.changes) == nil) {
		f.dirty = false
		return nil
	}
	return f.write(f.newest)
}

// merge is like flush, and moves all changes into "records", which is all that release 0.2 reads.
func (f *savedFile) merge() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written == f.newest && f.entries == 0 {
		return nil
	}
	return f.write(f.newest)
}

// distrust is called if another process may have changed the files.
func (f *savedFile) distrust() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.written = nil
}

// The pauses after a flush.
const (
	flushPause = 100 * time.Millisecond
	retryPause = 5 * time.Second // after an error
)

// run flushes after changes, and merges when the context ends.
func (f *savedFile) run(ctx context.Context, log *slog.Logger) error {
	const failed = "cannot save the dynamic records for the next start"
	var last error
	for ctx.Err() == nil {
		if last == nil {
			select {
			case <-ctx.Done():
			case <-f.due:
			}
		}

		pause, err := flushPause, f.flush()
		if err != nil {
			pause = retryPause
		}
		if err != nil && last == nil {
			log.Error(failed, "error", err)
		}
		last = err

		_ = util.Sleep(ctx, pause)
	}
	if err := f.merge(); err != nil {
		log.Error(failed, "error", err)
	}
	return nil
}

// write replaces both files by a whole version, and returns when it is on disk.
func (f *savedFile) write(v *version) error {
	f.written = nil
	directory, octets := filepath.Dir(f.path), v.encode()
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	if err := util.WriteFile(f.path, octets); err != nil {
		return err
	}

	// The old changes may only go when the new records are sure to stay.
	if err := util.Sync(directory); err != nil {
		return err
	}
	if err := errors.Join(os.WriteFile(f.changes, nil, 0o600), util.Sync(directory)); err != nil {
		return err
	}
	f.written, f.sum, f.room, f.entries, f.dirty = v, crc32.ChecksumIEEE(octets), max(len(octets), leastRoom), 0, false
	return nil
}

// Backup returns the newest records, encoded, or nil if there never were any. It works for a nil pointer, too. If this node cannot get
// the leader's records, it returns those in service, and stale says why.
func (r *Records) Backup(ctx context.Context) (records []byte, stale error) {
	if r.idle() {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, leaderTime+updateTime)
	defer cancel()
	newest, stale := r.newest(ctx, leaderTime)
	if stale == nil {
		r.shown.await(ctx, newest)
	}

	v := r.served.Load()
	if stale == nil && v.number < newest {
		stale = fmt.Errorf("this node is %d batches behind the leader", newest-v.number)
	}
	if v.number > 0 {
		records = v.encode()
	}
	return records, stale
}

// Decode returns the records of a backup.
func Decode(backup []byte) (*update.State, error) {
	if backup == nil {
		return &update.State{}, nil
	}
	v, err := decodeVersion(backup)
	if err != nil {
		return nil, err
	}
	return v.state, nil
}

// lostBatches is how many batches of updates a restore assumes to have happened after the backup.
const lostBatches = 100_000

// Restore writes the records of a backup into an empty directory, and returns how many revoked tokens it has left out.
// A node serves the records from its start, and begins a new log with them.
func Restore(directory string, backup []byte, revoked [][sha256.Size]byte) (removed int, err error) {
	v, err := decodeVersion(backup)
	if err != nil {
		return 0, err
	}

	// Each revocation counts as a batch, so the nodes take the records of the one that knows the most.
	state, removed := v.state.AfterBatches(lostBatches).Without(revoked)
	number := v.number + lostBatches + uint64(removed)
	for t := range v.state.Tokens() {
		kept, _ := state.Token(t.SHA256)
		number += uint64(len(t.Zones) + len(t.Names) - len(kept.Zones) - len(kept.Names))
	}
	return removed, newSavedFile(directory).write(&version{number: number, state: state})
}
