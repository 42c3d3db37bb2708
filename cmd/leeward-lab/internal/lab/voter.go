//go:build linux

package lab

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Voting is the part of /v1/status about dynamic records.
type Voting struct {
	Majority bool
	Leader   string // name of the node
	Voters   []struct{ Name, Problem string }
}

// Voting requests what the node knows about the voting nodes.
func (n *Node) Voting(ctx context.Context) (Voting, error) {
	var status struct{ Dynamic Voting }
	err := n.request(ctx, "/v1/status", &status)
	return status.Dynamic, err
}

// Ready requests whether the node should get queries.
func (n *Node) Ready(ctx context.Context) (bool, error) {
	var readiness struct{ Ready bool }
	err := n.request(ctx, "/v1/ready", &readiness)
	return readiness.Ready, err
}

// RemoveState removes a file or directory from the state of a node; "": all of it.
func (n *Node) RemoveState(name string) error {
	return os.RemoveAll(filepath.Join(n.dir, stateDirectory, name))
}

// ForgetCrashes removes the list of crashes. After several kills in a row, a node would wait up to a minute at its
// start.
func (n *Node) ForgetCrashes() error { return n.RemoveState("crashes.json") }

// TouchState creates an empty file in the state of a node.
func (n *Node) TouchState(name string) error {
	return write(filepath.Join(n.dir, stateDirectory, name), "")
}

// Terminate sends the node SIGTERM, and does not wait.
func (n *Node) Terminate() error {
	n.process.stopping.Store(true)
	return n.process.signal(syscall.SIGTERM)
}

// Processes returns how many processes of the node are running. After an upgrade, there are two for a moment.
func (n *Node) Processes() (count int) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	group := strconv.Itoa(n.process.cmd.Process.Pid)
	for _, file := range files {
		text, _ := os.ReadFile(file) // the process may have ended

		// State, parent and group follow the name, which is in parentheses (proc(5)).
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
		if len(fields) > 2 && fields[0] != "Z" && fields[2] == group {
			count++
		}
	}
	return count
}
