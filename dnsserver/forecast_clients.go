package dnsserver

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/geo"
	"leeward/zones"
)

// clientGroup is a set of clients that get the same answers if they are in the same slice (see steering.Slices).
type clientGroup struct {
	client steering.Client
	share  float64
}

// clientGroups caches the groups of a client map. With a large database, calculating the groups takes some tenths of a
// second.
type clientGroups struct {
	mu    sync.Mutex
	of    *geo.Map
	lists map[steering.Traits][]clientGroup
}

// list divides all clients into groups, and always returns these in the same order. The clients in a group have the
// same region, and the same values for the traits in key.
func (c *clientGroups) list(m *geo.Map, key steering.Traits) []clientGroup {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.of != m {
		c.of, c.lists = m, map[steering.Traits][]clientGroup{}
	}

	if c.lists[key] == nil {
		var list []clientGroup
		for class, share := range m.SharesBy(key) {
			list = append(list,
				clientGroup{steering.Client{Region: class.Region, Origin: class.Origin, At: class.At}, share})
		}

		seen := map[*steering.Region]bool{}
		for _, s := range list {
			seen[s.client.Region] = true
		}
		for _, r := range m.Regions() {
			if !seen[r] { // the region has only IPv6 clients, and their share is unknown
				list = append(list, clientGroup{client: steering.Client{Region: r}})
			}
		}

		slices.SortFunc(list, func(a, b clientGroup) int {
			x, y := a.client, b.client
			return cmp.Or(
				cmp.Compare(b.share, a.share),
				slices.Compare(x.Region.Order(), y.Region.Order()),
				strings.Compare(x.Origin.Country.String(), y.Origin.Country.String()),
				cmp.Compare(x.Origin.ASN, y.Origin.ASN),
			)
		})
		c.lists[key] = list
	}
	return c.lists[key]
}

// clientGroups returns the groups of all clients.
func (w *comparison) clientGroups(by steering.Traits) []clientGroup {
	return w.groups.list(w.now.Map, by)
}

// demandShare returns the share of recent queries that come from a group of clients. It assumes that all clients of a
// region send equally many queries, whether or not they have a detour.
func (w *comparison) demandShare(s clientGroup) float64 {
	if len(w.regionShares) == 0 {
		for _, group := range w.clientGroups(0) {
			w.regionShares[group.client.Region.Plain()] += group.share
		}
	}

	rate, all := w.now.Verdicts.Demand(s.client.Region)
	switch regionShare := w.regionShares[s.client.Region.Plain()]; {
	case all == 0, regionShare == 0 && s.client.Region != s.client.Region.Plain():
		return 0
	case regionShare == 0:
		return rate / all
	default:
		return rate / all * s.share / regionShare
	}
}

// totalDemand returns the sum of all demand shares. This is 1, or 0 if the recent demand is unknown.
func (w *comparison) totalDemand() float64 {
	if _, all := w.now.Verdicts.Demand(w.now.Map.Regions()[0]); all > 0 {
		return 1
	}
	return 0
}

// groupsKey identifies the groups of clients that a policy distinguishes.
type groupsKey struct {
	policy *steering.Policy
	by     steering.Traits
}

// groupsFor divides the clients into groups that can get different answers for an RRset. Groups differ in their region,
// in their location, or in the pin of the policy that matches them.
func (w *comparison) groupsFor(reach *steering.Reach) []clientGroup {
	by, p := reach.ClientTraits(), reach.Policy()
	if by&^steering.TraitLocation == 0 {
		return w.clientGroups(by)
	}
	if list := w.pinnedGroups[groupsKey{p, by}]; list != nil {
		return list
	}

	type pinned struct {
		region *steering.Region
		pin    int
		at     steering.Point
	}

	at := map[pinned]int{}
	var list []clientGroup
	for _, s := range w.clientGroups(by) {
		pin, _ := p.Pin(s.client.Origin)
		key := pinned{s.client.Region, pin, s.client.At}
		i, known := at[key]
		if !known {
			i = len(list)
			at[key] = i
			list = append(list, clientGroup{client: s.client})
		}
		list[i].share += s.share
	}

	w.pinnedGroups[groupsKey{p, by}] = list
	return list
}

// client compares the answers of one client.
func (w *comparison) client(subnet netip.Prefix) *ForecastClient {
	f := &ForecastClient{Address: subnet.String(), Answers: []ForecastAnswer{}}
	region, depth := w.now.Map.Lookup(subnet.Addr())
	client := steering.Client{Region: region, Sender: subnet.Addr()}
	client.Key, _ = steering.KeyOf(subnet.Addr(), depth)
	w.now.lookUp(subnet.Addr(), ^steering.Traits(0), nil, &client)

	for _, sets := range w.sets {
		for _, set := range sets {
			before, after := answerOf(w.now, set, client), answerOf(w.then, set, client)
			if slices.Equal(before, after) {
				f.Same++
			} else {
				f.Answers = append(f.Answers,
					ForecastAnswer{set.Owner.String(), zones.TypeName(set.Type), before, after})
			}
		}
	}

	slices.SortFunc(f.Answers, func(a, b ForecastAnswer) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Type, b.Type))
	})
	f.Answers = f.Answers[:min(len(f.Answers), maxClientsAnswers)]
	return f
}

// answerOf returns the addresses, or the fallback name, that a client can get for an RRset.
func answerOf(v *View, set *zones.RRset, client steering.Client) []string {
	reach := set.Reach()
	list := []string{}
	for _, c := range reach.Outcomes(client, v.Verdicts, v.Preempt) {
		if c.Row == steering.RowFallback && reach.Policy().FallbackName != nil {
			return append(list, zones.Name(reach.Policy().FallbackName).String())
		}
		if c.Row == steering.RowFallback && reach.HasHosts() {
			return util.Map(reach.Policy().Fallback, netip.Addr.String)
		}

		for run := range reach.Given(&c.Choice, v.Verdicts) {
			list = append(list, addressesIn(set, run)...)
		}
	}
	return list
}
