package dnsserver

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

// explainSteered explains a steered answer.
func (e *Explanation) explainSteered(view *View, tr *trace, addr netip.Addr) {
	n, region := view.Network, tr.client.Region
	first := steering.Colo{Name: "nowhere"}
	if len(region.Order()) > 0 {
		first = n.Colos()[region.Order()[0]]
	}

	from := first.Location
	located := fmt.Sprintf("the location of client %s is unknown (%s): distances are from %s",
		e.Client.Address, e.Client.LocatedBy, first.Name)
	if at := e.Client.Location; at != nil {
		from = steering.Location{Lat: at.Lat, Lon: at.Lon}
		located = fmt.Sprintf("client %s is located by %s: %.2f, %.2f",
			e.Client.Address, e.Client.LocatedBy, from.Lat, from.Lon)
	}

	e.Row = int(tr.choice.Row)
	e.Region = regionName(n, region)
	switch reach := tr.set.Reach(); {
	case reach.ByAddress() && !reach.Spans():
	case !reach.InColos() && e.Client.Location == nil:
		e.Steps = append(e.Steps, fmt.Sprintf("the location of client %s is unknown", e.Client.Address))
	default:
		e.Steps = append(e.Steps, located)
	}

	if p := tr.set.Reach().Policy(); p != nil {
		e.Steps = append(e.Steps, "its policy is "+p.Text)
		if p.ByAddress() && len(n.Colos()) > 0 {
			e.Steps = append(e.Steps, "the policy steers each address on its own, also outside all colos, because "+
				p.WhyByAddress())
		}
		if _, pin := p.Pin(tr.client.Origin); pin != "" {
			e.Steps = append(e.Steps, "the policy pins the client: "+pin)
		}
	}
	e.Steps = append(e.Steps, detourSteps(view, tr, addr)...)
	partial := view.Verdicts.MovedBy(&tr.choice)
	for _, place := range partial {
		e.Steps = append(e.Steps, fmt.Sprintf("%s is drained for some clients, and this is one of them", place))
	}

	chosen := tr.coloWithoutSpare(view)
	nearer := !tr.choice.Home && !tr.set.Reach().ByAddress() && !tr.set.Reach().FollowsIPv4()
	for _, colo := range tr.set.Reach().Order(tr.set.Reach().Prepare(tr.client, view.Verdicts)) {
		nearer = nearer && !tr.choice.All && colo != chosen
		ex := explainColo(view, tr, colo, from)
		if nearer {
			e.Steps = append(e.Steps, ex.passedOver(view, tr, colo)...)
		}
		e.Colos = append(e.Colos, ex)
	}

	name := tr.set.Reach().NameOf(n, tr.choice.Colo)
	e.Colo, e.Reason = name, policyReason(view, tr, tr.set.Reach().NameOf(n, chosen))
	if tr.choice.Home {
		e.Reason = fmt.Sprintf("%s is this node's colo, and the node is blind and alone: "+
			"clients that reach the node can reach its colo (row %d)", name, e.Row)
	}
	if tr.set.Reach().ByAddress() {
		e.explainAddresses(view, tr)
	}

	if reason := familyReason(view, tr); reason != "" {
		e.Reason = reason
	}
	if slices.ContainsFunc(tr.set.Reach().Runs(), tr.hasLeft(view)) {
		e.Reason += ", among those that are open to this client"
	}
	if partial != nil {
		e.Reason += ", skipping the targets that are drained for this client"
	}
	e.Reason += spareReason(view, tr)
	e.TTLReason = ttlReason(view, tr)
}

// familyReason explains an AAAA answer that follows the choice for the A records. For other answers it returns "".
func familyReason(view *View, tr *trace) string {
	reach := tr.set.Reach().WithoutSpare()
	if !reach.FollowsIPv4() {
		if tr.choice.OnlyIPv4 {
			return "no IPv6 address is in service, so the answer is empty, and clients use IPv4"
		}
		return ""
	}

	four := reach.OtherFamily()
	lead := four.Choose(tr.client, view.Verdicts, view.Preempt)
	switch server := four.NameOf(view.Network, lead.Colo); {
	case tr.choice.OnlyIPv4:
		return fmt.Sprintf("A gives %s, which has no IPv6 address in service: the answer is empty, and clients use IPv4",
			server)
	case tr.choice.Lossy(): // the usual reason explains this case
	case tr.choice.Row == steering.RowHealthy && lead.Row == steering.RowHealthy && reach.ByAddress():
		return fmt.Sprintf("the answer is %s: in service, and A gives the same server (%s)",
			reach.NameOf(view.Network, tr.choice.Colo), server)
	case tr.choice.Row == steering.RowHealthy && lead.Row == steering.RowHealthy:
		return server + " is in service, and A gives the same colo"
	}
	return ""
}

