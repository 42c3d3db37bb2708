package xdp

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"leeward/internal/util"
)

// hostTime is the time between two calls of watchHost that do something.
const hostTime = time.Second

// watchHost applies changes of the host's addresses and interfaces.
func (r *Responder) watchHost(now time.Time) {
	if now.Sub(r.watched) >= hostTime {
		r.watched = now
		r.listen()
		r.attach()
	}
}

// attach attaches the program to the interfaces that do not have it yet, and detaches it from those that must not have it any more. An
// interface may appear later, also again, or still have the program of the process that this one replaces. The kernel detaches the program
// when this process ends, however it ends.
func (r *Responder) attach() {
	cards := map[hardwareAddr]bool{}
	for _, name := range r.options.Interfaces {
		card, mode, err := findCard(name)
		if l := r.links[name]; l != nil && (err != nil || cardOf(l) != card.Index || mode.needsGeneric != r.generic[name]) {
			_ = l.Close() // the interface may have been removed
			delete(r.links, name)
		}
		if err == nil {
			cards[hardwareAddr(append(card.HardwareAddr, 0, 0))] = true
			err = r.attachTo(name, card.Index, mode)
		}
		if err != nil && r.refused[name] != err.Error() {
			r.refused[name] = err.Error()
			r.options.Logger.Warn("dns.xdp: not answering queries in the kernel, only over sockets", "interface", name, "error", err)
		}
	}
	r.cards = replaceKeys(r.Cards, r.cards, cards)
	_ = r.closeShared() // links to interfaces that are not in use any more
}

// mode says how the program is attached to an interface: natively in its driver, or generically, which is slower.
type mode struct {
	needsGeneric bool // in native mode, answers could be lost
	isGeneric    bool // the interface has a program in generic mode
}

// findCard returns an interface to which the program may be attached.
func findCard(name string) (*net.Interface, mode, error) {
	card, err := net.InterfaceByName(name)
	if err != nil {
		return nil, mode{}, err
	}
	if len(card.HardwareAddr) != 6 {
		return nil, mode{}, fmt.Errorf("not an Ethernet interface: its hardware address is %q", card.HardwareAddr)
	}
	m, err := inspect(card.Index)
	return card, m, err
}

// attachTo attaches the program to an interface that does not have it yet.
func (r *Responder) attachTo(name string, card int, m mode) (err error) {
	if r.links[name] != nil {
		return nil
	}

	var l link.Link
	if m.isGeneric || !m.needsGeneric { // a link keeps its mode
		l = r.takeShared(card)
	}
	if l == nil {
		options := link.XDPOptions{Program: r.Program, Interface: card}
		if m.needsGeneric {
			options.Flags = link.XDPGenericMode
		}
		if l, err = link.AttachXDP(options); err != nil {
			return err
		}
	}

	r.links[name], r.generic[name] = l, m.needsGeneric
	delete(r.refused, name)
	log := r.options.Logger.With("interface", name)
	if m.needsGeneric {
		log = log.With("mode", "generic", "reason", "native mode needs GRO at the other end of the veth, and Linux 6.3")
	}
	log.Info("answering queries in the kernel")
	return nil
}

// detach detaches the program from all interfaces.
func (r *Responder) detach() error {
	errs := util.Map(slices.Collect(maps.Values(r.links)), link.Link.Close)
	clear(r.links)
	return errors.Join(append(errs, r.closeShared())...)
}

// extendLease lets the program answer from the present view for some time.
func (r *Responder) extendLease(d time.Duration) error {
	wall := time.Now().UnixNano() // first, so that new cookies are never from the future
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		return fmt.Errorf("reading the clock: %w", err)
	}
	l, kernel := r.terms, now.Nano()-int64(r.offset)
	l.View, l.Clock = r.leased, uint64(wall-kernel)
	if d > 0 {
		l.Until = uint64(kernel + int64(d))
	}
	if err := r.Leases.Put(uint32(0), &l); err != nil {
		return fmt.Errorf("publishing a view to the kernel: %w", err)
	}
	return nil
}

