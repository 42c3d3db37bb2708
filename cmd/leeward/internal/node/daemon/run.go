package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/node/lifecycle"
	"leeward/cmd/leeward/internal/node/listeners"
	"leeward/cmd/leeward/internal/node/systemd"
	"leeward/cmd/leeward/internal/serving/dynamic"
	"leeward/cmd/leeward/internal/serving/served"
	"leeward/cmd/leeward/internal/state"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/internal/virtual"
	"leeward/steering"
	"leeward/zones/tsig"
)

// Run answers queries until the context ends, or the node cannot continue.
func (s *Service) Run(ctx context.Context) error {
	ctx, s.stop = context.WithCancel(ctx)
	defer s.stop()
	group, ctx := errgroup.WithContext(ctx)
	s.running = ctx
	if s.opts.Stopping != nil {
		defer context.AfterFunc(ctx, func() { s.opts.Stopping(s.stopLimit()) })()
	}

	started := lifecycle.TakeTime(s.opts.Manager, "reading configuration and zones")
	defer started()
	release, err := s.state.Use()
	if err != nil {
		return &StartError{err}
	}
	defer release()

	if err := s.open(); err != nil {
		if !errors.Is(err, served.ErrNoZone) {
			err = &StartError{err}
		}
		return errors.Join(err, s.listeners.Close())
	}
	s.taps.Configure(s.opts.Config)
	defer s.taps.Configure(&config.Config{})

	s.zones.Configure()
	if !s.opts.Crashed.IsZero() && s.gate.JudgeCrash(s.edits(), s.opts.Ended, s.opts.Crashed) {
		s.zones.Renew()
	}
	s.startHealth(ctx)
	s.zones.Refresh()

	serve := func(ctx context.Context) error { return s.serve(ctx, started) }
	watchPorts := func(ctx context.Context) error { return s.health.WatchPorts(ctx, s.server, s.config) }
	for i, run := range append(s.tasks(), serve, watchPorts, s.control.FollowSetup, s.control.ShareNoTarget) {
		group.Go(func() error {
			virtual.Stagger(ctx, time.Duration(i+1)*time.Microsecond)
			return run(ctx)
		})
	}

	err = group.Wait()
	s.upgrader.Finish(s.takeover.from)
	if err != nil && !s.Ready() {
		return &StartError{err}
	}
	return err
}

// tasks returns everything that runs beside the answers, until the context ends.
func (s *Service) tasks() []func(context.Context) error {
	list := []func(context.Context) error{
		s.loop,
		s.watchEdits,
		s.node.Run,
		s.settings.WatchMap,
		s.zones.WatchTraits,
		s.settings.Save,
		func(ctx context.Context) error { return s.zones.Store.Run(ctx, s.ZonesChanged) },
		func(ctx context.Context) error { return s.zones.Secondaries.Run(ctx, s.ZonesChanged) },
		s.zones.Hosts.Run,
		s.zones.KeepSerials,
		s.zones.OutrunLostEdits,
		s.zones.Notifier.Run,
		s.zones.Follower.Run,
		s.signer.Run,
		func(ctx context.Context) error { return s.signer.States.Run(ctx, s.control.Zones.Served) },
		s.signing.Run,
		s.clients.Run,
		s.saver.Run,
		s.uptime.Run,
		s.incidents.Run,
		s.notifications.Run,
		s.floods.Run,
		s.feed.Run,
		s.readiness.Run,
		s.reporter.Run,
		func(ctx context.Context) error {
			ownsHeap := virtual.HostOf(ctx) == nil
			idle := func() bool { return ownsHeap && s.Ready() && !s.zones.Store.Busy() }
			return lifecycle.FreeMemory(ctx, s.opts.LimitsHeap, idle)
		},
	}
	if s.dynamic != nil {
		list = append(list, func(ctx context.Context) error {
			if s.takeover.continuesLog {
				s.takeover.from.AwaitTurn(ctx)
			}
			return s.dynamic.Run(ctx)
		})
	}
	if s.opts.Config.StatusPage.Listen.IsValid() {
		list = append(list, func(ctx context.Context) error {
			return s.statusPage.Run(ctx, s.incidents, s.uptime.History)
		})
	}
	if s.beacon != nil {
		list = append(list, func(ctx context.Context) error {
			s.takeover.from.AwaitTurn(ctx)
			return s.beacon.Serve(ctx, s.listeners.Beacon)
		})
	}

	for _, l := range s.listeners.HTTP {
		server := admin.NewServer(l.Socket)
		if l.Door != nil {
			s.takeover.admins = append(s.takeover.admins, server)
		}
		list = append(list, func(ctx context.Context) error {
			// A command that comes after leeward upgrade must see the log of dynamic records in service. Health checks
			// use the other sockets, and cannot wait for that.
			s.takeover.from.AwaitTurn(ctx)
			if s.takeover.continuesLog && l.Socket.Addr().Network() == "unix" {
				awaitRecords(ctx, s.dynamic, s.takeover.from)
			}
			if l.Door == nil {
				return server.Serve(ctx, l.Listener, s.statusPage, s.log)
			}
			return server.Serve(ctx, l.Listener, s.Handler(*l.Door), s.log)
		})
	}
	return list
}

