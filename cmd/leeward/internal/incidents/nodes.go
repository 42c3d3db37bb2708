package incidents

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
	"leeward/steering/incident"
)

const (
	// waitNode is how long a node must be dead before it is reported. A crashed process restarts within this time, and
	// the failure of a server on the same host gets into the log first.
	waitNode = time.Minute

	// keepLost is how long a cluster keeps a dead member.
	keepLost = 72 * time.Hour
)

// nodeStates returns the reports that begin and end incidents of dead nodes. The first row that fits applies:
//
//	the member                                              report
//	is this node, and hears no other                        none: the others decide
//	is alive                                                alive
//	has stopped, and is dead in the log                     left
//	is dead, and has left according to a newer report       none: this node has missed that
//	is dead                                                 dead
func nodeStates(members []cluster.Member, node string, at situation) (list []candidate) {
	for _, m := range members {
		r := incident.Report{Kind: incident.Node, On: "node:" + m.Name}
		left := func(kind incident.Kind) bool {
			to, since := at.log.State(kind, string(kind)+":"+m.Name, "")
			return to == incident.Left && since.After(at.now.Add(at.ahead-m.HeartbeatAge-ClocksApart))
		}

		switch {
		case m.Name == node && at.contact.alone():
			continue
		case m.State == cluster.Alive:
			r.To = incident.Alive
		case m.State == cluster.Left && at.log.Last(r.Kind, r.On).To == incident.Dead:
			r.To, r.Reason = incident.Left, "stopped"
		case m.State == cluster.Dead && !left(incident.Member) && !left(incident.Node):
			r.To, r.Reason, r.Colo = incident.Dead, "it is down, or the network to it", m.Colo
			r.Names = addressesOf(m)
		default:
			continue
		}
		list = append(list, candidate{report: r})
	}
	return list
}

// withUnheard adds the listed nodes as dead members if this node once heard others, but none since its start.
func (r *Recorder) withUnheard(members []cluster.Member) []cluster.Member {
	if len(members) == 1 && r.opts.Setup.Is(state.Joined, state.Done) {
		for _, n := range r.opts.Listed.Nodes { // nodeStates skips this node
			at := util.Map(n.Addresses, func(a netip.Addr) netip.AddrPort { return netip.AddrPortFrom(a, 0) })
			members = append(slices.Clip(members),
				cluster.Member{Name: n.Name, Colo: n.Colo, State: cluster.Dead, Addrs: at, HeartbeatAge: math.MaxInt64 / 2})
		}
	}
	return members
}

func addressesOf(m cluster.Member) (list []string) {
	for _, addr := range slices.Concat(m.Addrs, m.DNS) {
		list = util.AppendNew(list, addr.Addr().String())
	}
	return list
}

// removedNodes ends the incidents of dead nodes that are no longer members. A restarted node knows no dead members, so
// it leaves this to the node that reported the death. If it hears no other, it waits as long as a cluster would.
func removedNodes(members []cluster.Member, node string, at situation) (list []candidate) {
	for _, on := range at.log.Bad(incident.Node) {
		death := at.log.Last(incident.Node, on)
		known := slices.ContainsFunc(members, func(m cluster.Member) bool {
			return "node:"+m.Name == on || m.Name == death.Node && m.Name != node && m.State == cluster.Alive
		})

		if !known && (!at.contact.alone() || at.now.Sub(death.At) > keepLost) {
			r := incident.Report{Kind: incident.Node, On: on, To: incident.Left, Reason: "no longer a member"}
			list = append(list, candidate{report: r})
		}
	}
	return list
}

// diedWithHost reports whether an incident is about nodes whose hosts or colos failed at the same time. The incident of
// that failure is then the only one to announce, unless a node stays away after it has ended.
func diedWithHost(nodes *incident.Incident, log *incident.Log, now time.Time) bool {
	if !nodes.Open {
		now = nodes.End
	}

	unexplained := func(death incident.Event) bool {
		return death.From != incident.Dead && !slices.ContainsFunc(log.Incidents, func(i incident.Incident) bool {
			return (i.Open || now.Sub(i.End) < waitNode) && slices.ContainsFunc(i.Events, func(e incident.Event) bool {
				return e.To == "down" && e.At.Sub(death.At).Abs() < waitNode && isPlaceOf(e.On, death.Colo, death.Names)
			})
		})
	}
	return nodes.Cause.Kind == string(incident.Node) && !slices.ContainsFunc(nodes.Events, unexplained)
}

// isPlaceOf reports whether a subject is an address, the colo or an uplink of a node.
func isPlaceOf(on, colo string, addresses []string) bool {
	on, _ = cutLevel(on)
	return on == "colo:"+colo || strings.HasPrefix(on, "uplink:"+colo+"/") ||
		slices.ContainsFunc(addresses, func(addr string) bool {
			return on == "address:"+addr || strings.Contains(on, " of "+addr+" in ")
		})
}
