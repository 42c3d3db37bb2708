//go:build linux

package lab

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"leeward/cmd/internal/netns"
)

// Process is a program in a namespace, with the processes that it starts.
// The kernel kills it when the laboratory exits.
type Process struct {
	cmd      *exec.Cmd
	ended    chan struct{} // closed when all of its processes have exited
	stopping atomic.Bool   // the laboratory has asked the process to exit
}

// StartCommand starts a command that has its directory. Each output line goes to the log and to onLine, unless nil.
func StartCommand(namespace *netns.Namespace, cmd *exec.Cmd, log string, onLine func(line []byte)) (*Process, error) {
	out, err := os.OpenFile(filepath.Join(cmd.Dir, log), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	read, output, err := os.Pipe()
	if err != nil {
		out.Close()
		return nil, err
	}
	p := &Process{cmd: cmd, ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = output, output
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	err = namespace.Do(p.cmd.Start)
	output.Close()
	if err != nil {
		read.Close()
		out.Close()
		return nil, err
	}
	go func() {
		listen(io.TeeReader(read, out), onLine)
		read.Close()
		out.Close()
		_ = p.cmd.Wait() // the exit status does not matter
		close(p.ended)
	}()
	return p, nil
}

func listen(from io.Reader, onLine func(line []byte)) {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if onLine != nil {
			onLine(lines.Bytes())
		}
	}
}

// isRunning reports whether the process is still running.
func (p *Process) isRunning() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// HasCrashed reports whether the process has exited without being asked to.
func (p *Process) HasCrashed() bool { return p != nil && !p.stopping.Load() && !p.isRunning() }

// stop sends a signal and waits until the process has exited.
func (p *Process) stop(signal syscall.Signal) {
	if p == nil {
		return
	}
	p.stopping.Store(true)
	if p.isRunning() { // otherwise its ID may belong to another process
		_ = p.signal(signal) // it may have ended
	}
	<-p.ended
}

// signal sends a signal to all its processes. After "leeward upgrade", another one than the first answers queries.
func (p *Process) signal(signal syscall.Signal) error {
	return syscall.Kill(-p.cmd.Process.Pid, signal)
}

// Close kills the process.
func (p *Process) Close() error {
	p.stop(syscall.SIGKILL)
	return nil
}

// quota is a control group that limits processor time or memory.
type quota string

// newGroup creates a control group for a controller. With cgroup v1, it is below the group of this process.
func newGroup(controller, name string) (q quota, version1 bool, err error) {
	parent := "/sys/fs/cgroup"
	own, _ := os.ReadFile("/proc/self/cgroup") // without the file, Mkdir fails too
	for line := range strings.Lines(string(own)) {
		if parts := strings.SplitN(strings.TrimSpace(line), ":", 3); len(parts) == 3 && parts[1] == controller {
			parent, version1 = filepath.Join(parent, controller, parts[2]), true
		}
	}

	group := filepath.Join(parent, fmt.Sprintf("lab%d-%s", os.Getpid(), name))
	return quota(group), version1, os.Mkdir(group, 0o755)
}

// quotaPeriod is how often a limited process gets processor time. It is short, so that the process reacts without long
// pauses.
const quotaPeriod = 10 * time.Millisecond

// newQuota creates a control group whose processes get a share of one processor, in percent.
func newQuota(name string, percent int) (quota, error) {
	q, version1, err := newGroup("cpu", name)
	period, limit := quotaPeriod.Microseconds(), quotaPeriod.Microseconds()*int64(percent)/100
	if version1 {
		return q, errors.Join(err, q.put("cpu.cfs_period_us", period), q.put("cpu.cfs_quota_us", limit))
	}
	return q, errors.Join(err, q.put("cpu.max", fmt.Sprint(limit, period)))
}

// LimitMemory starts a node again with limited memory, and returns what limits it. As the manual advises, GOMEMLIMIT
// is 10 % lower. If this host allows a control group, the kernel kills a node that needs more.
func (l *Lab) LimitMemory(n *Node, bytes int) (means string, err error) {
	n.environment = []string{"GOMEMLIMIT=" + strconv.Itoa(bytes/10*9)}
	if err := errors.Join(n.Stop(), n.Start()); err != nil {
		return "", err
	}

	q, version1, err := newGroup("memory", n.Colo+"-memory")
	if err == nil {
		l.helpers = append(l.helpers, q)
		file := "memory.max"
		if version1 {
			file = "memory.limit_in_bytes"
		}
		err = errors.Join(q.put(file, bytes), q.limit(n.process))
	}
	if err != nil {
		return fmt.Sprintf("only GOMEMLIMIT (%v)", err), nil
	}
	return "a control group", nil
}

// put writes to a file of the group. It creates none, in case the directory is not a control group.
func (q quota) put(name string, value any) error {
	file, err := os.OpenFile(filepath.Join(string(q), name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(file, value)
	return errors.Join(err, file.Close())
}

// limit moves a process into the group.
func (q quota) limit(p *Process) error { return q.put("cgroup.procs", p.cmd.Process.Pid) }

// Close removes the group. Its processes must have ended.
func (q quota) Close() error { return os.Remove(string(q)) }
