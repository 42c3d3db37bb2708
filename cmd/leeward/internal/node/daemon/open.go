package daemon

import (
	"log/slog"
	"net/netip"
	"os"
	"time"

	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/serving/hosts"
	"leeward/dnsserver"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/cmd/leeward/internal/node/beacon"
	"leeward/cmd/leeward/internal/node/listeners"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/dynamic"
	"leeward/cmd/leeward/internal/serving/served"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
	"leeward/zones/update"
)

// open loads all files, opens all sockets, and makes the parts. So errors are found before anything runs. In an upgrade,
// the old process goes on until the files are loaded.
func (s *Service) open() error {
	if err := s.openSettings(); err != nil {
		return err
	}
	s.signer = openSigner(s.state, func() { util.Signal(s.newRecords) }, func() *cluster.Node { return s.node }, s.log)
	sources, err := served.Open(s.inForce.Load, s.procs, s.log)
	if err != nil {
		return err
	}
	served.ProvideTraits(s.inForce.Load(), sources.Store.Set(), s.log)
	certificate, err := listeners.BeaconCertificate(s.config(), s.log)
	if s.listeners.BeaconFault = err; err != nil && !s.opts.Forgiving() {
		return err
	}
	if s.listeners.Certificate, err = listeners.LoadCertificate(s.opts.Config, s.log); err != nil && !s.opts.Forgiving() {
		return err
	}
	s.kernel = openKernel(s.opts, s.server)

	if err := s.inherit(); err != nil {
		return err
	}
	former := s.takeover.from
	inherited := listeners.Inherited{Sockets: s.takeover.sockets, OwnsSocket: former != nil && former.State.OwnsSocket}
	if err := s.listeners.Open(s.opts.Config, inherited, s.guard, s.log); err != nil {
		return err
	}
	if err := s.openCluster(); err != nil {
		return err
	}
	if err := s.setup.Open(s.state, s.opts.Config.Node.Name, s.opts.Config.Cluster); err != nil {
		s.log.Warn("cannot keep the stage of the set-up", "error", err)
	}
	if err := s.openRecords(); err != nil {
		return err
	}

	s.connectZones(sources)
	s.connectHealth()
	if s.listeners.Beacon != nil {
		s.beacon = beacon.New(beacon.Options{
			Colo: s.opts.Config.Node.Colo, View: s.View, Add: s.clients.Add, Overloaded: s.clients.Overloaded, Logger: s.log,
		})
		s.beacon.Configure(s.config(), certificate)
	}
	s.connectAdmin()
	s.connectQueries()
	return s.takeover.checkSockets(s.log)
}

// openSettings loads the files that the configuration names, except for zones.
func (s *Service) openSettings() (err error) {
	if s.gate, err = rollout.NewGate(s.state, s.log); err != nil {
		s.log.Warn("cannot load the saved state of edits: those that were accepted wait again", "error", err)
	}
	first, err := s.opts.Load(s.gate, s.log)
	if err != nil {
		return err
	}
	if first.Clients.Configured() { // a node without colos may have nothing to save
		if err := s.state.Make(); err != nil {
			return err
		}
	}

	access, err := admin.LoadAccess(first.Config.Admin, first.Config.Admin.Listen, s.log)
	if err != nil {
		if !s.opts.Forgiving() {
			return err
		}
		s.log.Error("admin.listen stays closed until a restart", "error", err) // the node still answers queries
		s.listeners.AdminFault = err
	}
	s.guard.Admit(access)
	s.inForce.Store(first)
	return nil
}

// openSigner returns the signer of the zones, with the keys that signed them last.
func openSigner(disk state.Directory, changed func(), node func() *cluster.Node, log *slog.Logger) *dnssec.Signer {
	dates, err := disk.KeyDates()
	if err != nil {
		log.Error("cannot read the saved dates of keys: a serial may be lower until tomorrow", "error", err)
	}

	put := func(n cluster.Note) (cluster.Note, error) { return node().Put(n) }
	states := dnssec.NewStates(dnssec.StatesOptions{Now: time.Now, Disk: disk, Put: put, Logger: log})
	loadKeyStates(states, log)

	return dnssec.New(dnssec.Options{
		Now:       time.Now,
		Changed:   changed,
		States:    states,
		Dates:     dates,
		SaveDates: disk.KeepKeyDates,
		Logger:    log,
	})
}

