// Package audit writes the audit log of the admin API: JSON lines in a file, which is rotated.
//
// If a record cannot be written, it is lost, but the request still succeeds, because it was already carried out.
package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	name    = "audit.log"
	rotated = 4       // number of older files, audit.log.1 to audit.log.4
	full    = 1 << 20 // octets at which a file is rotated; all files together have about 20,000 records
)

// Record is one request in the audit log, whether accepted or refused.
type Record struct {
	Time   time.Time       `json:"time"`   // of the request
	Who    string          `json:"who"`    // name of the token or certificate, or the system user
	Way    string          `json:"way"`    // socket, token, created token (by POST /v1/tokens), certificate or signal
	From   string          `json:"from"`   // address, or uid and pid on the socket
	Role   string          `json:"role"`   // of the caller
	What   string          `json:"what"`   // such as POST /v1/overrides
	Body   json.RawMessage `json:"body"`   // of the request; null: none, or more than 4 KiB
	Status int             `json:"status"` // of the response: 200 done, 409 refused, 403 not allowed
	Error  string          `json:"error"`  // "": none

	Summary string `json:"summary,omitempty"` // the zone, names and types of a body that is too long; the results of /nic/update
}

// Log is an audit log. Its methods are safe for concurrent use.
type Log struct {
	dir string // "": no log

	mu   sync.Mutex
	lost uint64 // records that could not be written
	err  error  // error of the last record; nil: it was written
}

// New returns a log in a directory.
func New(dir string) *Log { return &Log{dir: dir} }

// Append adds a record.
func (l *Log) Append(r Record) error {
	if l.dir == "" {
		return nil
	}
	line, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("audit log: %w", err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err = l.write(append(line, '\n')); err != nil {
		l.lost++
		err = fmt.Errorf("audit log: %w", err)
	}
	l.err = err
	return err
}

// write opens the file for each record: records are rare, and the file may be moved.
func (l *Log) write(line []byte) error {
	file := filepath.Join(l.dir, name)
	if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.Size() >= full {
		if err := rotate(file); err != nil {
			return err
		}
	}
	f, err := open(file)
	if err != nil {
		return err
	}
	if isTruncated(f) {
		line = append([]byte{'\n'}, line...)
	}
	_, err = f.Write(line)
	return errors.Join(err, f.Close())
}

// open opens a log file. It creates the directory if necessary, because a server without colos has not created it.
func open(file string) (*os.File, error) {
	const how = os.O_APPEND | os.O_CREATE | os.O_RDWR
	f, err := os.OpenFile(file, how, 0o640)
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(filepath.Dir(file), 0o750) == nil {
		f, err = os.OpenFile(file, how, 0o640)
	}
	return f, err
}

// isTruncated reports whether the last line of a file is incomplete, for example after a full disk.
func isTruncated(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	last := make([]byte, 1)
	_, err = f.ReadAt(last, info.Size()-1)
	return err == nil && last[0] != '\n'
}

// rotate renames the file and its predecessors. The two oldest files become one.
func rotate(file string) error {
	if err := merge(numbered(file, rotated), numbered(file, rotated-1)); err != nil {
		return err
	}
	for i := rotated - 1; i >= 0; i-- {
		if err := os.Rename(numbered(file, i), numbered(file, i+1)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// merge moves the records that fairShare keeps from the older file to the newer one.
func merge(older, newer string) error {
	var text []byte
	for _, file := range []string{older, newer} {
		part, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		text = append(append(text, part...), '\n') // the last line may be incomplete
	}

	// The older file is overwritten next, so it can hold the result until that is complete.
	if err := os.WriteFile(older, fairShare(text), 0o640); err != nil {
		return err
	}
	return os.Rename(older, newer)
}

// fairShare shortens a log to one full file. The callers who have the most lose their oldest records, so nobody can
// push the records of another caller out by making many changes.
func fairShare(text []byte) []byte {
	type line struct {
		text  []byte
		index int
		newer int // octets of the same caller after it
	}

	var lines []line
	sizes := map[string]int{}
	for i, text := range slices.Backward(slices.Collect(bytes.Lines(text))) {
		var r struct{ Who, Way string }
		if json.Unmarshal(text, &r) == nil {
			caller := r.Way + " " + r.Who
			lines = append(lines, line{text, i, sizes[caller]})
			sizes[caller] += len(text)
		}
	}

	slices.SortStableFunc(lines, func(a, b line) int { return a.newer - b.newer })
	count := 0
	for size := 0; count < len(lines) && size < full; count++ {
		size += len(lines[count].text)
	}

	var kept []byte
	for _, l := range slices.SortedFunc(slices.Values(lines[:count]), func(a, b line) int { return a.index - b.index }) {
		kept = append(kept, l.text...)
	}
	return kept
}

func numbered(file string, i int) string {
	if i == 0 {
		return file
	}
	return fmt.Sprintf("%s.%d", file, i)
}

// Lost returns how many records were lost since the start. The error is that of the last record, or nil if that record was written.
func (l *Log) Lost() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lost, l.err
}

// Last returns the newest records, oldest first. It skips incomplete lines.
func (l *Log) Last(most int) ([]Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := []Record{}
	if l.dir == "" {
		return list, nil
	}
	for i := 0; i <= rotated && len(list) < most; i++ {
		text, err := os.ReadFile(numbered(filepath.Join(l.dir, name), i))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("audit log: %w", err)
		}
		list = append(records(text), list...)
	}
	return list[max(0, len(list)-most):], nil
}

func records(text []byte) (list []Record) {
	for line := range bytes.Lines(text) {
		var r Record
		if json.Unmarshal(line, &r) == nil && !r.Time.IsZero() {
			list = append(list, r)
		}
	}
	return list
}
