package dnsserver

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"leeward/steering"
	"leeward/steering/geo"
)

// maxChoices limits how many steering choices are calculated for one RRset. If there are many regions, only some
// clients of each are sampled.
const maxChoices = 200_000

// flowSum adds up flows.
type flowSum struct {
	*comparison
	flows *Flows
	at    map[flowKey]int
	colos map[string]int
}

// flowKey contains the properties that all clients of a flow share.
type flowKey struct {
	region      *steering.Region
	now, before string
}

// gather adds up the flows of all clients.
func (w *flowSum) gather(reach *steering.Reach) {
	groups := w.groupsFor(reach)
	usual := steering.Slices
	if reach.Sliced() || w.now.Verdicts.Sliced() || w.then.Verdicts.Sliced() {
		usual = 1
		for len(groups)*steering.Slices/usual > maxChoices && usual < steering.Slices {
			usual++
		}
	}

	for _, group := range groups {
		step := usual
		if group.client.Region.Sliced() {
			step = min(step, steering.Slices/10) // a network returns in steps of ten slices
		}

		keys := (steering.Slices + step - 1) / step
		demand, share := w.demandShare(group)/float64(keys), group.share/float64(keys)
		for key := 0; key < steering.Slices; key += step {
			client := group.client
			client.Key = steering.Key(key)
			for _, t := range w.shifts(reach, client) {
				w.add(client, t, share*t.share, demand*t.share)
			}
		}
	}
}

// add adds clients to their flow. All these clients must get the same answer.
func (w *flowSum) add(client steering.Client, t shift, share, demand float64) {
	now, before := t.from, FlowEnd{}
	if w.flows.Compared {
		before = t.to
		if differentColos(before.Words, now.Words) {
			w.flows.Moved += share
			w.flows.MovedDemand += demand
		}
	}

	key := flowKey{client.Region.Plain(), now.Words, before.Words}
	i, known := w.at[key]
	if !known {
		i = len(w.flows.Flows)
		w.at[key] = i
		flow := Flow{Region: regionName(w.now.Network, key.region), Now: now}
		flow.setLocation(w.now.Map.Place(client.Region))
		if w.flows.Compared {
			flow.Before = &before
		}
		w.flows.Flows = append(w.flows.Flows, flow)
	}

	w.flows.Flows[i].ClientShare += share
	w.flows.Flows[i].DemandShare += demand

	for _, name := range slices.Concat(now.Colos, before.Colos) {
		if _, known := w.colos[name]; !known { // an address or host that is listed instead of a colo
			w.colos[name], w.flows.Colos = len(w.flows.Colos), append(w.flows.Colos, FlowColo{Name: name})
		}
	}

	for _, colo := range now.Colos {
		w.flows.Colos[w.colos[colo]].Now += share / float64(len(now.Colos))
		w.flows.Colos[w.colos[colo]].NowDemand += demand / float64(len(now.Colos))
	}
	for _, colo := range before.Colos {
		w.flows.Colos[w.colos[colo]].Before += share / float64(len(before.Colos))
		w.flows.Colos[w.colos[colo]].BeforeDemand += demand / float64(len(before.Colos))
	}
}

// setLocation sets the location of a flow if it is known.
func (f *Flow) setLocation(at steering.Location, ok bool) {
	if ok {
		f.Location = &ExplainedLocation{tenthDegree(at.Lat), tenthDegree(at.Lon)}
	}
}

// tenthDegree rounds to a tenth of a degree, which is about ten kilometres.
func tenthDegree(x float64) float64 { return math.Round(10*x) / 10 }

// maxFlows is the number of flows that a map can show.
const maxFlows = 200

// weight returns the importance of a flow: its share of the clients or of the demand, whichever is larger.
func (f *Flow) weight() float64 { return max(f.ClientShare, f.DemandShare) }

// sort puts the largest flows first.
func (f *Flows) sort() {
	slices.SortStableFunc(f.Flows, func(a, b Flow) int {
		return cmp.Or(
			cmp.Compare(b.weight(), a.weight()),
			strings.Compare(a.Region, b.Region),
			strings.Compare(a.Now.Words, b.Now.Words),
		)
	})
}

// limit removes flows without clients, and reduces the rest to maxFlows. If there are more, it keeps the largest
// maxFlows/2, and merges the others that lead to the same colos. If there are still too many, it removes the smallest
// and counts them.
func (f *Flows) limit() {
	f.Flows = slices.DeleteFunc(f.Flows, func(f Flow) bool { return f.weight() == 0 })
	f.sort()

	if len(f.Flows) > maxFlows {
		f.Flows = append(f.Flows[:maxFlows/2:maxFlows/2], mergeByRoute(f.Flows[maxFlows/2:])...)
		f.sort()
	}

	for len(f.Flows) > maxFlows {
		last := len(f.Flows) - 1
		f.LeftOut += f.Flows[last].ClientShare
		f.LeftOutOf++
		f.Flows = f.Flows[:last]
	}
}

// mergeByRoute merges flows that lead to the same colos.
func mergeByRoute(flows []Flow) (list []Flow) {
	type route struct{ now, before string }
	at, middles, merged := map[route]int{}, []geo.Middle{}, []int{}
	for i := range flows {
		flow := &flows[i]
		r := route{now: flow.Now.Words}
		if flow.Before != nil {
			r.before = flow.Before.Words
		}

		n, known := at[r]
		if !known {
			n = len(list)
			at[r] = n
			list = append(list, Flow{Now: flow.Now, Before: flow.Before})
			middles, merged = append(middles, geo.Middle{}), append(merged, 0)
		}

		merged[n]++
		list[n].ClientShare += flow.ClientShare
		list[n].DemandShare += flow.DemandShare
		if flow.Location != nil {
			middles[n].Add(steering.Location(*flow.Location), flow.weight())
		}
	}

	for n := range list {
		list[n].Region = fmt.Sprintf("%d smaller regions", merged[n])
		list[n].setLocation(middles[n].Location())
	}
	return list
}
