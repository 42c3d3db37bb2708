package daemon

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/admin/pdnsapi"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/node/beacon"
	"leeward/cmd/leeward/internal/node/clients"
	"leeward/cmd/leeward/internal/node/crash"
	"leeward/cmd/leeward/internal/node/health"
	"leeward/cmd/leeward/internal/node/lifecycle"
	"leeward/cmd/leeward/internal/node/listeners"
	"leeward/cmd/leeward/internal/observe/floods"
	"leeward/cmd/leeward/internal/observe/metrics"
	"leeward/cmd/leeward/internal/observe/uptime"
	"leeward/cmd/leeward/internal/serving/acme"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/dynamic"
	"leeward/cmd/leeward/internal/serving/hosts"
	"leeward/cmd/leeward/internal/serving/served"
	"leeward/cmd/leeward/internal/state"
	"leeward/cmd/leeward/internal/state/backup"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/evidence"
	"leeward/zones"
	"leeward/zones/transfer"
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
	served.ProvideTraits(s.inForce.Load(), sources.Store.Set().Traits(), s.log)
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

// The parts of a node get only the values and functions that they need. Package control gets the service itself, as a
// control.Daemon.

// connectProcess makes the parts that speak for the process. Signals reach them before anything is open.
func (s *Service) connectProcess() {
	o := s.opts
	delayed := func() bool { return s.config().Zones.Delay > 0 }
	publish := func(fit, inService bool) {
		s.node.SetDelayed(delayed())
		s.node.SetWithdrawn(!inService)
		s.node.SetReady(fit && inService)
	}

	s.readiness = lifecycle.NewReadiness(lifecycle.ReadinessOptions{
		Node:      o.Config.Node.Name,
		Clustered: o.Config.Cluster != nil,
		Started:   s.started,
		Serving:   s.Ready,
		Fault:     s.fault,
		Members:   func() []cluster.Member { return s.node.Members() },
		Publish:   publish,
		Delayed:   delayed,
		Hooks:     func() config.Hooks { return s.config().Process.Hooks },
		Replaced:  func() bool { return s.upgrader.Replaced() },
		Logger:    s.log,
	})
	s.reporter = &lifecycle.Reporter{
		Manager:    o.Manager,
		Ready:      s.Ready,
		Pulse:      func() lifecycle.Pulse { return s.listeners.Pulse(s.judgedAt.Load()) },
		MayRestart: s.readiness.MayRestart,
		Summary:    s.summary,
		Logger:     s.log,
	}
	s.upgrader = lifecycle.NewUpgrader(lifecycle.UpgradeOptions{
		Version: o.Version,
		Start:   o.Successor,
		Manager: o.Manager,
		Ready:   s.Ready,
		Leaving: s.readiness.Leaving,
		Suspend: s.suspend,
		Totals:  func() ([]metrics.Total, error) { return s.metrics.Totals() },
		Release: func() { s.listeners.OwnSocketFile(false) },
		Stop:    func() { s.stop() },
		Logger:  s.log,
	})
}

