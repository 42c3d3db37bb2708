//go:build linux

package lab

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"leeward/cmd/internal/netns"
	"leeward/cmd/leeward-lab/internal/plan"
)

// Node is a name server: leeward serve, in its own directory.
type Node struct {
	Colo, Name string

	dir, program string
	namespace    *netns.Namespace
	record       *Record
	process      *Process
	environment  []string // in addition to that of the laboratory
	ownsDisk     bool     // its state is in a small file system of its own
}

const logFile = "log"

// Start starts the node.
func (n *Node) Start() (err error) {
	cmd := exec.Command(n.program, "serve", "--config", Configuration)
	cmd.Dir, cmd.Env = n.dir, append(os.Environ(), n.environment...)
	n.process, err = StartCommand(n.namespace, cmd, logFile, func(line []byte) { n.record.readLog(n.Colo, line) })
	return err
}

// Files in a node's directory that scenarios edit.
const (
	Configuration = "leeward.yaml"
	Nets          = "nets.txt"
)

// ZoneFile is the zone file in a node's directory.
var ZoneFile = filepath.Join("zones", plan.Origin+".zone")

// Replace replaces a file of the node at once, like most editors.
func (n *Node) Replace(name, text string) error {
	file := filepath.Join(n.dir, name)
	if err := write(file+".new", text); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// Stop sends the node SIGTERM and waits until it has exited.
func (n *Node) Stop() error {
	n.process.stop(syscall.SIGTERM)
	return nil
}

// Kill kills the node.
func (n *Node) Kill() error {
	n.process.stop(syscall.SIGKILL)
	return nil
}

// Pause suspends the node with SIGSTOP.
func (n *Node) Pause() error { return n.process.signal(syscall.SIGSTOP) }

// Resume continues a suspended node.
func (n *Node) Resume() error { return n.process.signal(syscall.SIGCONT) }

// Command runs a client command of leeward against the node, and returns its output.
func (n *Node) Command(args ...string) ([]byte, error) {
	cmd := exec.Command(n.program, append(args, "--socket", n.socket())...)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("leeward %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(complaint.String()))
	}
	return out, nil
}

func (n *Node) socket() string { return filepath.Join(n.dir, "admin.sock") }

// newKey returns a new key, for gossip or signing.
func newKey() string {
	var key [32]byte
	rand.Read(key[:]) // it never fails
	return base64.StdEncoding.EncodeToString(key[:]) + "\n"
}

// Listen opens a TCP port in the node's colo.
func (n *Node) Listen(addr string) (net.Listener, error) { return n.namespace.Listen(addr) }

// Dial connects to a TCP port on the node's loopback interface.
func (n *Node) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return n.namespace.Dial(ctx, "tcp4", "127.0.0.1", addr)
}

// HasXDP reports whether an XDP program is attached to an interface of the node's colo.
func (n *Node) HasXDP(device string) (bool, error) { return n.namespace.HasXDP(device) }

// DeliveredUDP returns how many UDP packets all programs in the colo have read from their sockets.
func (n *Node) DeliveredUDP() (int, error) { return n.namespace.DeliveredUDP() }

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

// stateDirectory is the directory in which a node keeps its state, below its own directory.
const stateDirectory = "state"

// ballast is the file that fills the disk of a node.
var ballast = filepath.Join(stateDirectory, "ballast")

// mountDisk gives the state of a node a small file system in memory. The name of the file system is that of the node's namespace, so that
// RemoveDead finds it.
func (n *Node) mountDisk(megabytes int) (unmount closer, err error) {
	dir := filepath.Join(n.dir, stateDirectory)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := unix.Mount(n.namespace.Name, dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, fmt.Sprintf("size=%dm,mode=700", megabytes)); err != nil {
		return nil, fmt.Errorf("mounting a file system at %s: %w", dir, err)
	}
	n.ownsDisk = true
	return func() error { return unix.Unmount(dir, unix.MNT_DETACH) }, nil
}

// FillDisk fills the file system of a node, which must have one of its own.
func (n *Node) FillDisk() error {
	if !n.ownsDisk {
		return fmt.Errorf("the node in %s uses the disk of this host, which must not be filled", n.Colo)
	}
	file, err := os.OpenFile(filepath.Join(n.dir, ballast), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	for size := 1 << 20; size > 0; {
		written, err := file.Write(make([]byte, size))
		switch {
		case errors.Is(err, unix.ENOSPC) && written == 0:
			size /= 2
		case err != nil && !errors.Is(err, unix.ENOSPC):
			return err
		}
	}
	return nil
}

// EmptyDisk undoes FillDisk.
func (n *Node) EmptyDisk() error { return os.Remove(filepath.Join(n.dir, ballast)) }

// RemoveDead removes the namespaces and file systems of laboratories that were killed, and returns their names.
func RemoveDead() (removed []string, err error) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 2 && fields[2] == "tmpfs" && netns.IsDead(fields[0]) {
			if err := unix.Unmount(fields[1], unix.MNT_DETACH); err != nil {
				return removed, fmt.Errorf("removing %s: %w", fields[1], err)
			}
			removed = append(removed, fields[1])
		}
	}
	namespaces, err := netns.RemoveDead()
	return append(removed, namespaces...), err
}
