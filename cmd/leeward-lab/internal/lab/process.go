//go:build linux

package lab

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"leeward/cmd/internal/netns"
)

// process is a program in a namespace, with the processes that it starts. The kernel kills it when the laboratory exits.
type process struct {
	cmd      *exec.Cmd
	ended    chan struct{} // closed when all of its processes have exited
	stopping atomic.Bool   // the laboratory has asked the process to exit
}

// startCommand starts a command that has its directory. Each output line goes to the log and to onLine, unless nil.
func startCommand(namespace *netns.Namespace, cmd *exec.Cmd, log string, onLine func(line []byte)) (*process, error) {
	out, err := os.OpenFile(filepath.Join(cmd.Dir, log), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	read, output, err := os.Pipe()
	if err != nil {
		out.Close()
		return nil, err
	}
	p := &process{cmd: cmd, ended: make(chan struct{})}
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
func (p *process) isRunning() bool {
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

// hasCrashed reports whether the process has exited without being asked to.
func (p *process) hasCrashed() bool { return p != nil && !p.stopping.Load() && !p.isRunning() }

// stop sends a signal and waits until the process has exited.
func (p *process) stop(signal syscall.Signal) {
	if p == nil {
		return
	}
	p.stopping.Store(true)
	_ = p.signal(signal) // it may have ended
	<-p.ended
}

// signal sends a signal to all its processes. After "leeward upgrade", another one than the first answers queries.
func (p *process) signal(signal syscall.Signal) error {
	return syscall.Kill(-p.cmd.Process.Pid, signal)
}

// Close kills the process.
func (p *process) Close() error {
	p.stop(syscall.SIGKILL)
	return nil
}
