package zones

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/zones/internal/watch"
)

// zoneSuffix ends the name of each zone file.
const zoneSuffix = ".zone"

// zoneFile is a zone file, or the error that makes it unusable.
type zoneFile struct {
	id   id
	file string
	err  error
}

// id identifies the subject of a status: a zone by its origin, and a file or directory that names no zone by its path.
type id struct {
	origin Name // in lower case
	path   string
}

// listFiles returns the zone files sorted by origin. Several files with the same origin become one entry with an error.
// Missing files of known zones are omitted, because handleMissing reports them. If always is true, listFiles reads the
// directory again even if it looks unchanged. The caller must not change the list.
func (s *Store) listFiles(always bool, known func(id) bool) (files []zoneFile, dirErr error) {
	if s.config.Directory != "" {
		files, dirErr = s.directory.list(s.config.Directory, s.config.Now(), always)
	}

	if len(s.config.Files) == 0 {
		return files, dirErr
	}

	files = slices.Clone(files)
	for _, f := range s.config.Files {
		zone := id{origin: f.Origin.Lower()}
		if isMissing(f.File) && known(zone) {
			continue
		}
		files = append(files, zoneFile{id: zone, file: f.File})
	}
	return sortFiles(files), dirErr
}

// Origins returns the origins of all zones that have a file, whether or not it was read.
func (s *Store) Origins() (origins []Name) {
	s.mu.Lock()
	defer s.mu.Unlock()

	files, _ := s.listFiles(false, func(id) bool { return false })
	for _, f := range files {
		if f.id.origin != "" {
			origins = append(origins, f.id.origin)
		}
	}
	return origins
}

// sortFiles sorts the files by origin. If several have the same origin, an error replaces them.
func sortFiles(files []zoneFile) []zoneFile {
	slices.SortStableFunc(files, compareFiles)
	once := files[:0]
	for _, f := range files {
		last := len(once) - 1
		if last < 0 || once[last].id != f.id {
			once = append(once, f)
			continue
		}

		once[last].err = fmt.Errorf("zone %s: two files, %s and %s", f.id.origin.Bare(), once[last].file, f.file)
	}
	return once
}

func compareFiles(a, b zoneFile) int { return a.id.compare(b.id) }

func (i id) compare(b id) int {
	return cmp.Or(cmp.Compare(i.origin, b.origin), cmp.Compare(i.path, b.path))
}

// findIn returns the file that has the id i. files must be sorted by id.
func (i id) findIn(files []zoneFile) (f zoneFile, there bool) {
	at, there := slices.BinarySearchFunc(files, i, func(f zoneFile, a id) int { return f.id.compare(a) })
	if there {
		f = files[at]
	}
	return f, there
}

// isIn reports whether one of the files has the id i. files must be sorted by id.
func (i id) isIn(files []zoneFile) bool {
	_, there := i.findIn(files)
	return there
}

// directoryCache has the last list of files in a directory. If the stamp of the directory has not changed, the list is
// still correct. With very many zones, listing them would be most of the work of a scan.
type directoryCache struct {
	stamp watch.Stamp
	at    time.Time
	files []zoneFile // nil unless all are plain files
}

// list returns the sorted zone files of a directory. It reads the directory only if it may have changed. The caller
// must not change the list.
func (l *directoryCache) list(directory string, at time.Time, always bool) ([]zoneFile, error) {
	now := watch.StampOf(directory)
	if !always && l.stamp != (watch.Stamp{}) && now == l.stamp && now.Old(l.at) {
		return l.files, nil
	}

	*l = directoryCache{}
	files, plain, err := listDirectory(directory)
	files = sortFiles(files)
	if err == nil && plain {
		*l = directoryCache{now, at, files}
	}
	return files, err
}

// listDirectory lists the zone files of a directory, and reports whether all are plain files. It accepts only names of
// the form NAME.zone, and ignores hidden files, temporary files of editors, and directories.
func listDirectory(directory string) (files []zoneFile, plain bool, err error) {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return nil, false, fmt.Errorf("zones.directory %s: %w", directory, util.WithoutPath(err))
	}

	plain = true
	for _, e := range entries {
		text, ok := strings.CutSuffix(e.Name(), zoneSuffix)
		if !ok || text == "" || strings.ContainsAny(text[:1], ".#") || e.IsDir() {
			continue
		}

		file := filepath.Join(directory, e.Name())
		if !e.Type().IsRegular() { // a link, which may lead to a directory
			plain = false
			if info, err := os.Stat(file); err == nil && info.IsDir() {
				continue
			}
		}

		origin, err := ParseOrigin(text)
		if err != nil {
			files = append(files, zoneFile{id{path: file}, file, fmt.Errorf("%s: invalid zone name: %w", file, err)})
			continue
		}
		files = append(files, zoneFile{id: id{origin: origin.Lower()}, file: file})
	}
	return files, plain, nil
}

// PassedOver returns the files in the directory that no zone uses: their names do not end in .zone, and no
// zone includes them. An operator may wrongly expect them to be served. PassedOver omits hidden files and
// backups of editors.
func (s *Store) PassedOver() []string {
	if s.config.Directory == "" {
		return nil
	}

	entries, err := os.ReadDir(s.config.Directory)
	if err != nil {
		return nil // Load reports this error
	}

	var files []string
	for _, e := range entries {
		name := e.Name()
		hiddenOrBackup := strings.ContainsAny(name[:1], ".#") || strings.HasSuffix(name, "~")
		if e.Type().IsRegular() && !strings.HasSuffix(name, zoneSuffix) && !hiddenOrBackup {
			files = append(files, filepath.Join(s.config.Directory, name))
		}
	}
	if len(files) == 0 {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	read := map[string]bool{}
	for _, f := range s.config.Files {
		read[filepath.Clean(f.File)] = true
	}

	for _, st := range s.states {
		for _, in := range st.inputs {
			read[filepath.Clean(in.path)] = true
		}
	}

	return slices.DeleteFunc(files, func(file string) bool { return read[file] })
}

// FileStamp identifies the content of a file by its metadata. If two stamps are equal, and Old returns true, the
// content is the same. The zero FileStamp means that there is no file.
type FileStamp struct{ stamp watch.Stamp }

// StampOf returns the stamp of the file at a path, or zero if there is none.
func StampOf(path string) FileStamp { return FileStamp{watch.StampOf(path)} }

// Old reports whether the stamp is old enough that any later change will give the file another stamp. Two changes in
// quick succession may give it the same stamp.
func (s FileStamp) Old(at time.Time) bool { return s.stamp.Old(at) }

func (st *state) unchanged() bool {
	for i := range st.inputs {
		if !st.inputs[i].isUnchanged() {
			return false
		}
	}
	return true
}

// sameContent reads all files again, even after it has found a difference, because it must update all stamps.
func (st *state) sameContent(now time.Time, mem *arena) bool {
	same := true
	for i := range st.inputs {
		same = st.inputs[i].sameContent(now, mem) && same
	}
	return same
}
