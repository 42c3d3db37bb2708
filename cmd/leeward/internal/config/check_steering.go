package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

func (k checker) steering() {
	s := &k.c.Steering
	if s.TTL.Min > s.TTL.Max && k.clean("steering.ttl") {
		path := "steering.ttl.min"
		if !k.isSet(path) {
			path = "steering.ttl.max"
		}
		k.badKey(path, "ttl.min (%s) is more than ttl.max (%s)",
			time.Duration(s.TTL.Min)*time.Second, time.Duration(s.TTL.Max)*time.Second)
	}
	k.geo()
	if k.c.Network == nil || !k.clean("steering.witnesses") {
		return
	}
	for i, w := range s.Witnesses {
		k.witness(i, w)
	}
	if k.clean("steering.witnesses") && len(s.Witnesses) > 0 {
		k.addWitnesses()
	}
}

// addWitnesses adds the witnesses to the network. It warns of upstreams without a witness, because a node that reaches only such an
// upstream counts as cut off.
func (k checker) addWitnesses() {
	convert := func(w Witness) steering.Witness { return steering.NewWitness(w.Upstream, w.Address) }
	witnesses := util.Map(k.c.Steering.Witnesses, convert)
	for _, upstream := range k.c.Network.Upstreams() {
		if !slices.ContainsFunc(witnesses, func(w steering.Witness) bool { return w.Upstream == upstream || w.Upstream == "" }) {
			k.warnKey("steering.witnesses", "no witness is reached through %s: list one for each upstream", upstream)
		}
	}
	if network, err := steering.NewNetwork(k.c.Colos, k.c.Check, witnesses...); err == nil { // the same colos were valid before
		if network, err = network.WithChecks(k.c.checksByName()); err == nil {
			k.c.Network = network
		}
	}
}

// ownWitnesses warns of witnesses that are no other hosts. It refuses none, because release 0.3 accepts them.
func (k checker) ownWitnesses(o Options) {
	if !k.clean("steering.witnesses") {
		return
	}

	for i, w := range k.c.Steering.Witnesses {
		addr, why := w.Address.Addr(), ""
		has := func(n ListedNode) bool { return slices.Contains(n.Addresses, addr) }
		switch {
		case k.c.Cluster != nil && slices.ContainsFunc(k.c.Cluster.Nodes, has):
			why = "is in cluster.nodes, so it is ignored"
		case addr.IsLoopback() || o.hasAddress(addr):
			why = "is this host, so it cannot show whether the node is cut off"
		default:
			continue
		}
		k.c.OwnWitnesses = append(k.c.OwnWitnesses, fmt.Sprintf("witness %s %s", addr, why))
		k.warnKey(item("steering.witnesses", i)+".address", "%s %s: choose a host that is none of your servers", addr, why)
	}
}

// geo sets the default location of clients, for those that no file locates.
//
//	lat    lon    location
//	set    set    as set
//	set    -      error
//	-      set    error
//	-      -      the location of the first colo
func (k checker) geo() {
	const path = "steering.geo.default"
	lat, lon := k.isSet(path+".lat"), k.isSet(path+".lon")
	switch {
	case !k.clean(path) || lat && lon:
	case lat:
		k.badKey(path+".lat", "requires lon, too")
	case lon:
		k.badKey(path+".lon", "requires lat, too")
	case len(k.c.Colos) > 0:
		k.c.Steering.Geo.Default = k.c.Colos[0].Location
	}
}

// witness checks a witness.
//
//	upstream    address                  result
//	none        any                      as for a known one
//	unknown     any                      error with the nearest name
//	known       in an uplink's prefix    error: it would fail with the uplink
//	known       listed before            error
//	known       other                    valid
func (k checker) witness(i int, w Witness) {
	path, network := item("steering.witnesses", i), k.c.Network
	if upstreams := network.Upstreams(); w.Upstream != "" && !slices.Contains(upstreams, w.Upstream) {
		if len(upstreams) == 0 {
			k.badKey(path+".upstream", "there is no upstream %q: colos is empty, so leave this key out", w.Upstream)
			return
		}
		k.badKey(path+".upstream", "there is no upstream %q%s", w.Upstream, util.Hint(w.Upstream, upstreams))
		return
	}
	if u := network.UplinkOf(w.Address.Addr()); u != steering.NoUplink {
		k.badKey(path+".address", "%s is in a prefix of %s: witnesses must be outside your network", w.Address.Addr(), network.UplinkName(u))
		return
	}
	if slices.Contains(k.c.Steering.Witnesses[:i], w) {
		k.badKey(path, "%s is listed twice", strings.TrimSuffix(w.Address.String()+" through "+w.Upstream, " through "))
	}
}