// openHosts returns the table of hosts, with the last good addresses.
func openHosts(disk state.Directory, inForce func() *settings.Settings, log *slog.Logger) *hosts.Table {
	saved, err := disk.Hosts()
	if err != nil {
		log.Warn("cannot load the saved addresses of outside names", "error", err)
	}

	return hosts.NewTable(hosts.NewResolver(hosts.Options{
		Resolvers: func() []netip.AddrPort { return inForce().Config.Steering.Resolvers },
		Permits:   func(addr netip.Addr) bool { return inForce().Network.Permits(addr) },
		Saved:     saved,
		Save:      disk.KeepHosts,
		Logger:    log,
	}))
}

func loadKeyStates(states *dnssec.States, log *slog.Logger) {
	if err := states.Load(); err != nil {
		log.Error("cannot read all saved key changes: until another node sends them, resolvers may reject answers",
			"error", err)
	}
}

// openCluster opens the gossip sockets, and loads the saved drains and notes.
func (s *Service) openCluster() (err error) {
	cfg, first, former := s.opts.Config, s.inForce.Load(), s.takeover.from
	o := cluster.Options{
		Name:          cfg.Node.Name,
		Colo:          cfg.Node.Colo,
		NetworkDigest: first.Digest,
		Version:       s.opts.Version,
		Ledger:        s.signer.States,
		Logger:        s.log,
		Now:           s.opts.Now,
	}
	if o.Overrides, err = s.state.Overrides(); err != nil {
		s.log.Warn("cannot load the saved drains", "error", err)
	}
	if o.Notes, err = s.state.Notes(); err != nil {
		s.log.Warn("cannot load the saved challenges and incidents", "error", err)
	}

	if former != nil {
		o.Resume = former.State.Cluster
	}
	if c, open := cfg.Cluster, s.takeover.sockets; c != nil {
		o.Sockets = cluster.Sockets{UDP: open.Take("udp", c.Listen, true), TCP: open.Take("tcp", c.Listen, true)}
		o.Listen, o.Advertise, o.Join, o.Allow = c.Listen, c.Advertise, c.Join, c.Allow
		o.Next, o.DNS = c.NextKey, s.listeners.Addrs()
		if c.Key != nil {
			o.Keys = [][]byte{c.Key}
		}
	}

	if s.node, err = cluster.New(o); err == nil && former != nil {
		s.node.SetWithdrawn(!former.State.Ready)
	}
	return err
}

// livingNodes returns the names of the members that are neither dead nor stopped.
func livingNodes(node *cluster.Node) (names []string) {
	for _, m := range node.Members() {
		if m.State != cluster.Dead && m.State != cluster.Left {
			names = append(names, m.Name)
		}
	}
	return names
}

// openRecords loads the dynamic records, if the node can store some, or has some.
func (s *Service) openRecords() (err error) {
	cfg, former := s.opts.Config, s.takeover.from
	_, err = os.Stat(s.state.Dynamic())
	s.takeover.continuesLog = former.FallsSilent() && err == nil
	if s.state == "" || derive.WhyNoRecords(cfg) != "" && !dynamic.Exist(s.state.Dynamic()) {
		return nil
	}

	o := dynamic.Options{
		Node:       cfg.Node.Name,
		Directory:  s.state.Dynamic(),
		WasReady:   former != nil && former.State.Ready,
		Running:    s.running,
		OnDemand:   !derive.StoresRecords(cfg),
		Server:     func() update.Server { return s.zones.Server() },
		Exposes:    func(u *update.Request) string { return s.zones.Exposes(u) },
		Private:    func() *dnsserver.Private { return s.zones.Private() },
		Changed:    func() { util.Signal(s.newRecords) },
		Logger:     s.log,
		Revoked:    s.state.AddRevoked,
		AllRevoked: s.state.Revoked,
	}
	if derive.StoresRecords(cfg) && cfg.Cluster != nil {
		o.Voters, o.Dial, o.Listener = cfg.Cluster.Voters, s.node.Dial, s.node.Streams()
		o.Members = func() []string { return livingNodes(s.node) }
	}
	s.dynamic, err = dynamic.New(o)
	return err
}
