package lifecycle

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/node/handover"
	"leeward/cmd/leeward/internal/node/systemd"
	"leeward/cmd/leeward/internal/observe/metrics"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/evidence"
)

// An upgrade starts a new process, and waits until it has loaded everything. Then this process hands over its sockets and state, and
// ends when the new process answers. If anything fails, this process continues. Package handover defines the messages.

// State is the data that a process hands over, besides its sockets. Other versions may not send some fields, so the zero value of each
// field must have the same effect as a normal start.
type State struct {
	Cluster  cluster.Handover      `json:"cluster"`
	Verdicts []steering.Remembered `json:"verdicts"`
	Secret   []byte                `json:"secret"` // of DNS cookies, without a gossip key
	Ready    bool                  `json:"ready"`  // as last reported to the hooks
	Totals   []metrics.Total       `json:"totals"`
	Keys     []byte                `json:"keys,omitempty"` // the ledger of keys, unless it is on the disk
	Evidence *evidence.Memo        `json:"evidence,omitempty"`

	OwnsSocket bool `json:"owns_socket"` // the node removes the file of the admin socket when it ends
}

// How long the new process may take.
const (
	helloTime  = 10 * time.Second // to introduce itself
	loadTime   = 10 * time.Minute // to load zones and client map, unless the request says otherwise
	handTime   = 10 * time.Second // to answer queries after the state was handed over: until then no verdicts are computed
	reapedTime = 5 * time.Second  // to end after an error
)

// UpgradeOptions are the values and functions of the node that Upgrader uses.
type UpgradeOptions struct {
	Version string
	Start   func(program string) (*handover.Successor, error) // nil: the node cannot be upgraded
	Manager *systemd.Notifier
	Logger  *slog.Logger
	Ready   func() bool // queries are being answered
	Leaving func() bool // the node was told to stop
	Suspend func() (Suspended, error)
	Totals  func() ([]metrics.Total, error)
	Release func() // gives up the admin sockets
	Stop    func() // ends the node in this process
}

// Suspended is a node that still answers queries, but does not change anything, so that another process can continue it.
type Suspended struct {
	State   State
	Sockets Sockets
	Resume  func() // continues the node in this process; can be called even after an error
}

// Sockets are copies of descriptors, each with the name of its configuration key.
type Sockets struct {
	descriptors []int
	names       []string
}

// Add adds descriptors.
func (s *Sockets) Add(name string, descriptors []int) {
	for _, fd := range descriptors {
		s.descriptors, s.names = append(s.descriptors, fd), append(s.names, name)
	}
}

func (s *Sockets) close() {
	for _, fd := range s.descriptors {
		_ = unix.Close(fd) // fd is a copy
	}
}

// Upgrader replaces this process by a new one.
type Upgrader struct {
	UpgradeOptions
	running   atomic.Bool
	replaced  atomic.Bool
	successor *handover.Successor // the process that replaced this one, if any
	revision  int                 // of the messages that it knows
}

// NewUpgrader returns the upgrader of a node.
func NewUpgrader(o UpgradeOptions) *Upgrader { return &Upgrader{UpgradeOptions: o} }

// Replaced reports whether a new process has taken over.
func (u *Upgrader) Replaced() bool { return u.replaced.Load() }

// Busy returns an error while the node starts, and during an upgrade: the new process may have read the files already,
// so a reload or rollback would end with this one.
func (u *Upgrader) Busy() error {
	switch {
	case !u.Ready():
		return api.ErrStarting
	case u.running.Load() || u.Replaced():
		return &api.Refusal{Reason: "an upgrade is under way: try again when it has ended"}
	}
	return nil
}

// PID returns the process that has taken over, 0 if none has.
func (u *Upgrader) PID() int {
	if !u.Replaced() {
		return 0
	}
	return u.successor.PID()
}

