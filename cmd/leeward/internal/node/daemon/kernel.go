package daemon

import (
	"log/slog"

	"leeward/cmd/leeward/internal/node/xdp"
	"leeward/dnsserver"
)

// kernel answers queries in the kernel (dns.xdp).
type kernel struct {
	*xdp.Responder // nil: only the sockets answer
	log            *slog.Logger
}

// openKernel loads the program that answers in the kernel, if the configuration asks for that.
func openKernel(o Options, server *dnsserver.Server) kernel {
	k, dns := kernel{log: o.Logger}, o.Config.DNS
	if len(dns.XDP.Interfaces) == 0 {
		return k
	}
	if len(o.Poison) > 0 { // making the response ahead would crash the server again
		k.log.Warn("dns.xdp: the kernel answers no queries, because a query has crashed the server")
		return k
	}

	r, err := xdp.New(xdp.Options{
		Interfaces: dns.XDP.Interfaces,
		Helper:     xdp.Helper,
		Listen:     dns.Listen,
		Server:     server,
		Logger:     k.log,
	})
	if err != nil {
		k.log.Warn("dns.xdp: the kernel answers no queries, only the sockets do", "error", err)
		return k
	}
	return kernel{r, k.log}
}

// publish puts a view into service, in the server and, if it may answer, in the kernel. It may do so only while this
// process answers, and not while taps must see all queries.
func (k *kernel) publish(v *dnsserver.View, server *dnsserver.Server, mayAnswer bool) {
	if !mayAnswer {
		k.check(k.Suspend())
		server.Publish(v)
		return
	}
	k.check(k.Publish(v))
	server.Publish(v)
	k.check(k.Prepare())
}

// check detaches the program after an error.
func (k *kernel) check(err error) {
	if err != nil {
		k.log.Error("dns.xdp: the kernel answers no more queries", "error", err)
		k.close()
	}
}

// close detaches the program.
func (k *kernel) close() {
	if err := k.Close(); err != nil {
		k.log.Warn("dns.xdp: cannot close the program in the kernel", "error", err)
	}
	k.Responder = nil
}
