// Package backup writes and reads the file that has all state of a node that cannot be rebuilt from its configuration and zone files.
//
// The file is a tar archive, compressed with gzip:
//
//	backup.json    Head: format, origin, and the state that all nodes share
//	records        the dynamic records, if the node has any
//	files/PATH     files of the state directory, see copied
package backup

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/state"
	"leeward/steering"
)

// format is the version of the file format.
const format = 1

// Names in the archive.
const (
	headName    = "backup.json"
	recordsName = "records"
	filesPrefix = "files/"
)

// auditLogs matches the files of the audit log.
const auditLogs = "audit.log*"

// copied has the patterns of the files that a backup copies from the state directory. The other files there are rebuilt within seconds,
// like verdicts, or are copies of the configuration, which may have secrets.
var copied = []string{
	"zones/*.kept", "secondary/zones/*.kept", "secondary/refreshed.json", "accepted.json", "key-dates.json", auditLogs,
	"hosts.json", "serials.json", "barred.json",
}

// Backup is the state of a node at one time.
type Backup struct {
	Head
	Records []byte            // as dynamic.Records.Backup returns them; nil: none
	Files   map[string][]byte // by path in the state directory
}

// Head describes a backup, and has the state that nodes keep in memory.
type Head struct {
	Format  int       `json:"format"`
	Version string    `json:"version"` // of the program
	Node    string    `json:"node"`
	Taken   time.Time `json:"taken"`
	Warning string    `json:"warning"` // why the state may be older than that of other nodes; "": no reason is known

	Keys      []dnssec.Rollover   `json:"keys"`
	Overrides []steering.Override `json:"overrides"`
	Notes     []cluster.Note      `json:"notes"`
	Privacy   []state.Privacy     `json:"privacy,omitempty"` // not a file, which earlier releases would refuse
}

// Files reads the files of a state directory that belong into a backup. The server may write meanwhile: it replaces files atomically, or
// appends to them in a way that lets readers ignore an incomplete end.
func Files(directory state.Directory) (map[string][]byte, error) {
	files := map[string][]byte{}
	names, err := listCopied(directory)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		content, err := os.ReadFile(path.Join(string(directory), name))
		switch {
		case err == nil:
			files[name] = content
		case !errors.Is(err, fs.ErrNotExist): // otherwise its zone has just been removed
			return nil, err
		}
	}
	return files, nil
}

// listCopied returns the files of a directory that match copied. Unlike fs.Glob, it reports directories that it cannot read.
func listCopied(directory state.Directory) (names []string, err error) {
	if directory == "" {
		return nil, nil
	}

	for _, pattern := range copied {
		entries, err := os.ReadDir(path.Join(string(directory), path.Dir(pattern)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if name := path.Join(path.Dir(pattern), e.Name()); matches(pattern, name) && !e.IsDir() {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

func matches(pattern, name string) bool {
	is, _ := path.Match(pattern, name) // the patterns are valid
	return is
}

// Count returns the number of files in a directory of the state directory.
func (b *Backup) Count(directory string) (files int) {
	for name := range b.Files {
		if path.Dir(name) == directory {
			files++
		}
	}
	return files
}

// Write writes the backup as an archive.
func (b *Backup) Write(to io.Writer) error {
	head := b.Head
	head.Format = format
	text, err := json.MarshalIndent(head, "", " ")
	if err != nil {
		return err
	}

	compressed := gzip.NewWriter(to)
	archive := tar.NewWriter(compressed)
	add := func(name string, content []byte) {
		if err == nil {
			err = archive.WriteHeader(&tar.Header{Name: name, Size: int64(len(content)), Mode: 0o600, ModTime: b.Taken})
		}
		if err == nil {
			_, err = archive.Write(content)
		}
	}

	add(headName, text)
	if b.Records != nil {
		add(recordsName, b.Records)
	}
	for _, name := range slices.Sorted(maps.Keys(b.Files)) {
		add(filesPrefix+name, b.Files[name])
	}
	if err != nil {
		return err
	}
	return errors.Join(archive.Close(), compressed.Close())
}

// ErrForeign means that a file is not a backup.
var ErrForeign = errors.New("not a file that leeward backup has written")

// Read reads an archive. It returns an error unless the archive is complete and its checksum is correct.
func Read(from io.Reader) (*Backup, error) {
	plain, err := gzip.NewReader(from)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, err
	} else if err != nil {
		return nil, ErrForeign
	}

	archive := tar.NewReader(plain)
	if first, err := archive.Next(); err != nil || first.Name != headName {
		return nil, ErrForeign
	}
	b := &Backup{Files: map[string][]byte{}}
	err = json.NewDecoder(archive).Decode(&b.Head)
	if b.Format > format {
		return nil, fmt.Errorf("leeward %s has written it in a newer format: upgrade this host first", b.Version)
	}

	if err == nil {
		err = b.readEntries(archive)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, plain) // the checksum is at the very end
	}
	if err != nil {
		return nil, fmt.Errorf("the backup is damaged or incomplete: %w", err)
	}
	return b, nil
}

func (b *Backup) readEntries(archive *tar.Reader) error {
	for {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			return err
		}

		name, isFile := strings.CutPrefix(entry.Name, filesPrefix)
		switch {
		case entry.Name == recordsName:
			b.Records = content
		case isFile && slices.ContainsFunc(copied, func(pattern string) bool { return matches(pattern, name) }):
			b.Files[name] = content
		default:
			return fmt.Errorf("unexpected entry %q", entry.Name)
		}
	}
}
