package daemon

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/node/listeners"
	"leeward/cmd/leeward/internal/state"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/internal/virtual"
	"leeward/zones/tsig"
)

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
