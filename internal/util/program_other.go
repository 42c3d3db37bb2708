//go:build !unix

package util

import "os/exec"

// killGroup does nothing, because this system has no process groups. So only the program itself is killed.
func killGroup(*exec.Cmd) {}

func reapGroup(*exec.Cmd) {}
