package effect

import "leeward/cmd/leeward/internal/api"

// CountDown returns how many names are down. It omits those that clients do not find, or find at a foreign
// address, because a risk reports them.
func (r *Report) CountDown(withCustomers bool) (count int) {
	if !withCustomers {
		r = r.Own()
	}

	for _, g := range r.groups {
		isOmitted := !withCustomers && g.state == brokenAlias && r.OfCustomer(g.Names[0])
		if g.level == api.EffectDown && !g.isLostOnTheWay() && !isOmitted {
			count += len(g.Names)
		}
	}
	return count
}

// CountRefused returns how many names have only servers that refuse the probes. A rate limit does not count.
func (r *Report) CountRefused(withCustomers bool) (count int) {
	if !withCustomers {
		r = r.Own()
	}

	for _, g := range r.groups {
		if g.state == refusingOn {
			count += len(g.Names)
		}
	}
	return count
}
