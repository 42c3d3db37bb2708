package evidence

import (
	"cmp"
	"net/netip"
	"slices"

	"leeward/internal/util"
	"leeward/steering"
)

// listCuts lists the cuts that are in force, or whose clients are still returning.
func (j *judge) listCuts() {
	zone := j.Now.Location()
	for i := range j.decisions {
		d := &j.decisions[i]
		if d.kind != kindScript || !d.holds(j.now) && (j.Ramp <= 0 || j.now >= d.end().add(j.Ramp)) {
			continue
		}

		cut := Cut{
			Network: steering.ClientNetwork(d.owner),
			Uplink:  steering.UplinkIndex(d.index),
			Source:  d.source,
			Lossy:   d.lossy,
			Failed:  int(d.failed),
			Tried:   int(d.tried),
			Share:   float64(d.share) / million,
			Since:   d.since.in(zone),
			Expires: d.end().in(zone),
		}

		if !d.holds(j.now) {
			back := steering.Slices * max(j.now.sub(d.end()), 0) / j.Ramp
			cut.Ramp = steering.Ramp{Start: cut.Expires, End: cut.Expires.Add(j.Ramp), Back: uint8(back)}
		}
		j.v.Cuts = append(j.v.Cuts, cut)
	}
}

// listOvertakes lists the overtakes. Colos that overtake the same nearest colo for the same network share one entry,
// with the fastest colo first.
func (j *judge) listOvertakes() {
	found := util.Filter(j.decisions, func(d decision) bool { return d.kind == kindLatency && d.holds(j.now) })

	slices.SortStableFunc(found, func(a, b decision) int {
		byGain := cmp.Compare(gain(uint32(b.value)), gain(uint32(a.value)))
		return cmp.Or(cmp.Compare(a.owner, b.owner), cmp.Compare(a.nearest, b.nearest), byGain)
	})

	for i, d := range found {
		nearest, other := roundTrips(uint32(d.value))
		since := d.since.in(j.Now.Location())
		if i == 0 || d.owner != found[i-1].owner || d.nearest != found[i-1].nearest {
			o := Overtake{Network: steering.ClientNetwork(d.owner), Nearest: d.nearest, Since: since}
			o.Order = []Latency{{d.nearest, nearest}}
			j.v.Overtakes = append(j.v.Overtakes, o)
		}

		o := &j.v.Overtakes[len(j.v.Overtakes)-1]
		o.Order = slices.Insert(o.Order, len(o.Order)-1, Latency{steering.ColoIndex(d.index), other})
		o.Share = max(o.Share, float64(d.share)/million)
		if since.Before(o.Since) {
			o.Since = since
		}
	}
}

// limit sets OverLimit on the cuts and overtakes that would raise the share of detoured clients above MaxShare. Each
// client network counts once, with its largest share. The shares come from the decisions, so all nodes agree.
func (j *judge) limit() {
	type claim struct {
		since   int64
		network steering.ClientNetwork
		share   float64
		over    *bool
	}

	claims := make([]claim, 0, len(j.v.Cuts)+len(j.v.Overtakes))
	for i := range j.v.Cuts {
		c := &j.v.Cuts[i]
		claims = append(claims, claim{c.Since.UnixMilli(), c.Network, c.Share, &c.OverLimit})
	}

	for i := range j.v.Overtakes {
		o := &j.v.Overtakes[i]
		claims = append(claims, claim{o.Since.UnixMilli(), o.Network, o.Share, &o.OverLimit})
	}

	older := func(a, b claim) int { return cmp.Compare(a.since, b.since) }
	slices.SortStableFunc(claims[:len(j.v.Cuts)], older)
	slices.SortStableFunc(claims[len(j.v.Cuts):], older)

	granted := make(map[steering.ClientNetwork]float64, len(claims))
	for _, c := range claims {
		more := max(c.share-granted[c.network], 0)
		if *c.over = j.MaxShare <= 0 || j.MaxShare < 1 && j.v.Share+more > j.MaxShare+1e-9; !*c.over {
			granted[c.network] += more
			j.v.Share = min(j.v.Share+more, 1)
		}
	}
}

// listResolvers adds to j.v.Resolvers the resolvers that a cut or an overtake affects. It considers only those on which
// judgeResolvers has decided. A resolver is affected through the network that it serves, or through the network that
// contains its address.
func (j *judge) listResolvers() {
	for i := range j.decisions {
		d := &j.decisions[i]
		network := steering.ClientNetwork(d.value)
		if d.kind == kindResolver && d.holds(j.now) && (j.v.lists(network) || j.v.lists(j.home(d.owner))) {
			if j.v.Resolvers == nil {
				j.v.Resolvers = map[netip.Prefix]steering.ClientNetwork{}
			}
			j.v.Resolvers[d.owner.subnet()] = network
		}
	}
}

func (v *Verdicts) lists(network steering.ClientNetwork) bool {
	_, overtake := slices.BinarySearchFunc(v.Overtakes, network, func(o Overtake, n steering.ClientNetwork) int {
		return cmp.Compare(o.Network, n)
	})
	return len(v.CutsOf(network)) > 0 || overtake
}
