//go:build linux

package netns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// namespaceDir is the directory in which ip keeps named namespaces.
const namespaceDir = "/run/netns"

// prefix is the start of the names of all laboratory namespaces. The process ID follows it.
const prefix = "lab"

// Namespace is a network namespace.
type Namespace struct {
	Name string // for "ip netns exec NAME"
	file *os.File
}

// Name returns the name of a host's namespace. It contains the process ID, so that several laboratories can run at the same time.
func Name(host string) string { return fmt.Sprintf("%s%d-%s", prefix, os.Getpid(), host) }

// Create creates a namespace for each host.
func Create(hosts []string) (map[string]*Namespace, error) {
	var batch strings.Builder
	for _, h := range hosts {
		fmt.Fprintf(&batch, "netns add %s\n", Name(h))
	}
	if err := Batch(batch.String()); err != nil {
		return nil, err
	}
	made := map[string]*Namespace{}
	for _, h := range hosts {
		f, err := os.Open(filepath.Join(namespaceDir, Name(h)))
		if err != nil {
			return nil, err
		}
		made[h] = &Namespace{Name(h), f}
	}
	return made, nil
}

// Permitted returns an error if this process cannot create namespaces. In some containers not even root can.
func Permitted() error {
	refused := make(chan error)
	go func() {
		runtime.LockOSThread() // without unlocking: the thread ends with the goroutine, and the namespace with the thread
		refused <- unix.Unshare(unix.CLONE_NEWNET)
	}()
	return <-refused
}

// Close closes the handle of the namespace. The namespace itself exists until RemoveOwn removes it.
func (n *Namespace) Close() { _ = n.file.Close() }

// Batch runs ip commands, one per line.
func Batch(commands string) error {
	_, err := run(exec.Command("ip", "-batch", "-"), commands)
	return err
}

// Batch runs ip commands in the namespace.
func (n *Namespace) Batch(commands string) error {
	_, err := run(exec.Command("ip", "-n", n.Name, "-batch", "-"), commands)
	return err
}

// BatchV6 runs ip -6 commands in the namespace.
func (n *Namespace) BatchV6(commands string) error {
	_, err := run(exec.Command("ip", "-6", "-n", n.Name, "-batch", "-"), commands)
	return err
}

// Run runs a program in the namespace with some standard input, and returns its output.
func (n *Namespace) Run(stdin string, program string, args ...string) (output string, err error) {
	return In(n, func() (string, error) { return run(exec.Command(program, args...), stdin) })
}

func run(cmd *exec.Cmd, stdin string) (string, error) {
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

// Do runs a function on a thread in the namespace. Sockets and processes that the function creates stay in the namespace.
func (n *Namespace) Do(f func() error) error {
	runtime.LockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer home.Close()
	if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("entering %s: %w", n.Name, err)
	}
	failed := f()
	if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("leaving %s: %w", n.Name, err) // the thread stays locked, so it ends with its goroutine
	}
	runtime.UnlockOSThread()
	return failed
}

// In is like Do, for a function with a result.
func In[T any](n *Namespace, f func() (T, error)) (result T, err error) {
	err = n.Do(func() error {
		result, err = f()
		return err
	})
	return result, err
}

// Listen listens for TCP in the namespace.
func (n *Namespace) Listen(addr string) (net.Listener, error) {
	return In(n, func() (net.Listener, error) { return net.Listen("tcp", addr) })
}

// Dial connects from an address in the namespace. It randomly uses odd and even TCP ports, like many clients together. Linux chooses
// odd ports in bind() and even ones in connect(). Some faults affect only odd or only even ports, and must hit a part of the
// connections.
func (n *Namespace) Dial(ctx context.Context, network, from, to string) (conn net.Conn, err error) {
	var dialer net.Dialer
	if strings.HasPrefix(network, "udp") {
		dialer.LocalAddr = &net.UDPAddr{IP: net.ParseIP(from)}
	} else {
		dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(from)}
		if rand.N(2) == 0 {
			dialer.Control = portByConnect
		}
	}
	return In(n, func() (net.Conn, error) { return dialer.DialContext(ctx, network, to) })
}

// portByConnect leaves the choice of the port to connect() instead of bind().
func portByConnect(_, _ string, raw syscall.RawConn) (err error) {
	if e := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) }); e != nil {
		return e
	}
	return err
}

// RemoveOwn removes all namespaces of this process.
func RemoveOwn() error {
	return remove(func(pid int) bool { return pid == os.Getpid() })
}

// RemoveDead removes the namespaces of processes that have exited, and returns their names.
func RemoveDead() (removed []string, err error) {
	removed = laboratoryNamespaces(isDead)
	return removed, remove(isDead)
}

func isDead(pid int) bool { return syscall.Kill(pid, 0) == syscall.ESRCH }

// IsDead reports whether this is the name of a laboratory namespace whose process has exited.
func IsDead(name string) bool {
	pid, ok := owner(name)
	return ok && isDead(pid)
}

// owner returns the process ID in the name of a laboratory namespace.
func owner(name string) (pid int, ok bool) {
	rest, ours := strings.CutPrefix(name, prefix)
	number, _, dashed := strings.Cut(rest, "-")
	pid, err := strconv.Atoi(number)
	return pid, ours && dashed && err == nil
}

func remove(whose func(pid int) bool) error {
	var batch strings.Builder
	for _, name := range laboratoryNamespaces(whose) {
		fmt.Fprintf(&batch, "netns del %s\n", name)
	}
	if batch.Len() == 0 {
		return nil
	}
	return Batch(batch.String())
}

// laboratoryNamespaces returns the names of laboratory namespaces. It omits those whose process ID accept() rejects.
func laboratoryNamespaces(accept func(pid int) bool) []string {
	entries, err := os.ReadDir(namespaceDir)
	if err != nil {
		return nil // ip creates the directory with the first namespace
	}
	var names []string
	for _, e := range entries {
		if pid, ok := owner(e.Name()); ok && accept(pid) {
			names = append(names, e.Name())
		}
	}
	return names
}

// EnableGRO does what "ethtool -K DEVICE gro on" does. Without it, a veth device loses the packets that an XDP program at its other end
// sends back, and those that wait while an XDP program is attached to the device or detached.
func (n *Namespace) EnableGRO(device string) error {
	type value struct{ command, on uint32 }
	request := struct { // struct ifreq of netdevice(7)
		device [unix.IFNAMSIZ]byte
		value  *value
		_      [16]byte
	}{value: &value{unix.ETHTOOL_SGRO, 1}}
	copy(request.device[:unix.IFNAMSIZ-1], device)
	return n.Do(func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
			return fmt.Errorf("turning on GRO for %s: %w", device, errno)
		}
		return nil
	})
}

// HasXDP reports whether an XDP program is attached to a device.
func (n *Namespace) HasXDP(device string) (bool, error) {
	text, err := n.Run("", "ip", "link", "show", device)
	return strings.Contains(text, "prog/xdp"), err
}

// DeliveredUDP returns how many UDP packets programs have read from their sockets. Packets that an XDP program answers do not count.
func (n *Namespace) DeliveredUDP() (int, error) {
	text, err := In(n, func() ([]byte, error) { return os.ReadFile("/proc/thread-self/net/snmp") })
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) { // the first line of a protocol has names, the second one values
		if words := strings.Fields(line); words[0] == "Udp:" && words[1] != "InDatagrams" {
			return strconv.Atoi(words[1])
		}
	}
	return 0, errors.New("/proc/net/snmp has no UDP counters")
}
