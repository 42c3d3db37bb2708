package util

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// In a container, the server is process 1, and inherits the children of a program that it has killed.
func TestRunLeavesNoZombies(t *testing.T) {
	if os.Getpid() != 1 {
		runAsFirstProcess(t)
		return
	}

	program := Program{Command: []string{"/bin/sh", "-c", "sleep 0.1 & echo $!"}, Timeout: time.Minute}
	output, err := program.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	orphan, err := strconv.Atoi(output)
	if err != nil {
		t.Fatal(err)
	}

	deadline := time.Now().Add(10 * time.Second)
	for syscall.Kill(orphan, 0) == nil { // a zombie accepts signals
		if time.Now().After(deadline) {
			t.Fatal("the orphan stays as a zombie")
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// runAsFirstProcess repeats a test in a new namespace of process IDs.
func runAsFirstProcess(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}

	out, err := cmd.CombinedOutput()
	if os.IsPermission(err) {
		t.Skip("needs root: ", err)
	}
	if err != nil || !strings.Contains(string(out), "PASS") {
		t.Errorf("%v\n%s", err, out)
	}
}