// serve waits until the node knows what the others know. Then it calls started, and answers queries.
func (s *Service) serve(ctx context.Context, started func()) error {
	cfg, former := s.opts.Config, s.takeover.from
	awaitPeer(ctx, s.node, s.verdictsFrom, s.log)
	if len(s.config().Zones.Signing) > 0 {
		if former == nil { // an old process has handed over the states
			awaitKeyStates(ctx, s.node, s.log)
		}
		s.signing.ApplyKeys()
	}
	if !s.takeover.continuesLog {
		awaitRecords(ctx, s.dynamic, former)
	}
	if s.control.Waiting() {
		_, _ = s.dynamic.Recover(ctx, api.RecoverRequest{New: true}) // if records stay missing, status says so
	}

	checked := func(s steering.Service) bool { return s.Check != "" }
	if former == nil && (len(s.config().Colos) > 0 || slices.ContainsFunc(s.zones.Current().Services, checked)) {
		// Without the votes and loss reports of the others, the node would give addresses that they know to fail.
		util.Poll(ctx, bulletinsWait, startPoll, func() bool { return !s.node.LacksBulletins() })
	}

	if former == nil {
		s.zones.AwaitMoved(ctx)
		s.zones.LearnFirst(ctx, s.ZonesChanged)
		s.renewNow()
		// An address without a verdict may be dead.
		util.Poll(ctx, steering.FirstAnswer, startPoll, func() bool { return !s.health.Awaited() })
		s.clients.AwaitOthers(ctx)
	}

	s.zones.AwaitHosts(ctx, func() *dnsserver.View { s.renewNow(); return s.View() })
	served.ProvideTraits(s.inForce.Load(), s.zones.Current().WithRecords.Traits(), s.log)
	started()
	if ctx.Err() != nil { // the node was stopped while it was starting
		for _, l := range s.listeners.ForQueries() {
			l.Close()
		}
		return nil
	}

	s.reviewEdits(false) // other nodes, or this one after a crash, may have withdrawn the last edits
	s.renewNow()
	if s.opts.Serving != nil {
		s.opts.Serving()
	}
	close(s.ready)
	s.readiness.Check()

	reportReady := func() { s.opts.Manager.Tell("READY=1", systemd.Status("%s", s.summary())) }
	if former != nil {
		go s.takeOver(ctx, reportReady)
	}
	reportReady()
	s.log.Info("ready", "node", cfg.Node.Name, "colo", cfg.Node.Colo, "listen", fmt.Sprint(s.listeners.Addrs()),
		"zones", s.zones.Current().Bases.Len())
	return s.transports.Run(ctx)
}

// How long a node waits for a peer before it answers queries: less if it has saved verdicts to start with.
const (
	peerWait      = 3 * time.Second
	peerWaitSaved = time.Second
)

