package hosts

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// Problems reports hosts that cannot be resolved, or not wholly. Any goroutine may call it.
func (t *Table) Problems(f *api.Findings) {
	p, now := t.plan.Load(), time.Now()

	var noResolver string
	var kept, lost, refused, cut []string
	for _, l := range t.All() {
		name, main := l.Name.Bare(), l.Main()
		if _, inZones := p.trails[l.Name]; l.Pending() || inZones && main.Cause != Failed {
			continue
		}

		switch failing := l.Unresolved() || main.Cause == NoResolver && main.failures > 1; {
		case failing && main.Addrs != nil:
			kept = append(kept, fmt.Sprintf("%s (%s, since %s; kept until %s)", name, main.Detail,
				util.Clock(main.Since, now), main.Good.Add(KeepTime).UTC().Format(time.DateTime)))
		case failing, main.Cause == NoResolver && main.Addrs == nil:
			lost = append(lost, fmt.Sprintf("%s (%s)", name, main.Detail))
		}
		if main.Cause == NoResolver {
			noResolver = main.Detail
		}

		v4, v6 := &l.Families[ipv4], &l.Families[ipv6]
		if addrs := slices.Concat(v4.Refused, v6.Refused); addrs != nil {
			refused = append(refused, name+" has "+util.FirstFew(util.Map(addrs, netip.Addr.String), 3, ", "))
		}
		if v4.Omitted+v6.Omitted > 0 {
			cut = append(cut, name)
		}
	}

	advice := "check the name with dig, and ask its provider"
	if noResolver != "" {
		advice = "start the resolver, or list others in steering.resolvers"
	}
	if lost != nil {
		f.Warn("cannot be resolved, and no addresses are known: %s", some(lost)).Do("%s", advice)
	}
	if kept != nil {
		f.Warn("cannot be resolved, so the last good addresses stay: %s", some(kept)).Do("%s", advice)
	}
	if refused != nil {
		f.Warn("addresses that are not public are neither probed nor served: %s", some(refused)).
			Do("if they are intended, add them to steering.allow_targets on all nodes")
	}
	if cut != nil {
		f.Note("only %d addresses of a family are used of: %s", MaxAddresses, some(cut))
	}
	t.tableProblems(f, p)
}

// some joins the first few phrases, which may have commas.
func some(list []string) string {
	const most = 3
	if len(list) > most {
		return fmt.Sprintf("%s; and %d more", strings.Join(list[:most], "; "), len(list)-most)
	}
	return strings.Join(list, "; ")
}

// tableProblems reports what concerns no single lookup.
func (t *Table) tableProblems(f *api.Findings, p *plan) {
	var inZones []string
	faults := *t.faults.Load()
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		inZones = append(inZones, name.Bare()+" "+faults[name])
	}
	if inZones != nil {
		f.Warn("host %s", some(inZones)).Do("correct the records, or the policy that names the host")
	}

	if p.over > 0 {
		f.Warn("%s not resolved, because the limit is %d", util.Plural(p.over, "outside name"), MaxNames).
			Do("spread the zones over several clusters")
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.saveFault != nil {
		f.Warn("the addresses of outside names cannot be saved, so a restart would lose them: %v", t.saveFault)
	}
}
