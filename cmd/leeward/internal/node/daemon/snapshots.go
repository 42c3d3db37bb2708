package daemon

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/cmd/leeward/internal/node/health"
	"leeward/cmd/leeward/internal/node/lifecycle"
	"leeward/cmd/leeward/internal/observe/metrics"
	"leeward/internal/util"
	"leeward/steering"
)

// edits returns which edits the node serves, for the gate.
func (s *Service) edits() rollout.Edits {
	in, current := s.inForce.Load(), s.zones.Current()
	e := rollout.Edits{
		Policy:  in.Policy(),
		Zones:   current.Selection,
		Records: current.State(),
		Served:  current.WithRecords,
		Network: in.Network,
		InForce: in.Sums(),
		Newest:  s.settings.Fate(),
		OwnerOf: current.OwnerOfName,
	}
	if r := s.readiness.State(); !r.Fit && !r.Leaving {
		e.Fault = r.Reason
	}
	return e
}

// metricValues returns the values of metrics that come from several parts.
func (s *Service) metricValues() metrics.State {
	accepted, refused := s.settings.Result()
	effects := s.control.Effects()
	values := metrics.State{
		ConfigAccepted: refused == nil,
		ConfigOutdated: s.settings.Outdated(),
		LastGood:       refused != nil && refused.Start,
		ConfigTime:     accepted,
		MapFiles:       s.inForce.Load().MapFiles(),
		Overflows:      s.listeners.Overflows(),
		Floods:         s.floods.Rates(),
		ZoneLoad:       s.zones.LoadTime(),
		Zones:          s.control.Zones.List(),
		Challenges:     s.zones.Challenges.Challenges(),
		Dynamic:        s.dynamic.Status(),
		Dnstap:         s.taps.Dnstap(),
		Expiring:       s.health.Expiring(),
		Unprobed:       s.zones.Current().RefusedAddresses(),
		Levels:         map[string]int{},
		OwnHealthy:     s.config().Incidents.OwnZones != nil && effects.Own().Healthy(),
	}
	for _, level := range effects.Levels() {
		values.Levels[level]++
	}
	values.Outside, values.Questions = s.zones.Hosts.Counts()
	values.Beacon, _ = s.control.Beacon() // the error only says that there is none
	values.Reports, _ = s.beacon.Counts()
	strain := s.health.Strain()
	crowded := map[netip.Addr]bool{}
	for _, c := range strain.Crowded {
		crowded[c.Addr] = true
	}
	values.Stretch, values.Crowded = strain.Stretch, len(crowded)
	if at := s.judgedAt.Load(); at != 0 {
		values.Judged = time.Unix(0, at)
	}
	return values
}

// Problems collects the problems of all parts.
func (s *Service) Problems(f *api.Findings) {
	var gossipPort uint16
	if c := s.opts.Config.Cluster; c != nil {
		gossipPort = c.Listen.Port()
	}

	s.health.Problems(f)
	s.clients.Problems(f)
	if over := s.zones.Current().OverLimit; over > 0 {
		f.Warn("too many addresses have a check= of their own: %d beyond the limit of %d are not checked, and count as "+
			"up unless their uplink fails", over, steering.MaxChecked)
	}

	s.settings.FileProblems(f)
	for _, p := range s.opts.Poison {
		f.Warn("a query for %s has crashed this node %d times, and is refused", p, p.Crashes).
			Do("report the bug %s, with the query, which is in the log and in crashes.json in %s",
				util.ReportInPrivate, s.state)
	}
	s.gate.Problems(f, s.edits())
	s.settings.PendingProblems(f)
	if !s.control.Waiting() {
		s.zones.Follower.Problems(f)
	}
	s.zones.HomeProblems(f)
	s.zones.EarlierProblems(f)
	s.zones.PrivateProblems(f)
	s.zones.GuardProblems(f)
	s.zones.TokenProblems(f)
	s.dynamic.Problems(f, gossipPort)
	s.zones.Hosts.Problems(f)
	health.StrictDefaults(f, s.config(), s.health.Verdicts())
	s.signing.Problems(f)
	s.floods.Problems(f)
	s.uptime.Problems(f)

	if err := s.listeners.AdminFault; err != nil {
		f.Warn("admin.listen is closed: %v", err).Do("correct it, then restart the server")
	}
	if err := s.listeners.BeaconFault; err != nil {
		f.Warn("beacon.listen is closed: %v", err).Do("correct it, then restart the server")
	}
	s.guard.Problems(f, now())
	s.listeners.Certificate.Problems(f, now())
	s.refusals.Problems(f, time.Now())
	s.beacon.Problems(f, now())
	for _, problem := range s.notifications.Problems() {
		f.Warn("%s", problem)
	}
	if why := s.saver.Problem(); why != "" {
		f.Warn("cannot save the state, a restart would lose verdicts, drains, challenges and incidents: %s", why).
			Do("make %s writable, with free space", s.state)
	}
}

// judgingStuck is the maximum age of verdicts. With older ones, the node counts as unhealthy.
const judgingStuck = 10 * time.Second

// fault returns why this node should not get queries. A single zone that cannot be served is no reason: all nodes may have the same
// error, and then other zones would suffer. The first row that fits applies:
//
//	reason                         why it matters
//	it lacks the dynamic records   it cannot answer for them, or deny any name
//	verdicts are older than 10 s   failures no longer change answers
//	the server hangs               some queries are not read
//	the node is cut off            clients may not reach it either
//	no zone can be served          it has no answers
func (s *Service) fault(now time.Time) lifecycle.Fault {
	view, lacking := s.server.View(), s.dynamic.Lacking()
	switch {
	case lacking != "":
		return lifecycle.Fault{Reason: lacking, Early: true}
	case now.Sub(time.Unix(0, s.judgedAt.Load())) > judgingStuck:
		return lifecycle.Fault{Reason: "the computation of verdicts is stuck"}
	case s.reporter.Hangs():
		return lifecycle.Fault{Reason: "the server hangs"}
	case view != nil && view.Verdicts != nil && view.Verdicts.Blind && len(view.Network.Colos()) == 0:
		return lifecycle.Fault{Reason: "blind: too many of its probes get no answer"}
	case view != nil && view.Verdicts != nil && view.Verdicts.Blind:
		return lifecycle.Fault{Reason: "blind: it reaches no other colo and no witness"}
	case s.zones.Current().Empty():
		return lifecycle.Fault{Reason: "no zone can be served", Mute: true}
	}
	return lifecycle.Fault{}
}

// summary describes the state in one line, for the service manager.
func (s *Service) summary() string {
	f := &api.Findings{}
	s.settings.FileProblems(f)
	control.MapProblems(f, s.inForce.Load().MapFiles())
	list := append(f.Texts(), fmt.Sprintf("answering from %d zones", s.zones.Current().Bases.Len()))

	if view := s.server.View(); view != nil && view.Network != nil {
		down := util.Count(view.Verdicts.Uplinks, func(u steering.Verdict) bool { return u.State == steering.Down })
		list = append(list, fmt.Sprintf("%d of %d uplinks down", down, len(view.Verdicts.Uplinks)))
	}

	if s.opts.Config.Cluster != nil {
		members := s.node.Members()
		alive := util.Count(members, func(m cluster.Member) bool { return m.State == cluster.Alive })
		list = append(list, fmt.Sprintf("%d of %d members alive", alive, len(members)))
	}
	return strings.Join(list, ", ")
}
