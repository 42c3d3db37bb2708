package setup

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"syscall"

	"leeward/cmd/leeward/internal/tools/change"
)

// letServerRead gives the server's group access to an existing file, unless the server can read it already.
func (h Installer) letServerRead(path string) error {
	isClosed, err := isClosedToServer(path)
	if err != nil || !isClosed {
		return err
	}
	before, err := os.Stat(path)
	if err != nil {
		return err
	}

	if err := change.Permit(path, before.Mode()&0o700|0o400); err != nil {
		return err
	}
	after, err := os.Stat(path)
	if err != nil {
		return err
	}

	if after.Mode() != before.Mode() || ownerOf(after).Gid != ownerOf(before).Gid {
		h.Result.Changed = true
		h.Printf("The server could not read %s. It now has the group %s, and mode %04o.\n", path, change.ServerUser,
			after.Mode().Perm())
	}
	return nil
}

// isClosedToServer reports whether the server's user exists, and cannot read a file. It tries that as the user, because
// the mode does not show an ACL.
func isClosedToServer(path string) (bool, error) {
	server, err := user.Lookup(change.ServerUser)
	if errors.As(err, new(user.UnknownUserError)) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	rights := syscall.Credential{Uid: parseID(server.Uid), Gid: parseID(server.Gid)}
	groups, err := server.GroupIds()
	if err != nil {
		return false, err
	}
	for _, group := range groups {
		rights.Groups = append(rights.Groups, parseID(group))
	}

	test := exec.Command("test", "-r", path)
	test.SysProcAttr = &syscall.SysProcAttr{Credential: &rights}
	if err = test.Run(); errors.As(err, new(*exec.ExitError)) {
		return true, nil
	}
	if errors.Is(err, exec.ErrNotFound) { // the container image has no other programs
		return isClosedByMode(path, rights)
	}
	return false, err
}

// isClosedByMode reports whether the owner and mode of a file keep a user from reading it.
func isClosedByMode(path string, rights syscall.Credential) (bool, error) {
	info, err := os.Stat(path)
	if err != nil {
		return false, err
	}

	read := fs.FileMode(0o004)
	switch owner := ownerOf(info); {
	case owner.Uid == rights.Uid:
		read = 0o400
	case slices.Contains(rights.Groups, owner.Gid):
		read = 0o040
	}
	return info.Mode()&read == 0, nil
}

func parseID(text string) uint32 {
	id, _ := strconv.ParseUint(text, 10, 32) // on Unix, package user returns only numbers
	return uint32(id)
}

func ownerOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