// connectZones makes the parts through which an edit of the configuration or of a zone passes.
func (s *Service) connectZones(sources *served.Sources) {
	name := s.opts.Config.Node.Name
	s.gate.Join(s.node, s.taps.Sample, s.opts.Loop)
	s.settings = settings.NewKeeper(settings.Options{
		Start:   s.opts.Start,
		Gate:    s.gate,
		InForce: s.inForce.Load,
		Ready:   s.Ready,
		Writing: sources.Store.Writing,
		Orders:  &s.orders,
		LostKey: func() bool { return s.config().Cluster.LostKey(s.node.Keys().InUse) },
		Apply:   s.apply,
		Limit:   s.limit,
		Logger:  s.log,

		Supports: func(cfg *config.Config) error { return s.zones.Supports(cfg, s.server.View()) },
	}, s.started)

	challenges := acme.New(acme.Options{
		By:      func(user string) string { return control.By(user, name) },
		Cluster: s.node,
		Zones:   func() *zones.Set { return s.zones.Current().Signed },
		Ready:   s.Ready,
		Apply:   s.SaveNow,
		Publish: s.renewNow,
		Done:    s.running.Done(),
		Logger:  s.log,
	})
	s.rules.Cluster = s.opts.Config.Cluster
	s.rules.ReleaseOf = func(origin zones.Name) int { return s.zones.ReleaseOf(origin) }
	s.zones = served.NewChain(served.Options{
		Clustered:  s.opts.Config.Cluster != nil,
		Sources:    sources,
		Settings:   s.inForce.Load,
		ReadConfig: s.opts.Read,
		Previous:   s.opts.Previous,
		Gate:       s.gate,
		Records:    s.dynamic,
		Hosts:      openHosts(s.state, s.inForce.Load, s.log),
		State:      s.state,
		Signer:     s.signer,
		Challenges: challenges,
		Cluster:    s.node,
		Logger:     s.log,
	})

	s.signing = dnssec.NewMonitor(dnssec.MonitorOptions{
		Node:     name,
		Signer:   s.signer,
		Zones:    func() *zones.Set { return s.zones.Current().Bases },
		Members:  s.node.Members,
		Listen:   s.listeners.Addrs,
		Source:   s.zones.ToSign,
		Apply:    s.ZonesChanged,
		By:       challenges.By,
		Orders:   &s.orders,
		Joined:   func() bool { return hasKeyStates(s.node) },
		Peers:    func() []string { return derive.PeerHosts(s.opts.Config) },
		Notified: func() []transfer.Target { return derive.NotifyTargets(s.config(), s.zones.Private()) },
		LookUp: func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		},
	})
}

// connectHealth makes the parts that compute and save verdicts, beginning with the saved ones.
func (s *Service) connectHealth() {
	first, former := s.inForce.Load(), s.takeover.from
	s.health = health.New(first, s.node, s.log, s.opts.Now)
	saved := state.Snapshot{Overrides: s.node.Overrides(), Notes: s.node.AllNotes()}

	var err error
	if saved.Verdicts, err = s.state.Verdicts(); err != nil {
		s.log.Warn("cannot load the saved verdicts", "error", err)
	}
	var memo *evidence.Memo
	if former != nil {
		saved.Verdicts, memo = former.State.Verdicts, former.State.Evidence
	}
	s.clients = clients.New(s.node, memo, s.log)
	services, _ := steering.Services(s.zones.Store.Set().Services())
	s.verdictsFrom = s.health.Recall(saved.Verdicts, services, former != nil)
	s.saver = state.NewSaver(s.state, saved, s.log)

	s.uptime = uptime.New(uptime.Options{
		Directory: string(s.state),
		View:      s.View,
		Judging:   func() bool { return s.Ready() && time.Since(time.Unix(0, s.judgedAt.Load())) < judgingStuck },
		ProbeTime: s.health.ProbeTime,
		Public:    func() []zones.Name { return derive.PublicNames(s.config()) },
		Logger:    s.log,
	})
}

// connectAdmin makes the parts that show the node to operators, and carry out their orders.
func (s *Service) connectAdmin() {
	cfg := s.opts.Config
	zoneOrders := &control.Zones{Chain: s.zones, Daemon: s}

	s.incidents = incidents.New(incidents.Options{
		Node:      cfg.Node.Name,
		Clustered: cfg.Cluster != nil && len(cfg.Cluster.Nodes) != 1,
		Cluster:   s.node,
		Effects:   func() *effect.Report { return s.control.Effects() },
		Listed:    cfg.Cluster,
		Setup:     &s.setup,
		Warnings:  s.health.Warnings,
		BadZones:  zoneOrders.Bad,
		Moved:     s.server.Moved,
		Agreed:    func(took time.Duration) { s.metrics.Agreed(took) },
		Logger:    s.log,
	})
	s.notifications = incidents.NewNotifications(s.incidents, s.opts.Version, s.opts.Pace)
	s.notifications.Configure(cfg.Incidents)

	s.control = control.New(control.Options{
		Config:    cfg,
		Version:   s.opts.Version,
		Started:   s.started,
		Logger:    s.log,
		Cluster:   s.node,
		Server:    s.server,
		Incidents: s.incidents,
		Zones:     zoneOrders,
		Settings:  s.settings,
		Manager:   s.opts.Manager,
		Signing:   s.signing,
		Health:    s.health,
		Daemon:    s,
		Orders:    &s.orders,
		Setup:     &s.setup,
		Saver:     s.saver,
	})
	s.feed = admin.NewFeed(admin.FeedOptions{
		Node:      cfg.Node.Name,
		Status:    s.control.Status,
		Counters:  func() api.Counters { return metrics.Rates(s.server) },
		Incidents: s.incidents.Newest,
	})

	s.metrics = metrics.New(metrics.Options{
		Node:          cfg.Node.Name,
		Version:       s.opts.Version,
		Clustered:     cfg.Cluster != nil,
		Server:        s.server,
		Cluster:       s.node,
		Guard:         s.guard,
		Incidents:     s.incidents,
		Notifications: s.notifications,
		State:         s.metricValues,
	})
	if former := s.takeover.from; former != nil {
		s.metrics.Continue(former.State.Totals)
	}
}