// startPoll is how often a starting node checks whether it may go on.
const startPoll = 20 * time.Millisecond

// awaitPeer waits until the node can answer queries. The first row that becomes true decides which verdicts the first answers
// use:
//
//	a peer has answered, or there is none    the verdicts of the cluster
//	1 s has passed, with saved verdicts      the saved verdicts, marked as stale
//	3 s have passed                          none, so that everything counts as up
func awaitPeer(ctx context.Context, node *cluster.Node, saved time.Time, log *slog.Logger) {
	wait, with := peerWait, "everything counts as up until it is measured"
	if !saved.IsZero() {
		wait, with = peerWaitSaved, "starting with the saved verdicts of "+saved.Format(time.DateTime)+" UTC"
	}

	select {
	case <-node.Ready():
	case <-time.After(wait):
		log.Warn("no peer has answered yet: " + with)
	case <-ctx.Done():
	}
}

// bulletinsWait is how long a node waits for the votes of the others on services. These come with their next heartbeat.
const bulletinsWait = 1500 * time.Millisecond

// How long a node that signs waits for the states of keys before it answers queries: less for members that say nothing,
// as they may have just died.
const (
	keysWait       = time.Minute
	keysWaitSilent = 3 * time.Second
)

// awaitKeyStates waits until the node knows the key changes that it has missed. It would otherwise sign with former
// keys.
func awaitKeyStates(ctx context.Context, node *cluster.Node, log *slog.Logger) {
	began := time.Now()
	for range util.NowAndEvery(ctx, startPoll) {
		unread, unheard := node.LedgerBehind()
		switch waited := time.Since(began); {
		case unread+unheard == 0:
			return
		case waited > keysWait, unread == 0 && waited > keysWaitSilent:
			log.Warn("not all nodes have sent the states of their keys: starting without them", "nodes", unread+unheard)
			return
		}
	}
}

// hasKeyStates reports whether the node has read the states of keys of all living members.
func hasKeyStates(node *cluster.Node) bool {
	select {
	case <-node.Ready():
		unread, unheard := node.LedgerBehind()
		return unread+unheard == 0
	default:
		return false
	}
}

// How long a node waits for the newest dynamic records before it answers queries: less if it replaces a process that answers meanwhile, and
// that has handed over its records.
const (
	recordsWait        = 20 * time.Second
	recordsWaitUpgrade = 3 * time.Second
)

// awaitRecords waits until the node can answer with the newest dynamic records.
func awaitRecords(ctx context.Context, records *dynamic.Records, former *lifecycle.Predecessor) {
	if records == nil {
		return
	}
	wait := recordsWait
	if former != nil {
		wait = recordsWaitUpgrade
	}

	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	records.Await(ctx)
}

// judgeEvery is the longest time between two judgements. Votes become stale and drains end without an event, so the loop must judge
// regularly.
const judgeEvery = 250 * time.Millisecond

// After new dynamic records, the loop makes a pause for others to collect. So a stream of updates takes a tenth of its time, and more only
// with very large zones, as clients must not wait much longer. Quick changes need no pause, which would only slow down a
// client that sends one after the other.
const (
	recordsPause        = 9 // times the time that the last ones took beyond quickRecords
	quickRecords        = 3 * time.Millisecond
	longestRecordsPause = 100 * time.Millisecond
)

// newsPause is the pause after a view for new votes, as a multiple of the time that the view took. With many addresses,
// votes can change all the time, and the probes need the processor more.
const newsPause = 9

