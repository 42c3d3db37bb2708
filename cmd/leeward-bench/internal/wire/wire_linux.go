package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"leeward/cmd/internal/netns"
	"leeward/internal/util"
)

// Wire connects the network namespaces of a server and of its clients. A nil Wire stands for loopback.
type Wire struct {
	Device string // the server's card

	server, clients *netns.Namespace
	clientDevice    string
	toServer        string      // the relay's card at the server's end
	toClients       string      // and the one at the end of the clients
	programs        []io.Closer // XDP programs and their links
	receiver        int         // kernel thread that receives packets for the server; 0: none
}

// Addresses at the two ends of a wire. All addresses of Clients are local at that end.
var (
	Server  = netip.AddrFrom4([4]byte{198, 18, 0, 1})
	Clients = netip.PrefixFrom(netip.AddrFrom4([4]byte{10}), 8)
)

// Permitted returns an error if this process cannot create wires.
func Permitted() error {
	if err := netns.Permitted(); err != nil {
		return fmt.Errorf("creating a network namespace: %w", err)
	}
	program, err := load(pass())
	if err != nil {
		return err
	}
	return program.Close()
}

// New creates a wire. Each wire of this process needs another number. Between the two ends, XDP programs relay the frames, so that they
// arrive as from a real card. Directly from the clients' sockets, the server's card would copy each frame and release the original, which
// takes longer than to answer it.
func New(number int) (w *Wire, err error) {
	hosts := []string{fmt.Sprint("server", number), fmt.Sprint("clients", number)}
	spaces, err := netns.Create(hosts)
	if err != nil {
		return nil, err
	}
	// Threads of the kernel have the names of their cards, so these names must be unique on this host.
	name := func(kind string) string { return fmt.Sprintf("%s%d-%d", kind, os.Getpid(), number) }
	w = &Wire{server: spaces[hosts[0]], clients: spaces[hosts[1]], Device: name("s"), clientDevice: name("c"), toServer: name("t"), toClients: name("d")}
	err = errors.Join(
		netns.Batch(fmt.Sprintf("link add %s netns %s type veth peer name %s netns %s\n", w.Device, w.server.Name, w.toServer, w.clients.Name)),
		w.clients.Batch(fmt.Sprintf("link add %s type veth peer name %s\nlink set %[1]s up\nlink set %[3]s up\n", w.toClients, w.clientDevice, w.toServer)),
		w.server.Batch(fmt.Sprintf("link set lo up\naddr add %s/24 dev %s\nlink set %[2]s up\nroute add %s via %s\n", Server, w.Device, Clients, Server.Next())),
		w.clients.Batch(fmt.Sprintf("link set lo up\naddr add %s/24 dev %s\nlink set %[2]s up\nroute add local %s dev lo\n", Server.Next(), w.clientDevice, Clients)),
		w.server.EnableGRO(w.Device), w.clients.EnableGRO(w.clientDevice))
	if err == nil {
		err = w.relayBetween(w.toServer, w.toClients)
	}
	if err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return w, nil
}

// Within returns the loopback of a namespace as a wire. It has no cards, and must not be closed.
func Within(host *netns.Namespace) *Wire { return &Wire{server: host, clients: host} }

// Close removes the wire.
func (w *Wire) Close() error {
	errs := util.Map(w.programs, io.Closer.Close)
	w.server.Close()
	w.clients.Close()
	return errors.Join(append(errs, netns.Batch(fmt.Sprintf("netns del %s\nnetns del %s\n", w.server.Name, w.clients.Name)))...)
}

// AtServer runs a function in the server's namespace.
func (w *Wire) AtServer(f func() error) error {
	if w == nil {
		return f()
	}
	return w.server.Do(f)
}

// AtClients runs a function in the namespace of the clients.
func (w *Wire) AtClients(f func() error) error {
	if w == nil {
		return f()
	}
	return w.clients.Do(f)
}

// HasProgram reports whether an XDP program is attached to the server's card.
func (w *Wire) HasProgram() (bool, error) { return w.server.HasXDP(w.Device) }

// PassThrough attaches an XDP program that does nothing to the server's card. With an XDP program, receiving a packet costs more.
func (w *Wire) PassThrough() error { return w.attach(w.server, w.Device, pass()) }

// pass is an XDP program that does nothing.
func pass() asm.Instructions {
	const pass = 2 // XDP_PASS
	return asm.Instructions{asm.Mov.Imm(asm.R0, pass), asm.Return()}
}

