package manage

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/steering"
)

// drains returns the drains that the new addresses need. What keeps visitors away from a server belongs to its
// addresses, so without these drains they would go back at once, perhaps to old data.
func (m move) drains() (list []api.DrainRequest) {
	for _, old := range slices.SortedFunc(maps.Keys(m.to), netip.Addr.Compare) {
		next := m.to[old]
		if !next.IsValid() || next == old || len(m.overridesOf(next)) > 0 {
			continue
		}

		for _, r := range m.keepingAwayFrom(old) {
			r.Target, r.Force, r.Ahead = string(steering.PlaceOfAddress(next)), true, true
			list = append(list, r)
		}
	}
	return list
}

// keepingAwayFrom returns drains, without a target, that keep visitors away as they are now kept from an address.
func (n *node) keepingAwayFrom(a netip.Addr) []api.DrainRequest {
	for _, l := range n.status.Left {
		if l.Left == a.String() && l.State != api.LeftVoid {
			return []api.DrainRequest{{Reason: "it replaces " + l.Left + ", which clients have left (return=manual)"}}
		}
	}
	return util.Map(n.overridesOf(a), requestOf)
}

// overridesOf returns the drains of an address, including a planned one.
func (n *node) overridesOf(a netip.Addr) []api.Override {
	return util.Filter(n.status.Overrides, func(o api.Override) bool {
		return o.Target == string(steering.PlaceOfAddress(a)) && o.Action != "undrain"
	})
}

// requestOf returns the request for what remains of a drain.
func requestOf(o api.Override) api.DrainRequest {
	r := api.DrainRequest{By: o.By, Reason: o.Reason}
	start := time.Now()
	if o.Action == api.Planned {
		r.At, start = &o.Issued, o.Issued
	}
	if o.Until != nil {
		r.For = max(o.Until.Sub(start).Round(time.Second), time.Second).String()
	}
	if o.Degrees != nil {
		r.Share = &o.Degrees.Share
	}
	return r
}
