package served

import (
	"maps"
	"slices"

	"leeward/cmd/leeward/internal/state"
	"leeward/steering"
	"leeward/zones"
)

// barred remembers the checks with headers or a program that the policies of customers ask for. Records do not say who
// wrote them, so without this they would become the operator's when the customer's token is removed.
type barred struct {
	checks  map[zones.Name][]string // sorted, by origin
	unsaved bool
}

// loadBarred returns the checks that were barred before the start.
func loadBarred(o Options) barred {
	list, err := o.State.Barred()
	if err != nil {
		o.Logger.Error("cannot load which checks former customers must not use", "error", err)
	}

	b := barred{checks: map[zones.Name][]string{}}
	for _, one := range list {
		if origin, err := zones.ParseName(one.Zone); err == nil {
			b.checks[origin] = append(b.checks[origin], one.Check)
		}
	}
	return b
}

// review replaces the checks of a zone, given its dynamic records. A policy counts even if it has no addresses, because
// a router can add some after the customer has left. A check that the configuration lacks stays, because its policies
// cannot be read meanwhile.
func (b *barred) review(origin zones.Name, z *Zones, n *steering.Network) {
	before, checks := b.checks[origin], map[string]bool{}
	for _, name := range before {
		if _, known := n.Checks()[name]; !known {
			checks[name] = true
		}
	}

	if before != nil || hasSecrets(n) && z.ownerOf(origin) != "" {
		isCustomers := z.ownerOf(origin) != ""
		for r := range z.records.Records(origin) {
			if name := r.Check(n); isCustomers && n.Checks()[name].Confidential() || slices.Contains(before, name) {
				checks[name] = true
			}
		}
	}

	if after := slices.Sorted(maps.Keys(checks)); !slices.Equal(after, before) {
		b.checks[origin], b.unsaved = after, true
	}
}

func hasSecrets(n *steering.Network) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(n.Checks())), steering.Check.Confidential)
}

// save stores the checks if they have changed, which is rare.
func (b *barred) save(d state.Directory) error {
	if !b.unsaved {
		return nil
	}
	b.unsaved = false

	var list []state.Barred
	for _, origin := range slices.Sorted(maps.Keys(b.checks)) {
		for _, check := range b.checks[origin] {
			list = append(list, state.Barred{Zone: origin.String(), Check: check})
		}
	}
	return d.KeepBarred(list)
}
