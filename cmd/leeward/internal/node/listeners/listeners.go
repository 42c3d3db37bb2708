// Package listeners opens the sockets of a node, except those for gossip, and hands them on in an upgrade.
package listeners

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/beacon"
	"leeward/cmd/leeward/internal/node/lifecycle"
	"leeward/cmd/leeward/internal/node/sockets"
	"leeward/dnsserver"
	"leeward/internal/util"
)

// Set has the open sockets.
type Set struct {
	DNS        []*dnsserver.Listener
	TLS        []*dnsserver.Listener // for DNS over TLS
	HTTP       []HTTP
	AdminFault error // why admin.listen stays closed; nil: it is open, or not configured
	OwnsSocket bool  // this node created the file of the admin socket, and must remove it at the end

	Certificate *Certificate // for TLS

	Beacon      net.Listener // nil: none
	BeaconFault error        // why beacon.listen stays closed
}

// HTTP is a socket for the admin API or the status page.
type HTTP struct {
	Listener net.Listener
	Socket   net.Listener // the TCP or Unix socket itself, without TLS
	Door     *admin.Door  // nil: it serves only the status page
}

// Addrs returns the addresses on which queries are answered.
func (l *Set) Addrs() []netip.AddrPort { return util.Map(l.DNS, (*dnsserver.Listener).Addr) }

// ForQueries returns the listeners of all transports.
func (l *Set) ForQueries() []*dnsserver.Listener { return slices.Concat(l.DNS, l.TLS) }

// Overflows returns how many queries were lost because the receive buffers were full.
func (l *Set) Overflows() (count uint64) {
	for _, d := range l.DNS {
		count += d.Overflowed()
	}
	return count
}

// Pulse returns values that change while the server works, for the watchdog of the service manager.
func (l *Set) Pulse(judgedAt int64) lifecycle.Pulse {
	return lifecycle.Pulse{Judged: judgedAt, Sockets: util.Map(l.DNS, (*dnsserver.Listener).LoopCounts)}
}

// OwnSocketFile decides whether this process removes the file of the admin socket when it ends.
func (l *Set) OwnSocketFile(owns bool) {
	for _, h := range l.HTTP {
		admin.Own(h.Socket, owns)
	}
}

// Copies duplicates the sockets for another process.
func (l *Set) Copies(to *lifecycle.Sockets) error {
	for _, d := range l.ForQueries() {
		udp, tcp, err := d.Duplicates()
		to.Add("dns.listen", udp)
		to.Add("dns.listen", tcp)
		if err != nil {
			return fmt.Errorf("dns.listen: %w", err)
		}
	}
	for _, h := range l.HTTP {
		list, err := admin.Duplicate(h.Socket)
		to.Add("admin", list)
		if err != nil {
			return fmt.Errorf("admin: %w", err)
		}
	}
	if l.Beacon != nil {
		list, err := admin.Duplicate(l.Beacon)
		to.Add("beacon.listen", list)
		if err != nil {
			return fmt.Errorf("beacon.listen: %w", err)
		}
	}
	return nil
}

// Close closes the sockets of a node that did not start.
func (l *Set) Close() error {
	var errs []error
	for _, d := range l.ForQueries() {
		d.Close()
	}
	for _, h := range l.HTTP {
		errs = append(errs, h.Listener.Close())
	}
	if l.Beacon != nil {
		errs = append(errs, l.Beacon.Close())
	}
	return errors.Join(errs...)
}

// Inherited has the sockets that were open when this process started.
type Inherited struct {
	Sockets    *sockets.Set
	OwnsSocket bool // the old process had created the file of the admin socket
}