// connectQueries connects the server to its sockets, and to the parts that take updates and NOTIFYs.
func (s *Service) connectQueries() {
	s.server.OnNotify = func(n dnsserver.Notice) { s.zones.Secondaries.Notify(n.Zone, n.From, n.Serial, n.HasSerial) }
	s.server.OnPeerTransfer = func(node string, origin zones.Name) error {
		return s.zones.Learn(s.running, node, origin, s.ZonesChanged)
	}
	s.refusals.Logger, s.server.OnRefused = s.log, s.refusals.Add
	s.server.OnUpdateRefused = s.zones.Challenges.Refused
	s.server.OnUpdate = s.takeover.guardChallenges(s.running, s.zones.Challenges.Update)
	if s.dynamic != nil {
		s.server.OnDynamicUpdate = s.takeover.guardRecords(s.running, s.zones.Update)
	}

	s.server.Refuse(util.Map(s.opts.Poison, func(p crash.Poison) dnsserver.Recorded { return p.Recorded }))
	s.kernel.Inherit(s.takeover.sockets.TakeNamed("dns.xdp"))

	tcp := s.opts.Config.DNS.TCP
	s.transports = &dnsserver.Transports{
		Server:      s.server,
		Listeners:   s.listeners.ForQueries(),
		Certificate: s.listeners.Certificate.Current,
		Streams:     s.node.DNSStreams(),
		Idle:        tcp.Idle,
		Connections: tcp.Connections,
		Processors:  s.procs,
		Lanes:       s.opts.Lanes,
		Linger:      s.linger,
		HandOver:    s.upgrader.HandOver,
		Silent:      func() { s.upgrader.Silent(s.takeover.from) },
		Inherited:   s.takeover.connections,
		Logger:      s.log,
	}
	s.floods = floods.New(floods.Options{
		Count:    func() floods.Counters { return floods.Count(s.server, s.listeners.Overflows()) },
		Tap:      s.taps.Sample,
		Crowd:    s.transports.Crowd,
		Enforced: func() bool { return s.config().DNS.Limit.Mode == "on" },
		Logger:   s.log,
	})
}

// Handler returns the admin API for a door: the admin socket or the admin address, which have different access rules.
func (s *Service) Handler(door admin.Door) http.Handler {
	door.Ready = s.ready
	return admin.Handler(admin.Parts{
		Control:       s.control,
		Zones:         s.control.Zones,
		Editor:        pdnsapi.Node{Chain: s.zones, Update: s.takeover.guardRecords(s.running, s.zones.Update)},
		Signing:       s.signing,
		Challenges:    s.zones.Challenges,
		Incidents:     s.incidents,
		Notifications: s.notifications,
		Uptime:        s.uptime,
		Backups:       s.backups(),
		Upgrader:      s.upgrader,
		Level:         s.level,
		Feed:          s.feed,
		Metrics:       s.metrics.Handler(),
	}, door)
}

func (s *Service) backups() backup.Node {
	return backup.Node{
		Name:    s.opts.Config.Node.Name,
		Version: s.opts.Version,
		State:   s.state,
		Cluster: s.node,
		Keys:    s.signer.States,
		Records: s.dynamic,
		Config:  s.config,
		Living:  func() []string { return livingNodes(s.node) },
		Ready:   s.Ready,
	}
}