// Upgrade replaces this process by a new one, which runs the same program file or another. If it returns an error, this process
// continues.
func (u *Upgrader) Upgrade(r api.UpgradeRequest) (api.UpgradeResult, error) {
	result := api.UpgradeResult{From: u.Version}
	switch {
	case u.Start == nil:
		return result, &api.Refusal{Reason: "this node has no process of its own, and cannot be upgraded"}
	case os.Getpid() == 1:
		return result, &api.Refusal{Reason: "this is the main process of a container, which would end with it: start a new container instead"}
	case !u.Ready():
		return result, api.ErrStarting
	case !u.running.CompareAndSwap(false, true):
		return result, &api.Refusal{Reason: "an upgrade is under way already"}
	}
	defer u.running.Store(false)
	if u.Leaving() {
		return result, &api.Refusal{Reason: "this node is stopping"}
	}
	program, err := programFile(r.Binary)
	if err != nil {
		return result, err
	}
	begun := time.Now()
	u.Logger.Info("upgrading: starting the new process", "program", program)
	next, err := u.Start(program)
	if err != nil {
		return result, notUpgraded(fmt.Errorf("cannot start %s: %w", program, err))
	}
	result.To, err = u.replaceBy(next, r.Timeout)
	if err != nil {
		next.Kill()
		u.Logger.Error("upgrade failed: this process continues", "error", err)
		return result, notUpgraded(err)
	}
	result.PID, result.Took = next.PID(), time.Since(begun).Round(time.Millisecond).String()
	u.Logger.Info("upgraded: the new process answers queries", "process", result.PID, "version", result.To, "took", result.Took)
	u.Manager.Tell(systemd.MainProcess(next.PID()))
	u.successor = next
	u.sendTotals(handover.Yours)
	u.Release()
	u.replaced.Store(true)
	u.Stop()
	return result, nil
}

func notUpgraded(err error) error {
	return &api.Refusal{Reason: "not upgraded, the running process continues: " + err.Error()}
}

// programFile returns the program to start. The default is the file of this process, which may have been replaced by a new version.
func programFile(named string) (string, error) {
	if named == "" {
		return os.Executable()
	}
	if !filepath.IsAbs(named) {
		return "", fmt.Errorf("%q: the program must be an absolute path", named)
	}
	return named, nil
}

// replaceBy guides a new process until it answers queries, and returns its version. If it returns an error, this process continues as
// before.
func (u *Upgrader) replaceBy(next *handover.Successor, timeout string) (version string, err error) {
	most := loadTime
	if timeout != "" {
		if most, err = util.ParseDuration(timeout); err != nil || most <= 0 {
			return "", fmt.Errorf("invalid timeout %q (example: 5m)", timeout)
		}
	}
	m, err := await(next, time.Now().Add(helloTime), handover.Hello)
	if err != nil {
		return "", err
	}
	version, u.revision = m.Version, m.Revision
	if m.Format != handover.Format {
		return version, fmt.Errorf("version %s needs handover format %d, but this version (%s) has %d: restart instead", version, m.Format, u.Version, handover.Format)
	}
	if _, err := await(next, time.Now().Add(most), handover.Prepared); err != nil {
		return version, err
	}
	node, err := u.Suspend()
	if err == nil {
		err = hand(node, next)
	}
	node.Sockets.close()
	if err == nil {
		_, err = await(next, time.Now().Add(handTime), handover.Serving)
	}
	if err != nil {
		next.Kill() // the new process must end before this one receives gossip again
		node.Resume()
	}
	return version, err
}

// hand sends state and sockets.
func hand(node Suspended, next *handover.Successor) error {
	text, err := json.Marshal(node.State)
	if err != nil {
		return err
	}
	m := handover.Message{Kind: handover.State, Revision: handover.Revision, Sockets: node.Sockets.names, Content: text}
	return next.Send(m, node.Sockets.descriptors)
}

// await waits for a message of the new process.
func await(next *handover.Successor, until time.Time, kind handover.Kind) (handover.Message, error) {
	m, _, err := next.Receive(until)
	switch {
	case errors.Is(err, io.EOF):
		return m, fmt.Errorf("the new process ended before it was ready (%s): see its log. Is it a version of Leeward that supports upgrades?", next.End(reapedTime))
	case errors.Is(err, os.ErrDeadlineExceeded):
		return m, errors.New("the new process was not ready in time and was stopped")
	case err != nil:
		return m, fmt.Errorf("the new process: %w", err)
	case m.Kind == handover.Failed:
		return m, fmt.Errorf("the new process, version %s: %s", m.Version, m.Words)
	case m.Kind == kind:
		return m, nil
	default:
		return m, fmt.Errorf("unexpected message %q from the new process", m.Kind)
	}
}