// Open opens the sockets of the node. It uses inherited ones where it can.
func (l *Set) Open(cfg *config.Config, from Inherited, guard *admin.Guard, log *slog.Logger) error {
	if cfg.Admin.Socket != "" {
		socket, owned, err := listenAdminSocket(cfg.Admin, from)
		if err != nil {
			return err
		}
		l.HTTP, l.OwnsSocket = append(l.HTTP, HTTP{socket, socket, new(guard.Socket())}), owned
	}

	for _, addr := range cfg.DNS.Listen {
		d, err := dnsserver.Listen(addr, dnsserver.Sockets{
			Count:         cfg.DNS.UDP.Sockets,
			Batch:         cfg.DNS.UDP.Batch,
			ReceiveBuffer: cfg.DNS.UDP.ReceiveBuffer,
			UDP:           from.Sockets.Take("udp", addr, false),
			TCP:           from.Sockets.Take("tcp", addr, false),
		})
		if err != nil {
			return err
		}
		if got := d.ReceiveBuffer(); got > 0 && got < cfg.DNS.UDP.ReceiveBuffer {
			log.Warn("dns.udp.receive_buffer: the system allows less (on Linux net.core.rmem_max)",
				"asked", cfg.DNS.UDP.ReceiveBuffer, "given", got)
		}
		l.DNS = append(l.DNS, d)
	}
	for _, addr := range cfg.DNS.TLS.Listen {
		d, err := dnsserver.ListenTLS(addr, from.Sockets.Take("tcp", addr, false))
		if err != nil {
			return err
		}
		l.TLS = append(l.TLS, d)
		log.Info("listening for DNS over TLS", "listen", d.Addr(), "pin", config.Pin(l.Certificate.Current().Leaf))
	}

	if addr := cfg.Admin.Listen; addr.IsValid() && l.AdminFault == nil {
		socket, err := listenTCP(from.Sockets, addr, "admin.listen")
		if err != nil {
			return err
		}
		listener := socket
		if cfg.Admin.TLS != nil {
			listener = tls.NewListener(socket, guard.TLS())
		}
		l.HTTP = append(l.HTTP, HTTP{listener, socket, new(guard.Address())})
	}
	if addr := cfg.StatusPage.Listen; addr.IsValid() {
		socket, err := listenTCP(from.Sockets, addr, "status_page.listen")
		if err != nil {
			return err
		}
		l.HTTP = append(l.HTTP, HTTP{socket, socket, nil})
	}

	var err error
	if addr := cfg.WrittenBeacon.Listen; addr.IsValid() && l.BeaconFault == nil {
		l.Beacon, err = listenTCP(from.Sockets, addr, "beacon.listen")
	}
	return err
}

// BeaconCertificate loads the files of beacon.tls. It returns nil if the beacon needs none.
func BeaconCertificate(cfg *config.Config, log *slog.Logger) (beacon.Certificate, error) {
	b := cfg.WrittenBeacon
	if b.TLS == nil || !b.Listen.IsValid() {
		return nil, nil
	}
	return admin.LoadIdentity(admin.TLSFiles{Certificate: b.TLS.Certificate, Key: b.TLS.Key, Group: "beacon.tls"}, log)
}

// listenAdminSocket opens the admin socket. In an upgrade, it uses the socket of the old process, which also answers on it until it
// ends.
func listenAdminSocket(a config.Admin, from Inherited) (l net.Listener, ownsFile bool, err error) {
	if fd, ok := from.Sockets.TakeUnix(a.Socket); ok {
		l, err = admin.Inherit(fd)
		return l, from.OwnsSocket, err
	}
	l, err = admin.ListenSocket(admin.SocketFile{Path: a.Socket, Mode: a.SocketMode, Group: a.SocketGroup})
	return l, true, err
}

// listenTCP returns an inherited socket, or opens one. Errors name the key of the address in the configuration.
func listenTCP(inherited *sockets.Set, addr netip.AddrPort, key string) (net.Listener, error) {
	if list := inherited.TakeListener(addr); len(list) > 0 {
		return admin.Inherit(list[0])
	}
	return admin.ListenFor(key, addr.String())
}