// relay is an XDP program that sends all frames out of another card. It removes the checksum of UDP over IPv4: the sender leaves it to its
// card, and real cards check it.
func relay(to int) asm.Instructions {
	const (
		typeEnd  = 13 // second octet of the type; the first one is 8 in both IPv4 and ARP
		protocol = 23
		checksum = 40
		end      = 42
		udp      = 17
	)
	return asm.Instructions{
		asm.LoadMem(asm.R2, asm.R1, 0, asm.Word),
		asm.LoadMem(asm.R3, asm.R1, 4, asm.Word),
		asm.Mov.Reg(asm.R4, asm.R2),
		asm.Add.Imm(asm.R4, end),
		asm.JGT.Reg(asm.R4, asm.R3, "send"),
		asm.LoadMem(asm.R5, asm.R2, typeEnd, asm.Byte),
		asm.JNE.Imm(asm.R5, 0, "send"),
		asm.LoadMem(asm.R5, asm.R2, protocol, asm.Byte),
		asm.JNE.Imm(asm.R5, udp, "send"),
		asm.StoreImm(asm.R2, checksum, 0, asm.Half),
		asm.Mov.Imm(asm.R1, int32(to)).WithSymbol("send"),
		asm.Mov.Imm(asm.R2, 0),
		asm.FnRedirect.Call(),
		asm.Return(),
	}
}

// load loads an XDP program.
func load(instructions asm.Instructions) (*ebpf.Program, error) {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.XDP, Instructions: instructions})
	if err != nil {
		return nil, fmt.Errorf("loading an XDP program: %w", err)
	}
	return program, nil
}

// attach attaches an XDP program to a card until the wire is closed.
func (w *Wire) attach(at *netns.Namespace, device string, instructions asm.Instructions) error {
	program, err := load(instructions)
	if err != nil {
		return err
	}
	w.programs = append(w.programs, program)
	card, err := cardOf(at, device)
	if err != nil {
		return err
	}
	attached, err := netns.In(at, func() (link.Link, error) {
		return link.AttachXDP(link.XDPOptions{Program: program, Interface: card.Index})
	})
	if err != nil {
		return err
	}
	w.programs = append(w.programs, attached)
	return nil
}

// cardOf returns the card with a name.
func cardOf(at *netns.Namespace, device string) (*net.Interface, error) {
	return netns.In(at, func() (*net.Interface, error) { return net.InterfaceByName(device) })
}

// relayBetween sends all frames that arrive at one card out of the other one.
func (w *Wire) relayBetween(one, other string) error {
	first, err1 := cardOf(w.clients, one)
	second, err2 := cardOf(w.clients, other)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	return errors.Join(w.attach(w.clients, one, relay(second.Index)), w.attach(w.clients, other, relay(first.Index)))
}

// ReceiveByThreads makes a thread of the kernel receive the server's packets on its processor. Otherwise whatever process runs at the moment
// would pay for it. Another thread, on the processor of the clients, receives the responses. The server's card must have its XDP program.
func (w *Wire) ReceiveByThreads(serverCPU, clientCPU int) (err error) {
	if w.receiver, err = receiveByThread(w.server.Name, w.Device, serverCPU); err != nil {
		return err
	}
	if _, err = receiveByThread(w.clients.Name, w.toServer, clientCPU); err != nil {
		return err
	}
	// Most real cards interrupt a processor at most every 50 µs. The relay does the same: it waits for 40 µs, and then works for about 10 µs.
	return errors.Join(collect(w.clients.Name, w.toClients, 40*time.Microsecond), collect(w.clients.Name, w.toServer, 100*time.Microsecond))
}

// collect makes a card wait for more packets after it has received some.
func collect(namespace, device string, wait time.Duration) error {
	return set(namespace, device, "napi_defer_hard_irqs", 1, "gro_flush_timeout", wait.Nanoseconds())
}

// set changes settings of a card.
func set(namespace, device string, settings ...any) error {
	script := "cd /sys/class/net/" + device
	for i := 0; i < len(settings); i += 2 {
		script += fmt.Sprintf("; echo %d > %s", settings[i+1], settings[i])
	}
	// "ip netns exec" shows the cards of the namespace in /sys.
	if out, err := exec.Command("ip", "netns", "exec", namespace, "sh", "-ec", script).CombinedOutput(); err != nil {
		return fmt.Errorf("changing the settings of %s: %w: %s", device, err, out)
	}
	return nil
}

// receiveByThread makes a thread receive the packets of a card, and returns it.
func receiveByThread(namespace, device string, cpu int) (pid int, err error) {
	if err := set(namespace, device, "threaded", 1); err != nil {
		return 0, err
	}
	names, err := filepath.Glob("/proc/[0-9]*/comm")
	if err != nil {
		return 0, err
	}
	for _, file := range names {
		if name, err := os.ReadFile(file); err != nil || !strings.HasPrefix(string(name), "napi/"+device) {
			continue // another process, or one that has ended
		}
		if pid, err = strconv.Atoi(filepath.Base(filepath.Dir(file))); err != nil {
			return 0, err
		}
		var set unix.CPUSet
		set.Set(cpu)
		return pid, errors.Join(unix.SchedSetaffinity(pid, &set), unix.SchedSetAttr(pid, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0))
	}
	return 0, fmt.Errorf("no thread of the kernel receives packets for %s", device)
}

// Receiver returns the thread of the kernel that receives packets for the server.
func (w *Wire) Receiver() (pid int, ok bool) {
	if w == nil {
		return 0, false
	}
	return w.receiver, w.receiver > 0
}

// Delivered returns how many UDP packets the server has read from its sockets.
func (w *Wire) Delivered() (int, error) {
	if w == nil {
		return 0, nil
	}
	return w.server.DeliveredUDP()
}
