package dnsserver

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

// explainAddresses explains the answer for an RRset that is steered by address.
func (e *Explanation) explainAddresses(view *View, tr *trace) {
	reach, v := tr.set.Reach(), view.Verdicts
	if _, _, sender := reach.Needs(); sender {
		e.Steps = append(e.Steps,
			fmt.Sprintf("only= looks at the sender of the query, here %s, and never at a client subnet; "+
				"to assume another sender, give its address as the client", tr.client.Sender))
	}

	outcomes, passed := reach.Outcomes(tr.client, v, view.Preempt), true
	var given []string
	for _, colo := range reach.Order(reach.Prepare(tr.client, v)) {
		for _, run := range util.Filter(reach.Runs(), func(run steering.Run) bool { return run.Colo == colo }) {
			verdict, restriction := v.On(reach, run), reach.Restriction(run, tr.client, v)
			if tr.hasLeft(view)(run) {
				restriction = cmp.Or(restriction, tr.cutOff())
			}
			a := ExplainedAddress{
				Address: reach.Label(run),
				Source:  reach.Services()[run.From].Source(),
				Verdict: verdict.State,
				Reason:  cmp.Or(restriction, tr.reason(verdict)),
			}

			for _, o := range outcomes {
				if o.Row < steering.RowFallback && o.Gives(&run, v) {
					a.Share += o.Share
				}
			}

			switch {
			case a.Share > 0 && tr.choice.Gives(&run, v):
				given, passed = append(given, a.Address), false
			case a.Share > 0:
			case restriction != "":
				e.Steps = append(e.Steps, fmt.Sprintf("%s is passed over: %s", a.Address, restriction))
			case verdict.State > steering.Up:
				e.Steps = append(e.Steps, fmt.Sprintf("%s is %s: %s", a.Address, verdict.State, tr.reason(verdict)))
			case passed && reach.Back(colo, v) < steering.Slices:
				e.Steps = append(e.Steps,
					fmt.Sprintf("%s is passed over: its clients return gradually, and %d %% are back",
						a.Address, reach.Back(colo, v)))
			}

			e.Addresses = append(e.Addresses, a)
		}
	}

	for _, source := range reach.Policy().UnlistedSources() {
		e.Steps = append(e.Steps, fmt.Sprintf("source %s gets no clients: the policy does not list it", source))
	}

	e.Reason = addressReason(tr, strings.Join(given, ", "),
		slices.ContainsFunc(e.Addresses, func(a ExplainedAddress) bool { return a.Verdict <= steering.AtRisk }))
	if len(outcomes) > 1 {
		e.Reason += fmt.Sprintf("; drawn by weight among %d %s, for each query",
			len(outcomes), plural(unit(reach.HasHosts(), true)))
	}
}

// addressReason explains why the answer has the addresses in given. anyUp is true if the verdict on any address is up
// or at risk.
func addressReason(tr *trace, given string, anyUp bool) string {
	p, what := tr.set.Reach().Policy(), unit(tr.set.Reach().HasHosts(), true)
	none := "no " + what + " is in service"
	if anyUp {
		none = "the policy leaves no " + what + " in service for this client"
	}

	why := addressOrderTexts[p.Kind]
	switch _, pin := p.Pin(tr.client.Origin); {
	case tr.choice.Row == steering.RowFallback:
		return none + ": the fallback of the policy answers"
	case tr.choice.Row == steering.RowClosed:
		return none + ", so the answer is empty"
	case tr.choice.Row == steering.RowDrained:
		why = "drained but up, and nothing else is in service"
	case tr.choice.Row > steering.RowDrained:
		why = "the last resort, because " + none
	case tr.choice.Home:
		why = "in this node's colo, and the node is blind and alone"
	case tr.choice.Lossy():
		why = "it works only in part, but nothing is better"
	case tr.choice.Spare:
		why = "in service"
	case len(tr.choice.Picks()) > 0:
		why = fmt.Sprintf("%d of the addresses in service, by count=", len(tr.choice.Picks()))
	case pin != "":
		why = "the first choice in service, beginning with the pin " + pin
	case p.HasHosts():
		why = cmp.Or(hostOrderTexts[p.Kind], why)
	}

	return fmt.Sprintf("the answer is %s: %s", given, why)
}

var addressOrderTexts = map[steering.PolicyKind]string{
	steering.PolicyNearest:  "in service, and no other is known to be nearer",
	steering.PolicyFailover: "the first of order= that is in service",
	steering.PolicyWeighted: "in service, and chosen by weight=",
	steering.PolicySpread:   "in service, and chosen by the client's prefix",
	steering.PolicyAll:      "all addresses in service",
}

// hostOrderTexts says, for each kind of policy, why a host was chosen. Kinds without an entry use the text for
// addresses.
var hostOrderTexts = map[steering.PolicyKind]string{
	steering.PolicyNearest:  "in service, and no other is known to be nearer",
	steering.PolicyFailover: "the first choice in service, in the order of the policy",
	steering.PolicyAll:      "one of the hosts in service",
}
