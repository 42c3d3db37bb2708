package state

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ErrInUse means that a server, or a restore, uses the directory.
var ErrInUse = errors.New("the state directory is in use")

// Use marks the directory as in use until release is called. Several servers may do so, as during an upgrade. It fails only while a
// backup is restored: a server answers queries even without its state.
func (d Directory) Use() (release func(), err error) {
	release, err = d.lock(unix.LOCK_SH)
	switch {
	case errors.Is(err, ErrInUse):
		return nil, fmt.Errorf("%w: wait until leeward restore has ended", err)
	case err != nil:
		return func() {}, nil
	}
	return release, nil
}

// Own creates the directory if it is missing, and reserves it for this process until release is called.
func (d Directory) Own() (release func(), err error) {
	if err := d.Make(); err != nil {
		return nil, err
	}
	return d.lock(unix.LOCK_EX)
}

func (d Directory) lock(how int) (release func(), err error) {
	f, err := os.Open(string(d))
	if err != nil {
		return nil, fmt.Errorf("state.directory: %w", err)
	}

	// Other errors come from file systems without locks, which must work, too.
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		f.Close()
		return nil, fmt.Errorf("%s: %w", d, ErrInUse)
	}
	return func() { f.Close() }, nil
}

// Dynamic returns the directory of the dynamic records.
func (d Directory) Dynamic() string { return filepath.Join(string(d), "dynamic") }
