//go:build unix

package util

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
)

// killGroup kills the whole process group when the context ends: the program, and all that it has started.
func killGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

// reapGroup collects the orphans of a program that has ended, as they exit. They become children of this process only
// if it is the first of a container, and nothing else there would free their process IDs.
func reapGroup(cmd *exec.Cmd) {
	if cmd.Process == nil || os.Getpid() != 1 {
		return
	}
	go awaitGroup(cmd.Process.Pid)
}

// awaitGroup returns when this process has no more children in a process group.
func awaitGroup(group int) {
	for {
		_, err := syscall.Wait4(-group, nil, 0, nil)
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return
		}
	}
}
