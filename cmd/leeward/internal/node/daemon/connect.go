package daemon

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/admin/pdnsapi"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/node/clients"
	"leeward/cmd/leeward/internal/node/health"
	"leeward/cmd/leeward/internal/node/lifecycle"
	"leeward/cmd/leeward/internal/observe/floods"
	"leeward/cmd/leeward/internal/observe/metrics"
	"leeward/cmd/leeward/internal/observe/uptime"
	"leeward/cmd/leeward/internal/serving/acme"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/served"
	"leeward/cmd/leeward/internal/state"
	"leeward/cmd/leeward/internal/state/backup"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/steering/evidence"
	"leeward/zones"
	"leeward/zones/transfer"
)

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

		Supports: func(cfg *config.Config) error { return s.zones.Supports(cfg) },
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

	var poison []dnsserver.Recorded
	for _, p := range s.opts.Poison {
		poison = append(poison, p.Recorded)
	}
	s.server.Refuse(poison)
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
