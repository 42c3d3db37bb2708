package health

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"leeward/cluster"
	"leeward/cluster/probe"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
)

// SetOwners sets the owners of the customers' services, and the hosts that may be probed at private addresses. Call it
// before Start or Judge.
func (m *Monitor) SetOwners(owners map[steering.TargetID][]string, trusted map[steering.TargetID]bool) {
	m.owners, m.hosts.trusted = owners, trusted
}

// Judge computes verdicts from all known facts, and puts them into a view that is not published yet.
func (m *Monitor) Judge(view *dnsserver.View, services []steering.Service) {
	in, before := m.in, m.Verdicts()
	m.recallLate(services)
	if m.active = m.active || len(services) > 0; !m.active {
		m.cluster.SetDigests(in.Digest, steering.Digest{}) // a reload may have removed the last colo
		return
	}
	view.Contact = m.watchContact()
	view.Waits, view.AllWait = m.CutOff(), m.contact.ownLink
	m.shareVotes(services, view.Hosts)

	rules := in.Config.Steering
	clients, lacks := in.Clients.Regions()
	sites := in.Digest
	sites[0] ^= byte(lacks) // a map with more traits knows more about addresses
	m.hosts.conclude(clients.Site, sites != m.sites)
	m.sites = sites
	sites[1] ^= m.hosts.version

	members := m.cluster.Members()
	verdicts := steering.Judge(in.Network, steering.Facts{
		Self:      m.self,
		Sheets:    m.cluster.Sheets(),
		Addresses: m.addresses(members),
		Upgraded:  !slices.ContainsFunc(members, isBefore05),
		Pending:   m.prober.Pending,
		Overrides: m.cluster.Overrides(),
		Services:  services,
		Map:       sites,
		Locate:    clients.Site,
		HostsAt:   m.hosts.at,
		Flaws:     m.hosts.flaws,
		Regions:   m.counters.Regions,
		Before:    m.Verdicts(),
		Preempt:   rules.Preempt,
		Stale:     rules.Stale,
		Ramp:      rules.Ramp,
		Now:       m.cluster.Time().UTC(),
		Asked:     m.contact.askedOver,
	})
	m.cluster.SetDigests(in.Digest, verdicts.Digest())
	m.logChanges(before, verdicts)
	m.verdicts.Store(verdicts)
	m.meter.Load().Agree(verdicts)

	view.Network, view.Map, view.Lacks, view.Verdicts = in.Network, clients, lacks, verdicts
	view.TTL, view.Preempt = rules.TTL, rules.Preempt
	view.Tally, view.Asked, view.Hosts = m.tally, m.counters.Asked, m.hosts.table
}

// shareVotes sends the votes of this node to the others, and updates the targets that it probes.
func (m *Monitor) shareVotes(services []steering.Service, hosts *dnsserver.Hosts) {
	behind := m.cluster.Time().Sub(m.now()).Round(time.Millisecond)
	jumped := (behind - m.behind).Abs() > clockJitter
	if jumped {
		m.behind = behind
	}

	m.assign(services, hosts, jumped)
	changed, dropped := m.prober.News()
	changed, dropped = m.hosts.count(changed, dropped, m.prober, m.now())
	m.votes.update(util.Map(changed, m.inClusterTime), dropped, m.cluster.Time())

	facts := m.facts()
	bulletin := m.votes.bulletin(m.in.Network, facts)
	m.cluster.PublishBulletin(bulletin)

	votes := append(m.votes.sheetWith(bulletin, m.owners), m.hosts.exchange(facts)...)
	if vote, ok := m.Verdicts().Deaf(); ok && m.in.Config.Cluster.HasPeers() {
		votes = append(votes, vote)
	}
	m.cluster.Publish(votes, m.demand.Look(m.counters, time.Now()), m.meter.Load().Load())
	m.cluster.SetLosses(steering.Losses{Targets: m.prober.Losses(), Lossy: m.Verdicts().FindsLossy()})
}

// voteOn returns the vote of this node on a target or host.
func (m *Monitor) voteOn(id steering.TargetID) (steering.Vote, bool) {
	vote, ok := m.hosts.vote(id)
	if !ok {
		vote, ok = m.prober.Vote(id)
	}
	return m.inClusterTime(vote), ok
}

// clockJitter is how far the cluster's time may drift from this host's before all votes get new times.
const clockJitter = 200 * time.Millisecond

// inClusterTime corrects the time of a vote, because nodes compare it with their own.
func (m *Monitor) inClusterTime(vote steering.Vote) steering.Vote {
	vote.Since = vote.Since.Add(m.behind)
	return vote
}

// facts returns the facts that decide what this node probes and publishes.
func (m *Monitor) facts() *steering.Facts {
	rules := m.in.Config.Steering
	return &steering.Facts{
		Self:   m.self,
		Before: m.Verdicts(),
		Sheets: m.cluster.Sheets(),
		Stale:  rules.Stale,
		Ramp:   rules.Ramp,
		Now:    m.cluster.Time(),
	}
}

