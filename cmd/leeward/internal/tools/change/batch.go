package change

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"leeward/cmd/leeward/internal/config"
	"leeward/internal/util"
)

// Batch is files that change together. Their new texts are on the disk, under other names. So a full disk has changed
// nothing, and a killed command hardly ever leaves only some of them changed.
type Batch struct {
	files       []File
	moves       []move
	directories []string // that were made for them
}

// move puts a staged file in its place. Without one, it removes the file.
type move struct{ staged, path string }

// Stage writes the texts of some files. The caller must call Commit or Discard. New files without a Mode get the owner
// and mode of the configuration cfg, or of its gossip key.
func Stage(files []File, cfg *config.Config) (*Batch, error) {
	b := &Batch{files: files}
	for _, f := range files {
		if err := b.add(f, cfg); err != nil {
			b.Discard()
			return nil, err
		}
	}
	return b, nil
}

func (b *Batch) add(f File, cfg *config.Config) error {
	now, err := ReadFile(f.Path)
	if err == nil && now.before != f.before {
		err = fmt.Errorf("%s was edited meanwhile: repeat the command", f.Path)
	}
	if err != nil {
		return err
	}

	access := f.access
	if !f.deletes {
		access, err = f.nextAccess(cfg)
	}
	if err == nil && f.exists && f.KeepOld {
		err = b.stage(f.Path+".old", f.before, access) // it may have the same secrets
	}
	if err != nil {
		return err
	}

	if f.deletes {
		b.moves = append(b.moves, move{path: f.Path})
		return nil
	}
	return b.stage(f.Path, f.content(), access)
}

// stage writes a text beside a file. A link stays, and its target is written. The name is short, and always the
// same, so the next attempt replaces what a killed command has left.
func (b *Batch) stage(path, text string, access access) (err error) {
	path = resolved(path)
	directory, name := filepath.Split(path)
	if b.directories, err = MakeDirectory(b.directories, filepath.Dir(path)); err != nil {
		return err
	}

	staged := fmt.Sprintf("%s.leeward-%08x.new", directory, crc32.ChecksumIEEE([]byte(name)))

	_ = os.Remove(staged) // if it is still there, the next step fails
	to, err := os.OpenFile(staged, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		b.moves = append(b.moves, move{staged, path})
		_, err = to.WriteString(text)
		err = errors.Join(err, access.giveTo(staged), to.Sync(), to.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, util.WithoutPath(err))
	}
	return nil
}

// Discard removes what Stage has written.
func (b *Batch) Discard() {
	for _, m := range b.moves {
		if m.staged != "" {
			_ = os.Remove(m.staged) // the next attempt replaces it
		}
	}
	for _, directory := range slices.Backward(b.directories) {
		_ = os.Remove(directory) // it stays if it has got other files
	}
}

// Commit puts the files in place, in their order. After an error, they are as before.
func (b *Batch) Commit() error {
	err := b.moveAll()
	if err != nil {
		err = errors.Join(err, b.Undo())
	}
	return err
}

func (b *Batch) moveAll() error {
	var directories []string
	for _, m := range b.moves {
		var err error
		if m.staged != "" {
			err = os.Rename(m.staged, m.path)
		} else if err = os.Remove(m.path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot write %s: %w", m.path, util.WithoutPath(err))
		}
		directories = util.AppendNew(directories, filepath.Dir(m.path))
	}
	return errors.Join(util.Map(directories, util.Sync)...)
}

// Undo restores the files, the last first. It writes one at a time, so that it needs little room.
func (b *Batch) Undo() (err error) {
	b.Discard()
	for _, f := range slices.Backward(b.files) {
		err = errors.Join(err, f.restore())
	}
	b.Discard() // the directories are empty now
	return err
}

func (f File) restore() error {
	now, err := ReadFile(f.Path)
	switch {
	case err == nil && now.exists == f.exists && now.before == f.before:
		return nil
	case !f.exists:
		return os.Remove(f.Path)
	}

	var back Batch
	if err := back.stage(f.Path, f.before, f.access); err != nil {
		back.Discard()
		return err
	}
	return back.moveAll()
}