// loop publishes a new view when something has changed, and does the work of other goroutines in between.
func (s *Service) loop(ctx context.Context) error {
	defer func() { s.health.Stop(); s.kernel.close() }()
	if s.takeover.from != nil { // after an upgrade, first wait for news from other nodes, so that verdicts do not change
		awaitPeer(ctx, s.node, s.verdictsFrom, s.log)
	}

	tick := time.NewTicker(judgeEvery)
	defer tick.Stop()
	records := s.newRecords     // nil during a pause
	var resume <-chan time.Time // ends the pause
	var lastTook time.Duration

	var rested <-chan time.Time // ends the pause after news; nil: there is none
	afterNews := func() {
		began := time.Now()
		s.renew()
		virtual.Stagger(ctx, time.Duration(10+len(s.zones.Current().Services))*19997*time.Nanosecond) // about the real time
		rested = time.After(min(newsPause*time.Since(began), judgeEvery))
	}

	for ctx.Err() == nil {
		gossip, votes, lookups := s.node.Changed(), s.health.Changed(), s.zones.Hosts.Changed()
		if rested != nil {
			gossip, votes, lookups = nil, nil, nil
		}

		select {
		case <-ctx.Done():
		case do := <-s.work:
			do()
		case <-tick.C:
			s.renew()
		case <-s.clients.Changed():
			s.renew()
		case <-gossip:
			afterNews()
		case <-votes:
			afterNews()
		case <-lookups:
			afterNews()
		case <-rested:
			rested = nil
		case <-records:
			began := time.Now()
			s.zones.RenewRecords()
			s.renew()
			took := time.Since(began)
			pause := recordsPause * (min(took, lastTook) - quickRecords) // one slow change is no stream
			records, resume, lastTook = nil, time.After(min(pause, longestRecordsPause)), took
		case <-resume:
			records, resume = s.newRecords, nil
		case <-s.kernel.Unready():
			s.kernel.check(s.kernel.Prepare())
		}
	}
	return nil
}

func (s *Service) startHealth(ctx context.Context) {
	zones := s.zones.Current()
	s.health.SetOwners(zones.Owners, zones.Trusted)
	s.health.Start(ctx, zones.Services)
}

// renew makes a view of the configuration, the zones and new verdicts, and publishes it. Only the loop calls it.
func (s *Service) renew() {
	in, before := s.inForce.Load(), s.health.Verdicts()
	s.zones.Refresh()
	zones := s.zones.Current()

	var nodeKeys []*tsig.Key
	var earlier map[*tsig.Key]int
	if s.opts.Config.Cluster != nil {
		nodeKeys, earlier = s.zones.Follower.Keys()
	}
	view := s.rules.View(in.Config, nodeKeys, earlier)
	view.Cookies = cookies(s.node, s.takeover.secret)
	s.zones.Fill(view)
	s.health.SetOwners(zones.Owners, zones.Trusted)
	s.health.Judge(view, zones.Services)
	s.zones.Flatten(view)
	view.MovesClients = in.Config.Beacon != nil && in.Config.Beacon.Mode == "on"
	s.clients.Apply(view, in.Config)

	saved := state.Snapshot{Overrides: s.node.Overrides(), Notes: s.node.AllNotes()}
	if view.Verdicts != nil {
		saved.Verdicts = view.Verdicts.Remember()
		s.control.Observe(view, before, time.Now())
	}
	s.kernel.publish(view, s.server, s.Ready() && !s.taps.Active() && !s.health.CutOff())

	s.zones.Published()
	s.saver.Save(saved)
	s.incidents.Observe(incidents.Snapshot{At: time.Now(), View: view, Digest: in.Digest, Zones: zones.Chosen})
	s.judgedAt.Store(time.Now().UnixNano())
}

// cookies returns the keys of DNS cookies. They are derived from the gossip key, so that all nodes accept each other's cookies. Nodes
// that share an address need this (RFC 9018 section 3). Without a gossip key, the node uses its own secret.
func cookies(node *cluster.Node, own [16]byte) *dnsserver.Cookies {
	secrets := node.Derive("dns cookies")
	if len(secrets) == 0 {
		secrets = [][]byte{own[:]}
	}

	current := [16]byte(secrets[0])
	previous := current
	if len(secrets) > 1 {
		previous = [16]byte(secrets[1])
	}
	return dnsserver.NewCookies(current, previous)
}

// inLoop calls a function in the loop, and waits for it. It returns early if the context ends before the loop is free.
func (s *Service) inLoop(ctx context.Context, do func()) {
	done := make(chan struct{})
	select {
	case s.work <- func() { do(); close(done) }:
		<-done
	case <-ctx.Done():
	}
}

