package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/dynamic"
	"leeward/cmd/leeward/internal/state"
)

// Restored is the result of Restore.
type Restored struct {
	Earlier   string // directory with the files that were replaced; "": there were none
	NewerKeys int    // number of zones that keep the key of the state directory, because it is newer
	Revoked   int    // number of tokens in the backup that stay revoked
}

// Restore writes the backup into a state directory, which the caller must own. It deletes nothing: the files that it replaces are
// moved into a directory. If it cannot write the new files, the old ones stay.
func (b *Backup) Restore(directory state.Directory, node string) (r Restored, err error) {
	keys := dnssec.NewStates(dnssec.StatesOptions{Now: time.Now, Disk: directory})
	if err := keys.Load(); err != nil {
		return r, fmt.Errorf("%w; remove what is damaged, if it is still there, and run the command again", err)
	}
	// A key must never go back, because the parent zone has the DS of the newest one.
	if r.NewerKeys, err = keys.Merge(b.Keys); err != nil {
		return r, fmt.Errorf("nothing was restored: %w", err)
	}

	staged, err := os.MkdirTemp(string(directory), "restoring-")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(staged)

	revoked, err := directory.Revoked()
	if err == nil && b.Records != nil {
		r.Revoked, err = dynamic.Restore(state.Directory(staged).Dynamic(), b.Records, revoked)
	}
	if err == nil {
		err = errors.Join(b.stage(state.Directory(staged), keys.All(), node), b.stagePrivacy(directory, staged))
	}
	if err != nil {
		return r, fmt.Errorf("nothing was restored: %w", err)
	}

	r.Earlier, err = swap(directory, staged)
	return r, err
}

// stage writes the backup, except for the dynamic records, into a directory.
func (b *Backup) stage(d state.Directory, keys []dnssec.Rollover, node string) error {
	if err := errors.Join(d.KeepRollovers(keys), d.KeepOverrides(b.Overrides), d.KeepNotes(b.Notes)); err != nil {
		return err
	}

	for name, content := range b.Files {
		if matches(auditLogs, name) && node != b.Node { // it tells what happened on one node
			continue
		}
		file := filepath.Join(string(d), name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(file, content, 0o600); err != nil {
			return err
		}
	}
	syscall.Sync() // once, because there can be a file for each of 100,000 zones
	return nil
}

// stagePrivacy adds the backup's private zones to those of a directory. A zone that was published since becomes private
// again, because the backup may have records that were removed before that.
func (b *Backup) stagePrivacy(d state.Directory, staged string) error {
	list, err := d.Privacy()
	mark := state.NewMark()
	for _, z := range b.Privacy {
		if z.Mark%2 == 1 {
			list = append(list, state.Privacy{Zone: z.Zone, Mark: mark})
		}
	}
	return errors.Join(err, state.Directory(staged).KeepPrivacy(append(list, b.Privacy...)))
}

// swap moves the present state aside, and the staged files into its place. It moves only the files of the server, because the directory
// may have others, too. It returns where the earlier state is, or "" if there was none.
func swap(directory state.Directory, staged string) (earlier string, err error) {
	var fresh []string
	err = fs.WalkDir(os.DirFS(staged), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			fresh = append(fresh, name)
		}
		return err
	})
	old, listErr := listCopied(directory)
	if err := errors.Join(err, listErr); err != nil {
		return "", err
	}
	old = slices.DeleteFunc(old, func(name string) bool { return matches(auditLogs, name) }) // stays, unless it is replaced
	old = slices.Concat([]string{filepath.Base(directory.Dynamic())}, old, fresh)

	earlier, err = os.MkdirTemp(string(directory), "before-restore-"+time.Now().UTC().Format("20060102-150405")+"-")
	if err != nil {
		return "", err
	}
	if err = move(old, string(directory), earlier); err == nil {
		err = move(fresh, staged, string(directory))
	}
	if os.Remove(earlier) == nil { // only an empty directory can be removed
		earlier = ""
	}
	syscall.Sync()

	if err != nil {
		return earlier, fmt.Errorf("the state is incomplete: do not start the server before a restore succeeds: %w", err)
	}
	return earlier, nil
}

// move moves files from one directory to another. It skips those that do not exist.
func move(names []string, from, to string) error {
	for _, name := range names {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		if _, err := os.Lstat(source); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
			return err
		}
		if err := os.Rename(source, target); err != nil {
			return err
		}
	}
	return nil
}
