package watch

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Symlink is a symbolic link, with the real path of its directory.
type Symlink struct{ Directory, Name string }

// maxLinks limits how many symbolic links are followed to resolve one path. Linux has the same limit.
const maxLinks = 40

// Symlinks returns the symbolic links that are followed to resolve a path. It also returns the real path, resolved as
// far as it exists.
func Symlinks(path string) (links []Symlink, real string) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, path
	}

	const separator = string(filepath.Separator)
	at, rest := separator, strings.Split(abs, separator)
	for len(rest) > 0 {
		name := rest[0]
		rest = rest[1:]
		next := filepath.Join(at, name) // name can also be "", "." or ".."
		info, err := os.Lstat(next)
		if err != nil || info.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}

		target, err := os.Readlink(next)
		if err != nil || len(links) == maxLinks {
			return links, next
		}

		links = append(links, Symlink{at, name})
		if filepath.IsAbs(target) {
			at = separator
		}
		rest = append(strings.Split(target, separator), rest...)
	}
	return links, at
}
