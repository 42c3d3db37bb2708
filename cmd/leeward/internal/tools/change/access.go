package change

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// access says who may read and write a file.
type access struct {
	user, group int
	mode        fs.FileMode
	acl         []byte // nil: none
}

func accessOf(path string) (access, error) {
	info, err := os.Stat(path)
	if err != nil {
		return access{}, err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return access{int(owner.Uid), int(owner.Gid), info.Mode().Perm(), aclOf(path)}, nil
}

func (a access) isPublic() bool { return a.mode&0o004 != 0 }

func (a access) giveTo(path string) error {
	return errors.Join(os.Chown(path, a.user, a.group), os.Chmod(path, a.mode), setACL(path, a.acl))
}

// CopyAccess gives a file the owner, mode and access control list of another.
func CopyAccess(to, from string) error {
	a, err := accessOf(from)
	if err != nil {
		return err
	}
	return a.giveTo(to)
}

// MakeDirectory creates a directory and its parents, and appends the new ones to made. Whatever the umask is, the
// server's user can read them.
func MakeDirectory(made []string, dir string) ([]string, error) {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return made, err
	}

	made, err := MakeDirectory(made, filepath.Dir(dir))
	if err == nil {
		err = os.Mkdir(dir, 0o755)
	}
	if err != nil {
		return made, err
	}
	return append(made, dir), os.Chmod(dir, 0o755)
}
