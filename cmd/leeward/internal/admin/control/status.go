package control

import (
	"fmt"
	"math"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
)

// Status returns the state of this node, and the state of the cluster as this node sees it.
func (c *Control) Status() api.Status {
	now, current, node, effects := c.Cluster.Time(), c.Settings.InForce(), c.Config.Node, c.Effects()
	brief := c.BriefStatus()
	st := api.Status{Node: node.Name, Colo: node.Colo, Version: c.Version, Started: c.Started, Time: now.UTC().Truncate(time.Millisecond), Readiness: c.Daemon.Readiness(),
		Colos: []api.Colo{}, Upstreams: []api.Upstream{}, Services: []api.Service{}, Members: append([]api.Member{}, brief.Members...), Zones: c.Zones.List(),
		Overrides: append([]api.Override{}, brief.Overrides...), Challenges: c.Zones.Challenges.Challenges(), Geo: current.MapFiles(), Problems: []string{},
		Agreement: c.Incidents.LastAgreement(), Incidents: c.Incidents.Open(effects), Dynamic: c.Zones.Records.Status()}
	if view := c.Server.View(); view != nil && view.Network != nil {
		st.NetworkDigest, st.VerdictDigest = digest(current.Digest), view.Verdicts.Digest().String()
		st.Strangers, st.Blind, st.Alone = view.Verdicts.Strangers, view.Verdicts.Blind, view.Verdicts.Alone
		st.Colos, st.Upstreams = colos(view.Network, view.Verdicts), upstreams(view.Network, view.Verdicts)
		name := func(of map[steering.TargetID]*dnsserver.ServiceNames) { c.Server.NameServices(view, of) }
		st.Services, st.ServiceCounts = services(view, view.Verdicts.AllServices(), name)
	}
	st.Effect, st.Names = effects.All(), withLevels(c.Server.Names("", api.ListedFirst), effects)
	st.Outside = c.Zones.Hosts.Status()
	st.Hosters = hosters(c.Server.View())
	st.Left = c.left(c.Server.View())
	st.Beacon = c.systems.describe(c.Server.View(), current.Config.Beacon)
	st.Findings = c.findings(st, effects)
	if b := st.Beacon; b != nil {
		b.Cuts, b.Overtakes = b.Cuts[:min(len(b.Cuts), api.ListedFirst)], b.Overtakes[:min(len(b.Overtakes), api.ListedFirst)]
	}
	for _, f := range util.Filter(st.Findings, func(f api.Finding) bool { return f.Level != api.LevelNote }) {
		st.Problems = append(st.Problems, f.Text)
	}
	return st
}

// BriefStatus returns only the version, the members and the overrides. Its cost does not grow with the zones.
func (c *Control) BriefStatus() api.Status {
	now, members := c.Cluster.Time(), util.Map(c.Cluster.Members(), member)
	orders := util.Filter(c.Cluster.Overrides(), func(o steering.Override) bool { return o.Matters(now) })
	return api.Status{Version: c.Version, Members: members, Overrides: util.Map(orders, c.override)}
}

func colos(n *steering.Network, v *steering.Verdicts) []api.Colo {
	list := []api.Colo{}
	for c, colo := range n.Colos() {
		shown := api.Colo{Name: colo.Name, Location: api.Location(colo.Location), Verdict: v.Colo(n, steering.ColoIndex(c)), Uplinks: []api.Uplink{}}
		if all := v.Demands(); all != nil {
			d := all[c]
			shown.Demand = &api.Demand{Capacity: d.Capacity, Demand: tenth(d.Demand), Natural: tenth(d.Natural),
				Load: loadOrNil(v, steering.ColoIndex(c)), Shed: float64(d.Shed) / steering.Slices}
		}
		list = append(list, shown)
	}
	for u, uplink := range n.Uplinks() {
		verdict := &v.Uplinks[u]
		shown := api.Uplink{Upstreams: uplink.Upstreams, Verdict: verdict.State, Measured: verdict.Measured,
			Reason: verdict.Reason, Since: verdict.Since.Truncate(time.Second), Stale: verdict.Stale, Seen: timeOrNil(verdict.Seen),
			Ramp: ramp(verdict.Ramp), Votes: []api.Vote{}, Lossy: verdict.Lossy, Failing: math.Round(100*verdict.Loss) / 100, Families: families(verdict)}
		for _, counted := range verdict.Votes {
			target, _ := n.Target(counted.Vote.Target)
			shown.Votes = append(shown.Votes, vote(counted, target.Addr.String()))
		}
		colo := &list[n.ColoOf(steering.UplinkIndex(u))]
		colo.Uplinks = append(colo.Uplinks, shown)
	}
	return list
}

