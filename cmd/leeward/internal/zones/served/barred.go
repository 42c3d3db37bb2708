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

// review replaces the checks of a zone, given all services that it asks for. A check that the configuration lacks
// stays, because its policies ask for nothing meanwhile.
func (b *barred) review(origin zones.Name, wanted map[asked]bool, n *steering.Network) {
	before, checks := b.checks[origin], map[string]bool{}
	for _, name := range before {
		if _, known := n.Checks()[name]; !known {
			checks[name] = true
		}
	}
	for a := range wanted {
		if a.by == steering.Customer && (n.Checks()[a.Check].Confidential() || slices.Contains(before, a.Check)) {
			checks[a.Check] = true
		}
	}

	if after := slices.Sorted(maps.Keys(checks)); !slices.Equal(after, before) {
		b.checks[origin], b.unsaved = after, true
	}
}

// save stores the checks if they have changed. That is rare, because requests for such policies are refused.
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