// passedOver explains why the client is not sent to colo, although colo is nearer than the chosen one.
func (c *ExplainedColo) passedOver(view *View, tr *trace, colo steering.ColoIndex) (steps []string) {
	runs := util.Filter(tr.set.Reach().Runs(), func(run steering.Run) bool { return run.Colo == colo })
	if util.Count(runs, tr.hasLeft(view)) == len(runs) {
		return []string{fmt.Sprintf("%s (%.0f km) is passed over: %s", c.Name, c.Km, tr.cutOff())}
	}

	if c.Ramp != nil && c.Row == int(steering.RowHealthy) && c.Ramp.Slice >= c.Ramp.Back {
		c.Ramp.PassedOver = true
		return []string{fmt.Sprintf("%s (%.0f km) is passed over: its clients are returning, "+
			"%d %% are back, and this client returns at %d %%",
			c.Name, c.Km, c.Ramp.Back*100/steering.Slices, (c.Ramp.Slice+1)*100/steering.Slices)}
	}

	if c.Row == int(steering.RowHealthy) && int(colo) < len(view.Network.Colos()) &&
		tr.set.Reach().Full(tr.client, view.Verdicts, colo) {
		d := view.Verdicts.Demands()[colo]
		why := fmt.Sprintf("it is full, with %.4g answers a second", d.Demand)
		if d.Shed > 0 {
			why = fmt.Sprintf("its load is high, and %d %% of its clients are sent elsewhere", d.Shed)
		}
		if tr.sees != nil {
			why = "it is full"
		}
		return []string{fmt.Sprintf("%s (%.0f km) is passed over: %s", c.Name, c.Km, why)}
	}

	better := ""
	if c.Row == int(steering.RowHealthy) {
		better = "; another colo has a better uplink"
	}
	for i, u := range c.Uplinks {
		if tr.hasLeft(view)(runs[i]) {
			uplink := view.Network.UplinkName(runs[i].Uplink)
			steps = append(steps, fmt.Sprintf("%s is passed over: %s", uplink, tr.cutOff()))
			continue
		}
		steps = append(steps, fmt.Sprintf("%s (%.0f km) is passed over: %s %s: %s%s",
			c.Name, c.Km, strings.Join(u.Upstreams, "+"), u.Verdict, u.Reason, better))
	}
	return steps
}

// ttlReason explains the TTL of a steered answer, and what may change soon.
func ttlReason(view *View, tr *trace) string {
	bounds, by := tr.set.Reach().TTL(view.TTL), ""
	if bounds != view.TTL {
		by = " (from its policy)"
	}

	if tr.choice.Settled {
		return fmt.Sprintf("the lower of the record's %d and ttl.max %d%s", tr.ttl, bounds.Max, by)
	}

	reason := fmt.Sprintf("the lower of the record's %d and ttl.min %d%s: the answer may change soon",
		tr.ttl, bounds.Min, by)
	if tr.client.Region.Sliced() || slices.ContainsFunc(tr.set.Reach().Runs(), tr.hasLeft(view)) {
		reason += "; the client has a detour"
	}
	if tr.choice.Home {
		reason += "; this node is blind and alone"
	}

	switch {
	case tr.choice.Row == steering.RowHealthy || tr.choice.Row > steering.RowNearest:
	case tr.set.Reach().ByAddress():
		reason += "; no " + unit(tr.set.Reach().HasHosts(), true) + " is in service"
	default:
		reason += fmt.Sprintf("; no colo is in service (row %d)", tr.choice.Row)
	}

	for _, run := range tr.set.Reach().Unsettled(tr.client, view.Verdicts, tr.choice) {
		reason += "; " + nameOfRun(view, tr, run) + ": " + reasonOf(view, tr, run)
	}
	return reason
}

// nameOfRun returns the label of a group of records in explanations: their address if the RRset is steered by address,
// and otherwise their uplink.
func nameOfRun(view *View, tr *trace, run steering.Run) string {
	if reach := tr.set.Reach(); reach.ByAddress() {
		return reach.Label(run)
	}
	return view.Network.UplinkName(run.Uplink)
}

// policyReason explains the choice of the colo.
func policyReason(view *View, tr *trace, colo string) string {
	row, kind := tr.choice.Row, steering.PolicyNearest
	if p := tr.set.Reach().Policy(); p != nil {
		kind = p.Kind
	}

	switch {
	case row == steering.RowFallback:
		return "none of its colos is in service: the fallback of the policy answers"
	case row == steering.RowClosed:
		return "none of its colos is in service, and the policy then gives no address (empty=closed)"
	case len(tr.choice.Picks()) > 0 && !tr.choice.Spare:
		return countReason(view, tr)
	case kind == steering.PolicyAll:
		return fmt.Sprintf("its policy selects every colo with an address on an uplink that is %s (row %d)",
			rowConditions[row], row)
	}

	standing := orderTexts[kind]
	if _, pin := tr.set.Reach().Policy().Pin(tr.client.Origin); pin != "" {
		standing = "the first colo (pin " + pin + ")"
	}
	return fmt.Sprintf("%s is %s with an address on an uplink that is %s (row %d)",
		colo, standing, rowConditions[row], row)
}