// families returns the verdicts on IPv4 and IPv6, or nil if both have a common verdict.
func families(v *steering.Verdict) *api.Families {
	if v.Families == nil {
		return nil
	}
	return &api.Families{IPv4: v.Families[0].State, IPv6: v.Families[1].State}
}

func loadOrNil(v *steering.Verdicts, c steering.ColoIndex) *float64 {
	if l := v.Load(c); l.Known {
		return &l.Value
	}
	return nil
}

func tenth(x float64) float64 { return math.Round(10*x) / 10 }

func vote(c steering.Counted, probed string) api.Vote {
	return api.Vote{Observer: c.Observer, Colo: c.Colo, Address: probed,
		State: c.Vote.State.String(), Up: c.Vote.State != steering.VoteDown, Detail: c.Vote.Detail,
		Age: seconds(c.Age), Fresh: c.Fresh, Blind: c.Blind, Falls: int(c.Vote.Falls)}
}

func upstreams(n *steering.Network, v *steering.Verdicts) []api.Upstream {
	list := []api.Upstream{}
	for i, name := range n.Upstreams() {
		verdict := v.Upstreams[i]
		list = append(list, api.Upstream{Name: name, Verdict: verdict.State, Measured: verdict.Measured, Reason: verdict.Reason,
			Since: verdict.Since.Truncate(time.Second), Evidence: upstreamEvidence(verdict.Evidence)})
	}
	return list
}

func upstreamEvidence(e steering.Evidence) *api.Evidence {
	if e.Since.IsZero() {
		return nil
	}
	return &api.Evidence{Down: e.Lost, Lossy: e.Lossy, Since: e.Since.UTC().Truncate(time.Second), Until: timeOrNil(e.Until), Seen: e.Seen, Groups: e.Groups,
		ElsewhereDown: e.ElsewhereDown, ElsewhereOf: e.ElsewhereOf}
}

func ramp(r steering.Ramp) *api.Ramp {
	if !r.Active() {
		return nil
	}
	return &api.Ramp{Start: r.Start.UTC().Truncate(time.Second), End: r.End.UTC().Truncate(time.Second), Back: int(r.Back)}
}

func member(m cluster.Member) api.Member {
	shown := api.Member{Name: m.Name, Colo: m.Colo, State: string(m.State), HeartbeatAge: seconds(m.HeartbeatAge),
		NetworkDigest: digest(m.NetworkDigest), VerdictDigest: digest(m.VerdictDigest), Version: m.Version,
		ClockSkew: seconds(m.ClockSkew), SheetAge: seconds(m.SheetAge), Differs: seconds(m.Differs), Addresses: []string{},
		Edition: m.Zones.Edition, ZonesBehind: m.Zones.Behind, Lags: []api.Lag{}}
	for _, l := range m.Zones.Lags {
		shown.Lags = append(shown.Lags, api.Lag(l))
	}
	if m.Addr.IsValid() {
		shown.Address = m.Addr.String()
	}
	for _, a := range m.Addrs {
		if a.IsValid() {
			shown.Addresses = append(shown.Addresses, a.String())
		}
	}
	return shown
}

// digest formats a digest. It returns "" for the zero digest.
func digest(d steering.Digest) string {
	if d == (steering.Digest{}) {
		return ""
	}
	return d.String()
}

// timeOrNil truncates a time to seconds. It returns nil for the zero time.
func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC().Truncate(time.Second)
	return &t
}

func seconds(d time.Duration) string {
	return fmt.Sprintf("%.1fs", d.Round(100*time.Millisecond).Seconds())
}