// assign passes the targets of this node to the prober, if they may have changed or always is true. A target that is
// known to be down needs several successes, because a single one can happen during an outage.
func (m *Monitor) assign(services []steering.Service, hosts *dnsserver.Hosts, always bool) {
	network, members, roster := m.in.Network, m.observers(), steering.RosterOf(services, m.votes.roster)
	mine := network.AssignBuckets(roster, m.facts(), &m.votes.mine)
	always = m.hosts.follow(network, roster, hosts, time.Now()) || always
	if !always && roster == m.votes.roster && mine == m.votes.mine && slices.Equal(members, m.members) {
		return
	}
	m.members, m.votes.roster, m.votes.mine = members, roster, mine

	inSheet, inBulletin := network.Assign(m.self, members, roster.InSheets()), roster.Targets(&mine)
	if m.in.Config.IsOutpost() { // it speaks about all uplinks
		others := util.Filter(inSheet, func(t steering.Target) bool { _, ok := network.Target(t.ID); return !ok })
		inSheet = slices.Concat(network.Targets(), others)
	}
	ofHosts, hostOf := m.hosts.probes()
	m.probesOf.Store(new(m.hosts.probesByHost()))
	addresses := util.Filter(inBulletin, func(t steering.Target) bool { return t.Host == "" })
	m.prober.Recall(m.recalled.votes)
	m.prober.Assign(probe.Assignment{
		Targets:   slices.Concat(inSheet, addresses, ofHosts),
		CheckOf:   network.CheckOf,
		Witnesses: network.Witnesses(),
		Down:      func(id steering.TargetID) bool { return m.Verdicts().IsDown(network, cmp.Or(hostOf[id], id)) },
		Lossy: func(t steering.Target) bool {
			if h := m.hosts.hosts[hostOf[t.ID]]; h != nil {
				t = h.Target
			}
			return m.Verdicts().WasLossy(t)
		},
		BehindNAT: m.in.Config.IsBehindNAT(),
		Own:       m.own,
		Near:      m.nearAddresses(),
		Owners:    m.hosts.withProbes(m.owners),
		Doubtful:  func(id steering.TargetID) bool { return m.Verdicts().IsDoubtful(id) },
		Blind: func(votes []steering.Vote) bool {
			return len(network.Colos()) > 0 && network.CutOff(m.self.Colo, votes)
		},
	})

	ids := util.Map(inSheet, func(t steering.Target) steering.TargetID { return t.ID })
	for _, w := range network.Witnesses() {
		ids = append(ids, w.ID)
	}
	m.votes.begin(ids, inBulletin, m.cluster.Time())
}

// addresses returns the addresses of the members' hosts.
func (m *Monitor) addresses(members []cluster.Member) map[string][]netip.Addr {
	of := map[string][]netip.Addr{}
	for _, member := range members {
		of[member.Name] = util.Map(member.Addrs, netip.AddrPort.Addr)
	}
	if c := m.in.Config.Cluster; c != nil {
		for _, listed := range c.Nodes { // gossip may use only some of them
			of[listed.Name] = append(of[listed.Name], listed.Addresses...)
		}
	}

	for name, list := range of {
		of[name] = hostAddresses(list)
	}
	return of
}

// isBefore05 reports whether a living member runs a release before 0.5.
func isBefore05(m cluster.Member) bool {
	return m.State != cluster.Dead && m.State != cluster.Left && util.Predates(m.Version, 5)
}

// hostAddresses returns the addresses that tell one host from others, which those of the loopback do not.
func hostAddresses(list []netip.Addr) []netip.Addr {
	addrs := util.Filter(list, netip.Addr.IsGlobalUnicast)
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

// observers returns the living members that share the targets. It includes members whose first heartbeat has not arrived
// yet. It omits members with another network configuration, which may not know a target that they should probe.
func (m *Monitor) observers() (list []steering.Member) {
	for _, o := range m.cluster.Members() {
		agrees := o.NetworkDigest == m.in.Digest || o.NetworkDigest == steering.Digest{} || o.Name == m.self.Name
		if o.State != cluster.Dead && o.State != cluster.Left && agrees {
			list = append(list, steering.Member{Name: o.Name, Colo: o.Colo})
		}
	}
	return list
}

// mostLogged is the number of changed verdicts of one judgement that get a line in the log.
const mostLogged = 100

// logChanges logs changed verdicts, the worse ones first. It omits verdicts that are "unknown" at the start, and the
// first verdicts of many services that are up.
func (m *Monitor) logChanges(before, after *steering.Verdicts) {
	unknown, up := steering.Unknown.String(), steering.Up.String()
	changes := slices.DeleteFunc(after.Changes(before), func(c steering.Change) bool {
		calm := (c.From == unknown || c.From == up) && (c.To == unknown || c.To == up)
		return before == nil && c.To == unknown || calm && after.ServiceCount() > mostLogged
	})
	if more := len(changes) - mostLogged; more > 0 {
		worse := slices.DeleteFunc(slices.Clone(changes), func(c steering.Change) bool { return !c.Worse })
		changes = append(worse,
			slices.DeleteFunc(changes, func(c steering.Change) bool { return c.Worse })...)[:mostLogged]
		defer m.log.Warn("more verdicts changed: see leeward status", "verdicts", more)
	}

	for _, c := range changes {
		level := m.log.Info
		if c.Worse {
			level = m.log.Warn
		}
		level("verdict changed", "on", c.On, "from", c.From, "to", c.To, "reason", c.Reason)
	}
}
