package change

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"leeward/cmd/leeward/internal/config"
	"leeward/internal/util"
	"leeward/zones/textfile"
)

// File is a file with the text that it should get.
type File struct {
	Path     string // absolute
	Text     string // lines end in \n
	IsSecret bool
	Hide     bool // it may have secrets: if all can read it, it gets the owner and mode of the gossip key
	KeepOld  bool // the former content stays as NAME.old

	exists  bool
	before  string // as on the disk
	access  access // as on the disk
	deletes bool   // the file is removed
}

// ReadFile returns a file with its present text. It need not exist.
func ReadFile(path string) (File, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return File{Path: path}, nil
	}
	f := File{Path: path, Text: textfile.Text(data), exists: true, before: string(data)}
	if err == nil {
		f.access, err = accessOf(path)
	}
	return f, err
}

// Exists reports whether the file was there when it was read.
func (f File) Exists() bool { return f.exists }

func (f File) textBefore() string { return textfile.Text([]byte(f.before)) }

// Changes reports whether the file would be written.
func (f File) Changes() bool { return !f.exists || f.Text != f.textBefore() }

func (f File) diff() string {
	if f.IsSecret {
		return fmt.Sprintf("+++ %s (its new content is secret)\n", f.Path)
	}
	text := string(diff.Diff(f.Path, []byte(f.textBefore()), f.Path, []byte(f.Text)))
	_, text, _ = strings.Cut(text, "\n") // the first line repeats the names
	return text
}

// write gives the file its text, with the line ends that it had.
func (f File) write(cfg *config.Config) error {
	now, err := ReadFile(f.Path)
	if err == nil && now.before != f.before {
		err = fmt.Errorf("%s was edited meanwhile: repeat the command", f.Path)
	}
	if err == nil && f.exists && f.KeepOld {
		err = replace(f.Path+".old", f.before, f.access)
	}
	if err != nil {
		return err
	}

	if f.deletes {
		return os.Remove(f.Path)
	}

	access, err := f.nextAccess(cfg)
	if err != nil {
		return err
	}
	text := f.Text
	if strings.Contains(f.before, "\r\n") {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	return replace(f.Path, text, access)
}

// nextAccess returns who may use the file once it is written.
func (f File) nextAccess(cfg *config.Config) (access, error) {
	isNewSecret := f.IsSecret && !f.exists
	isExposed := f.Hide && f.access.isPublic()
	switch {
	case isNewSecret, isExposed:
		return accessOf(cfg.Cluster.KeyFile)
	case f.exists:
		return f.access, nil
	default:
		return accessOf(cfg.Source.File)
	}
}

func (f File) restore() error {
	if !f.exists {
		return os.Remove(f.Path)
	}
	return replace(f.Path, f.before, f.access)
}

// replace writes a file at once. A link stays, and its target is written.
func replace(path, text string, access access) error {
	path = resolved(path)
	if _, err := MakeDirectory(nil, filepath.Dir(path)); err != nil {
		return err
	}

	err := util.ReplaceFile(path, util.UniqueName, func(to *os.File) error {
		_, err := to.WriteString(text)
		return errors.Join(err, access.giveTo(to.Name()))
	})
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, util.WithoutPath(err))
	}
	return util.Sync(filepath.Dir(path))
}

// resolved returns a path without links, if the file exists.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// mirror builds a view of the file system below root, in which the files have their new texts. All else is linked.
func mirror(root string, files []File) error {
	var moved []string
	directories := map[string]bool{}
	for _, f := range files {
		moved = append(moved, f.Path, root+f.Path)
		for dir := f.Path; dir != "/"; {
			dir = filepath.Dir(dir)
			directories[dir] = true
		}
	}

	toCopies := strings.NewReplacer(moved...) // the files may name each other by absolute paths
	for _, f := range files {
		if err := os.MkdirAll(root+filepath.Dir(f.Path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(root+f.Path, []byte(toCopies.Replace(f.Text)), 0o600); err != nil {
			return err
		}
	}

	for dir := range directories {
		entries, _ := os.ReadDir(dir) // the check reports a file that it misses
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if err := os.Symlink(path, root+path); err != nil && !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
	}
	return nil
}