// clockOffset returns how far CLOCK_MONOTONIC of this process is ahead of the kernel's. They differ only in a time namespace, of which
// offsets is the file timens_offsets (time_namespaces(7)).
func clockOffset(offsets string) time.Duration {
	var seconds, nanoseconds time.Duration
	if _, err := fmt.Sscanf(offsets, "monotonic %d %d", &seconds, &nanoseconds); err != nil {
		return 0 // the system has no time namespaces
	}
	return seconds*time.Second + nanoseconds
}

// listen tells the program the addresses of the server. A wildcard address stands for all addresses of this host
// with the same family; another server may use the others. Loopback addresses do not count, because the host accepts no frames to them.
func (r *Responder) listen() {
	now := map[endpoint]bool{}
	for _, at := range r.options.Listen {
		if !at.Addr().IsUnspecified() {
			now[newEndpoint(at.Addr(), at.Port())] = true
			continue
		}
		addrs, err := net.InterfaceAddrs()
		if err != nil {
			return // keep the old ones
		}
		for _, addr := range addrs {
			if own, err := netip.ParsePrefix(addr.String()); err == nil && own.Addr().Is4() == at.Addr().Is4() {
				now[newEndpoint(own.Addr(), at.Port())] = true
			}
		}
	}
	maps.DeleteFunc(now, func(e endpoint, _ bool) bool { return netip.AddrFrom16(e.Address).Unmap().IsLoopback() })
	r.listening = replaceKeys(r.Endpoints, r.listening, now)
}

// replaceKeys adds and deletes keys of a map in the kernel. It returns those that the map has now: if it is full, the sockets answer for
// the others.
func replaceKeys[K comparable](m *ebpf.Map, before, now map[K]bool) map[K]bool {
	for key := range before {
		if !now[key] {
			_ = m.Delete(&key)
		}
	}
	for key := range now {
		if !before[key] && m.Put(&key, uint8(1)) != nil {
			delete(now, key)
		}
	}
	return now
}

func newEndpoint(addr netip.Addr, port uint16) endpoint {
	return endpoint{Address: addr.As16(), Port: [2]byte{byte(port >> 8), byte(port)}}
}

// A link keeps a program attached until the last process that has it closes it. So in an upgrade the old process gives its links to the new
// one, which replaces the program. If the old process continues after all, it replaces the program again.

// Links returns descriptors of the links for the process that replaces this one.
func (r *Responder) Links() (descriptors []int) {
	if r == nil {
		return nil
	}
	for _, l := range r.links {
		fd, err := unix.FcntlInt(uintptr(l.(interface{ FD() int }).FD()), unix.F_DUPFD_CLOEXEC, 0)
		if err == nil { // otherwise the new process attaches its program when this one has ended
			descriptors = append(descriptors, fd)
		}
		r.shared = append(r.shared, l)
	}
	clear(r.links)
	return descriptors
}

// Inherit takes the links of the process that this one replaces.
func (r *Responder) Inherit(descriptors []int) {
	for _, fd := range descriptors {
		if r == nil {
			_ = unix.Close(fd)
		} else if l, err := link.NewFromFD(fd); err == nil {
			r.shared = append(r.shared, l)
		}
	}
}

// takeShared attaches the program by a shared link to an interface, and returns the link. Without such a link, it returns nil.
func (r *Responder) takeShared(card int) link.Link {
	for i, l := range r.shared {
		if cardOf(l) == card && l.Update(r.Program) == nil {
			r.shared = slices.Delete(r.shared, i, i+1)
			return l
		}
	}
	return nil
}

// cardOf returns the index of the interface to which a link attaches a program: 0 if the interface was removed, -1 if it is unknown.
func cardOf(l link.Link) int {
	info, err := l.Info()
	if err != nil || info.XDP() == nil {
		return -1
	}
	return int(info.XDP().Ifindex)
}

func (r *Responder) closeShared() error {
	errs := util.Map(r.shared, link.Link.Close)
	r.shared = nil
	return errors.Join(errs...)
}
