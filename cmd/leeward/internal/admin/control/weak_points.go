package control

import (
	"context"
	"net/netip"
	"slices"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/effect/weak"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// WeakPoints returns the single failures that would hurt.
func (c *Control) WeakPoints(ctx context.Context) (api.WeakPoints, error) {
	c.weakMu.Lock()
	defer c.weakMu.Unlock()
	if err := ctx.Err(); err != nil { // the caller has left while it waited
		return api.WeakPoints{}, err
	}

	view, cfg := c.Server.View(), c.Settings.InForce().Config
	if view == nil || !c.Daemon.Ready() {
		return api.WeakPoints{}, api.ErrStarting
	}

	facts := weak.Facts{
		View:   view,
		Groups: c.Server.NameGroups(view),
		Nodes:  nodesOf(cfg, c.Cluster.Members()),
		Locate: func(netip.Addr) steering.Site { return steering.Site{} },
		Copies: func(origin zones.Name, server []netip.Addr) bool { return copies(&cfg.Zones, origin, server) },
	}
	facts.Measured, facts.Mute = c.Health.WeakPoints()
	if view.Map != nil {
		facts.Locate = view.Map.Site
	}
	if cfg.Cluster != nil {
		facts.Voters = cfg.Cluster.Voters
	}
	return weak.Find(ctx, facts)
}

// nodesOf returns the members, and the nodes of cluster.nodes that have not joined.
func nodesOf(cfg *config.Config, members []cluster.Member) (nodes []weak.Node) {
	for _, m := range members {
		n := weak.Node{Name: m.Name, Colo: m.Colo, Down: m.State != cluster.Alive}
		if m.Name == cfg.Node.Name {
			m.DNS = cfg.DNS.Listen
		}
		for _, at := range slices.Concat(m.Addrs, m.DNS) {
			if at.IsValid() && !at.Addr().IsUnspecified() {
				n.Addrs = util.AppendNew(n.Addrs, at.Addr().Unmap())
			}
		}
		nodes = append(nodes, n)
	}
	if cfg.Cluster == nil {
		return nodes
	}

	for _, listed := range cfg.Cluster.Nodes {
		if at := slices.IndexFunc(nodes, func(n weak.Node) bool { return n.Name == listed.Name }); at >= 0 {
			nodes[at].Addrs = util.Unique(listed.Addresses, nodes[at].Addrs)
		} else {
			nodes = append(nodes, weak.Node{Name: listed.Name, Colo: listed.Colo, Addrs: listed.Addresses, Down: true})
		}
	}
	return nodes
}

// copies reports whether the configuration names a server as a secondary or a primary of a zone. If the addresses of
// the server are not known, it reports whether the zone is transferred at all.
func copies(z *config.Zones, origin zones.Name, server []netip.Addr) bool {
	name := origin.Lower().String()
	covers := func(list []string) bool { return len(list) == 0 || slices.Contains(list, name) }
	names := func(list []netip.AddrPort) bool {
		return len(server) == 0 ||
			slices.ContainsFunc(list, func(at netip.AddrPort) bool { return slices.Contains(server, at.Addr()) })
	}
	permits := func(t config.Transfer) bool {
		has := func(p netip.Prefix) bool { return slices.ContainsFunc(server, p.Contains) }
		return covers(t.Zones) && (len(server) == 0 || slices.ContainsFunc(t.Prefixes, has))
	}

	return slices.ContainsFunc(z.Transfer, permits) ||
		slices.ContainsFunc(z.Notify, func(n config.Notify) bool { return covers(n.Zones) && names(n.Addresses) }) ||
		slices.ContainsFunc(z.Secondary, func(s config.Secondary) bool { return s.Origin == name && names(s.Primaries) })
}