// renewNow publishes a new view, and waits for it.
func (s *Service) renewNow() { s.inLoop(s.running, s.renew) }

// SaveNow does the same for an operator's order, and also waits until the state is on disk.
func (s *Service) SaveNow() {
	s.renewNow()
	s.saver.Flush(s.running)
}

// ZonesChanged puts new zones into service.
func (s *Service) ZonesChanged() {
	s.zones.Prepare(s.running)
	s.inLoop(s.running, func() {
		s.zones.Renew()
		s.renew()
	})
}

// watchEdits judges the canary, and serves edits when their time has come, until the context ends.
func (s *Service) watchEdits(ctx context.Context) error {
	s.settings.Resume()
	for now := range util.Every(ctx, time.Second) {
		if s.Ready() {
			s.gate.Judge(ctx, s.edits(), now)
			s.reviewEdits(s.gate.ObeyOrders(s.inForce.Load().Policy(), now))
		}
	}
	return nil
}

// reviewEdits chooses the configuration again. It also chooses the versions of zones again if they are outdated, or if
// edits were just accepted.
func (s *Service) reviewEdits(accepted bool) {
	s.settings.Review()
	if accepted || s.zones.Current().Outdated(s.gate.Rules(s.inForce.Load().Policy())) {
		s.ZonesChanged()
	}
}

// apply gives new settings to all parts, for settings.Keeper.
func (s *Service) apply(next *settings.Settings) error {
	cfg, started := next.Config, s.opts.Config
	if cfg == s.config() { // only the client map has changed
		s.inLoop(s.running, func() { s.install(next) })
		return nil
	}

	access, err := admin.LoadAccess(cfg.Admin, started.Admin.Listen, s.log)
	if err != nil {
		return err
	}
	access.Identity = cmp.Or(access.Identity, s.guard.Identity()) // an open address keeps its TLS until a restart
	certificate, err := listeners.BeaconCertificate(cfg, s.log)
	if err != nil {
		return err
	}

	s.signing.PinPublished(s.running) // before the configuration can change keys that were published a moment ago
	s.inLoop(s.running, func() { s.install(next) })
	s.zones.Store.Hold(cfg.Zones.Hold)
	s.guard.Admit(access)
	s.notifications.Configure(cfg.Incidents)
	s.taps.Configure(cfg)
	s.statusPage.Renew()
	s.beacon.Configure(cfg, certificate)
	s.level.Configure(cfg.Log.Level)

	if c := cfg.Cluster; c != nil && c.HasKey(s.node.Keys().InUse) { // other keys would cut this node off
		if err := s.node.SetKeys(c.Key, c.NextKey); err != nil {
			return err
		}
	}
	if started.Cluster != nil && len(started.Cluster.Voters) > 0 && cfg.Cluster != nil && len(cfg.Cluster.Voters) > 0 {
		if err := s.dynamic.SetVoters(cfg.Cluster.Voters); err != nil {
			return fmt.Errorf("cluster.voters: %w", err)
		}
	}
	return nil
}

// limit applies settings that only have fewer rights, for settings.Keeper.
func (s *Service) limit(next *settings.Settings) error {
	access, err := admin.AccessOf(next.Config.Admin, s.opts.Config.Admin.Listen)
	if err != nil {
		return err
	}

	access.Identity = s.guard.Identity()
	s.guard.Admit(access)
	s.inLoop(s.running, func() { s.install(next) })
	return nil
}

// install gives new settings to the parts that make the view, and publishes one. Only the loop calls it.
func (s *Service) install(next *settings.Settings) {
	old := s.inForce.Load()
	s.health.Configure(next)
	if !next.SameNetwork(old) { // also if a new client map has moved a colo
		s.zones.Resteer(next.Network)
	}

	s.inForce.Store(next)
	if next.Config != old.Config || !next.SameNetwork(old) {
		s.zones.Configure()
		s.startHealth(s.running)
	}
	s.renew()
}