// countReason explains which addresses were chosen, for a policy with count=.
func countReason(view *View, tr *trace) string {
	var colos, upstreams []string
	apart := "no two of them share an upstream"
	for run := range tr.set.Reach().Given(&tr.choice, view.Verdicts) {
		if name := tr.set.Reach().NameOf(view.Network, run.Colo); !slices.Contains(colos, name) {
			colos = append(colos, name)
		}
		for _, name := range view.Network.UpstreamsOf(run.Uplink) {
			if slices.Contains(upstreams, name) {
				apart = "some share an upstream, because no others are left"
			}
			upstreams = append(upstreams, name)
		}
	}

	row := tr.choice.Row
	return fmt.Sprintf("its policy selects %d of the addresses on uplinks that are %s (row %d), in %s: %s",
		len(tr.choice.Picks()), rowConditions[row], row, strings.Join(colos, ", "), apart)
}

var orderTexts = map[steering.PolicyKind]string{
	steering.PolicyNearest:  "the nearest colo",
	steering.PolicyFailover: "the first colo of order=",
	steering.PolicyWeighted: "the first colo for the client's prefix by weight=",
	steering.PolicySpread:   "the first colo for the client's prefix",
}

var rowConditions = map[steering.Row]string{
	steering.RowHealthy:  "up or at risk",
	steering.RowDrained:  "drained but not measured down, because no other is left",
	steering.RowFailOpen: "down but not drained, because all are down",
	steering.RowNearest:  "up or not, because all are drained and down",
}

// explainColo describes a colo, with the uplinks and addresses of the RRset there.
func explainColo(view *View, tr *trace, colo steering.ColoIndex, from steering.Location) ExplainedColo {
	n, set := view.Network, tr.set
	c := ExplainedColo{Name: set.Reach().NameOf(n, colo),
		Uplinks: []ExplainedUplink{}, Addresses: []string{}, Row: int(set.Reach().RowOf(colo, view.Verdicts))}
	if int(colo) < len(n.Colos()) {
		c.Km = math.Round(from.Km(n.Colos()[colo].Location))
	}
	if back := set.Reach().Back(colo, view.Verdicts); back < steering.Slices {
		c.Ramp = &ExplainedRamp{Back: back, Slice: int(tr.client.Key.Slice())}
	}

	for _, run := range set.Reach().Runs() {
		if run.Colo != colo {
			continue
		}
		if int(colo) >= len(n.Colos()) && from != (steering.Location{}) {
			c.Km = kmToAddress(view, set.Reach(), run, from)
		}

		c.Uplinks = append(c.Uplinks, ExplainedUplink{append([]string{}, n.UpstreamsOf(run.Uplink)...),
			view.Verdicts.On(set.Reach(), run).State, reasonOf(view, tr, run)})
		c.Addresses = append(c.Addresses, addressesIn(set, run)...)
	}
	return c
}

// kmToAddress returns the distance in kilometres to the address or host in run, or 0 if its location is not known.
func kmToAddress(view *View, reach *steering.Reach, run steering.Run, from steering.Location) float64 {
	at, known := view.Verdicts.SiteOf(run.Service()).At.Location()
	if run.Uplink != steering.NoUplink {
		at, known = view.Network.Colos()[view.Network.ColoOf(run.Uplink)].Location, true
	} else if reach.Host(run) == "" {
		at, known = view.Map.Site(reach.Address(run)).At.Location()
	}

	if !known {
		return 0
	}
	return math.Round(from.Km(at))
}

// reasonOf explains why the addresses in run count as up or down. Their uplink and the policy's check each have a
// verdict, and the worse one gives the reason.
func reasonOf(view *View, tr *trace, run steering.Run) string {
	verdict := view.Verdicts.On(tr.set.Reach(), run)
	if run.Service() != 0 && verdict == view.Verdicts.OfService(run.Service()) {
		return "check " + tr.set.Reach().Policy().Check + ": " + tr.reason(verdict)
	}
	return tr.reason(verdict)
}

// regionName describes a region by its colos in order, but lists at most eight.
func regionName(n *steering.Network, r *steering.Region) string {
	const shown = 8
	var names []string
	for i, colo := range r.Order() {
		if i == shown {
			return fmt.Sprintf("%s and %d more", strings.Join(names, " "), len(r.Order())-shown)
		}
		names = append(names, n.Colos()[colo].Name)
	}
	return strings.Join(names, " ")
}

// reason returns the evidence for a verdict. Customers get only its public part.
func (tr *trace) reason(v *steering.Verdict) string {
	if tr.sees != nil {
		return v.PublicReason()
	}
	return v.Reason
}
