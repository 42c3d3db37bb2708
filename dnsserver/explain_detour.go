package dnsserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/evidence"
)

// cutOff explains why a client does not get the addresses of a healthy uplink. For customers, it omits the cause.
func (tr *trace) cutOff() string {
	if tr.sees != nil {
		return "this client is kept away from it"
	}
	return "the client's network cannot reach it"
}

// hasLeft returns a function that reports whether the client's network avoids the uplink of a steering.Run.
func (tr *trace) hasLeft(view *View) func(steering.Run) bool {
	client := tr.set.Reach().Prepare(tr.client, view.Verdicts)
	return func(run steering.Run) bool { return client.HasLeft(run.Uplink) }
}

// detourSteps explains the beacon's evidence about the client's network, if it affects the RRset. Customers do not see
// this evidence.
func detourSteps(view *View, tr *trace, addr netip.Addr) (steps []string) {
	if view.Evidence == nil || tr.sees != nil || !tr.set.Reach().InColos() {
		return nil
	}

	subnet := evidence.SubnetOf(addr)
	network, isResolver := view.Evidence.Resolvers[subnet]
	if !isResolver {
		network = view.Map.ClientNetwork(addr)
	}

	for _, c := range view.Evidence.CutsOf(network) {
		runs := tr.set.Reach().Runs()
		if at := slices.IndexFunc(runs, func(run steering.Run) bool { return run.Uplink == c.Uplink }); at >= 0 {
			steps = append(steps, fmt.Sprintf("clients in %s cannot reach %s since %s: %s; %s", network,
				view.Network.UplinkName(c.Uplink), util.Clock(c.Since, time.Now()), c.Reason(),
				cutEffect(view, tr, &c, runs[at])))
		}
	}

	trip := func(l evidence.Latency) string {
		return fmt.Sprintf("%s %d ms", view.Network.Colos()[l.Colo].Name, l.RTT.Milliseconds())
	}
	for _, o := range view.Evidence.Overtakes {
		if o.Network == network && o.Nearest == tr.client.Region.Plain().Order()[0] {
			steps = append(steps, fmt.Sprintf("clients in %s measure %s since %s; %s", network,
				strings.Join(util.Map(o.Order, trip), ", "), util.Clock(o.Since, time.Now()),
				overtakeEffect(view, tr, &o)))
		}
	}

	if isResolver && len(steps) > 0 {
		steps = slices.Insert(steps, 0, fmt.Sprintf("the resolvers in %s mainly serve clients in %s", subnet, network))
	}
	return steps
}

// These texts explain why clients are not moved, although the beacon has measured a problem.
const (
	onlyReported = "they are not moved, because beacon.mode is report"
	overLimit    = "they are not moved, because of beacon.max_share"
)

// cutEffect explains how a cut (a client network that cannot reach an uplink) affects the answer. run must be in that
// uplink.
func cutEffect(view *View, tr *trace, c *evidence.Cut, run steering.Run) string {
	switch {
	case !view.MovesClients:
		return onlyReported
	case c.OverLimit:
		return overLimit
	case c.Ramp.Active() && tr.hasLeft(view)(run):
		return fmt.Sprintf("they return until %s, but not yet this client", util.Clock(c.Ramp.End, time.Now()))
	case c.Ramp.Active():
		return fmt.Sprintf("they return until %s, and this client is back", util.Clock(c.Ramp.End, time.Now()))
	case tr.hasLeft(view)(run):
		return "they are moved"
	}
	return "this answer ignores that: it has no other address in service, a pin or return=manual, or the node is alone"
}

// overtakeEffect explains how an overtake (a farther colo that clients measure as faster) affects the order of colos.
func overtakeEffect(view *View, tr *trace, o *evidence.Overtake) string {
	switch region := tr.client.Region; {
	case !view.MovesClients:
		return onlyReported
	case o.OverLimit:
		return overLimit
	case slices.Equal(region.Order(), region.Plain().Order()):
		return "the order stays, because the nets file comes first"
	case tr.set.Reach().Prepare(tr.client, view.Verdicts).Region != region:
		return "the order stays while a colo is full"
	}
	return "this order replaces that by distance"
}

// coloWithoutSpare returns the colo that was chosen before spare= was applied. spare=family may have replaced it in the
// answer.
func (tr *trace) coloWithoutSpare(view *View) steering.ColoIndex {
	if !tr.choice.Spare {
		return tr.choice.Colo
	}
	return tr.set.Reach().WithoutSpare().Choose(tr.client, view.Verdicts, view.Preempt).Colo
}

// spareReason explains how spare= has changed the choice. The caller appends the text to the reason for the choice.
func spareReason(view *View, tr *trace) string {
	reach := tr.set.Reach()
	if reach.Policy() == nil || reach.Policy().Spare == steering.SpareNone {
		return ""
	}

	own, near := uplinksGiven(view, reach, &tr.choice), reach.Policy().Spare == steering.SpareNear
	switch has, _ := reach.HasSpare(); {
	case !has:
		return "; spare= has no effect on these records: see leeward check and leeward status"
	case tr.choice.Spare && near:
		return fmt.Sprintf("; spare=near gives two addresses without a common upstream, on %s", own)
	case tr.choice.Spare:
		return fmt.Sprintf("; spare=family gives those on %s, and the other family through another upstream", own)
	case tr.choice.Row != steering.RowHealthy || tr.choice.Home:
		return ""
	case near:
		return "; spare=near adds nothing: the answer has several upstreams, or no other is usable and near enough"
	}
	return "; spare=family changes nothing: no other upstream is usable for this client"
}

// uplinksGiven lists the uplinks that have an address in an answer.
func uplinksGiven(view *View, reach *steering.Reach, c *steering.Choice) string {
	var names []string
	for run := range reach.Given(c, view.Verdicts) {
		if run.Uplink != steering.NoUplink {
			names = util.AppendNew(names, view.Network.UplinkName(run.Uplink))
		}
	}
	return strings.Join(names, " and ")
}
