package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"leeward/cmd/leeward/internal/serving/dnssec"
)

// The states of keys are in two files: all of them as they once were, and a line of JSON for each change since.
const (
	rolloversFile = "rollovers.json"
	rolloversLog  = "rollovers.log"
)

// Rollovers returns the stored states of the keys that sign zones. A zone may have several. With an error, it returns
// those that it could read.
func (d Directory) Rollovers() ([]dnssec.Rollover, error) { return d.rollovers(load[dnssec.Rollover]) }

// PeekRollovers is like Rollovers, but leaves an invalid file alone.
func (d Directory) PeekRollovers() ([]dnssec.Rollover, error) {
	return d.rollovers(read[dnssec.Rollover])
}

func (d Directory) rollovers(from func(Directory, string) ([]dnssec.Rollover, error)) ([]dnssec.Rollover, error) {
	if d == "" {
		return nil, nil
	}

	// The log is read first, because a process that this one replaces may move its content to the other file meanwhile.
	path := filepath.Join(string(d), rolloversLog)
	lines, logErr := os.ReadFile(path)
	if errors.Is(logErr, os.ErrNotExist) {
		logErr = nil
	}
	list, err := from(d, rolloversFile)

	number := 0
	for line := range bytes.Lines(lines) {
		number++
		var r dnssec.Rollover
		if bad := json.Unmarshal(line, &r); bad == nil {
			list = append(list, r)
		} else if logErr == nil {
			logErr = fmt.Errorf("%s:%d: %w", path, number, bad)
		}
	}
	return list, errors.Join(err, logErr)
}

// KeepRollovers replaces the stored states of the keys that sign zones.
func (d Directory) KeepRollovers(list []dnssec.Rollover) error {
	if d == "" {
		return nil
	}
	if err := d.Make(); err != nil {
		return err
	}
	if err := errors.Join(save(d, rolloversFile, list), d.sync()); err != nil {
		return err
	}

	if err := os.Remove(filepath.Join(string(d), rolloversLog)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// AppendRollovers adds to the stored states of the keys that sign zones.
func (d Directory) AppendRollovers(list []dnssec.Rollover) error {
	if d == "" {
		return nil
	}
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	for _, r := range list {
		if err := encoder.Encode(r); err != nil {
			return err
		}
	}

	f, err := os.OpenFile(filepath.Join(string(d), rolloversLog), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(lines.Bytes())
	return errors.Join(err, f.Sync(), f.Close(), d.sync())
}

// sync puts the names of the files on the disk.
func (d Directory) sync() error {
	f, err := os.Open(string(d))
	if err != nil {
		return err
	}
	_ = f.Sync() // some file systems cannot do this
	return f.Close()
}

const keyDatesFile = "key-dates.json"

// KeyDates returns the stored dates of key files that raise the serials of zones.
func (d Directory) KeyDates() ([]dnssec.KeyDate, error) { return load[dnssec.KeyDate](d, keyDatesFile) }

// KeepKeyDates replaces the stored dates of key files.
func (d Directory) KeepKeyDates(list []dnssec.KeyDate) error { return create(d, keyDatesFile, list) }
