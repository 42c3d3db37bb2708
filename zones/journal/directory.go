package journal

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"leeward/zones"
)

// Directory is the path of the directory in which zones are saved. The first Save creates it. If the path is "",
// nothing is saved. Different zones may be saved at the same time, but each zone only by one goroutine.
type Directory string

// suffix is the end of each file's name.
const suffix = ".kept"

// maxPlain is the length above which a file name is truncated and gets a hash. With suffixes, the name must stay within
// the 255 octets that file systems permit.
const maxPlain = 150

// fileName returns the name of a zone's file: its origin in lower case without the final dot. Octets other than
// letters, digits, - and _ become % and two hexadecimal digits. Long names are truncated, and end in + and a hash.
func fileName(origin zones.Name) string {
	var b strings.Builder
	for rest := []byte(origin.Lower()); len(rest) > 0 && rest[0] != 0; rest = rest[1+int(rest[0]):] {
		if b.Len() > 0 {
			b.WriteByte('.')
		}
		for _, c := range rest[1 : 1+int(rest[0])] {
			if 'a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '_' {
				b.WriteByte(c)
			} else {
				fmt.Fprintf(&b, "%%%02x", c)
			}
		}
	}

	name := b.String()
	switch {
	case name == "":
		name = "%root"
	case len(name) > maxPlain:
		sum := sha256.Sum256([]byte(origin.Lower()))
		name = name[:maxPlain] + "+" + hex.EncodeToString(sum[:])
	}
	return name + suffix
}

func (d Directory) path(origin zones.Name) string { return filepath.Join(string(d), fileName(origin)) }

// Drop deletes a zone.
func (d Directory) Drop(origin zones.Name) error {
	if d == "" {
		return nil
	}
	if err := os.Remove(d.path(origin)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot delete the saved zone: %w", err)
	}
	return nil
}

// Names returns the origins of all saved zones. It skips unreadable files, and returns an error for them.
func (d Directory) Names() ([]zones.Name, error) {
	if d == "" {
		return nil, nil
	}

	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the saved zones: %w", err)
	}

	var names []zones.Name
	var errs []error
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), suffix) || !e.Type().IsRegular() {
			continue
		}

		origin, err := originOf(filepath.Join(string(d), e.Name()))
		if err != nil {
			errs = append(errs, err)
			continue
		}
		names = append(names, origin)
	}
	return names, errors.Join(errs...)
}

// originOf returns the origin at the start of a file.
func originOf(path string) (zones.Name, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()

	r := newReader(f)
	e, err := r.next()
	if err == nil && e.kind != kindOrigin {
		err = errBroken
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}

	origin, err := e.origin()
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return origin, nil
}
