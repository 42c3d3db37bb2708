package update

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/steering"
	"leeward/zones"
	"leeward/zones/lint"
)

// surroundings has what a zone depends on, besides its records.
type surroundings struct {
	beside lint.Beside
	keys   []zones.Record // the DNSKEY records that signing adds
}

// invalid returns an error that leeward check would find in a zone file with the changes of the current update, and not
// without them, or "". It checks only what the changes can affect, because a check of the whole zone for each update would
// take too long.
func (d *draft) invalid(r *Request, around surroundings) string {
	together := zones.Assemble(d.base.Origin())
	for name := range d.before {
		for _, r := range d.appendRecords(nil, name) {
			if err := together.Put(r); err != nil {
				return err.Error()
			}
		}
	}
	if faults := d.newPolicyFaults(); len(faults) > 0 {
		return faults[0]
	}

	if d.zone == nil {
		d.zone = d.stored.mergedWith(d.base)
	}
	changed := slices.Sorted(maps.Keys(d.before))
	next, err := d.zone.with(func(yield func(was, is *node) bool) {
		for _, name := range changed {
			if !yield(&node{name, d.before[name]}, &node{name, d.changed[name]}) {
				return
			}
		}
	}, d.stored.offset, time.Time{})
	if err != nil {
		return err.Error()
	}
	d.checked = next
	return cmp.Or(newlyUnfit(d.zone, next, r), newError(d.zone, next, changed, around))
}

// newlyUnfit returns why a record would not be served after an update that adds it, or before which it was served.
func newlyUnfit(before, after *merged, r *Request) string {
	was := map[zones.Record]bool{}
	for _, f := range before.unfit {
		f.Record.TTL = 0
		was[f.Record] = true
	}
	for _, c := range r.Changes {
		if c.TTL = 0; c.Class == dns.ClassINET {
			delete(was, c.Record)
		}
	}

	for _, f := range after.unfit {
		if f.Record.TTL = 0; !was[f.Record] {
			return describe(f)
		}
	}
	return ""
}

// newError returns an error that the served zone has only after some names have changed, or "".
func newError(before, after *merged, changed []zones.Name, around surroundings) string {
	was, is := before.served, after.served
	sets := is.Dependents(was, slices.Concat(changed, ownersOf(before.unfit)))
	if len(around.keys) > 0 && slices.ContainsFunc(sets, isForParent) {
		was, is = was.With(around.keys), is.With(around.keys)
	}
	if faults := newFaults(was, is, sets, around.beside); len(faults) > 0 {
		return describe(faults[0])
	}

	if _, over := steering.Services(is.Services()); over > 0 {
		if _, already := steering.Services(was.Services()); over > already {
			return fmt.Sprintf("check= would be for more than %d addresses: set it only for the names that need it", steering.MaxServices)
		}
	}
	return ""
}

func isForParent(s *zones.RRset) bool { return s.Type == dns.TypeCDS || s.Type == dns.TypeCDNSKEY }

// newPolicyFaults returns what is wrong with the steering policies only after the current update.
func (d *draft) newPolicyFaults() []string {
	names := d.steeredNames()
	after := d.policyFaults(names, d.sets)
	if len(after) == 0 {
		return nil
	}

	before := d.policyFaults(names, func(name zones.Name) []rrset { // a zone from another server may have invalid policies
		if sets, changed := d.before[name]; changed {
			return sets
		}
		return d.sets(name)
	})
	return slices.DeleteFunc(after, func(fault string) bool { return slices.Contains(before, fault) })
}

// policyFaults returns what is wrong with the steering policies among the records of some names, with these dynamic records.
func (d *draft) policyFaults(names map[zones.Name]bool, dynamic func(zones.Name) []rrset) []string {
	if len(names) == 0 {
		return nil
	}
	v := view{base: d.base, dynamic: dynamic}
	return d.base.PolicyFaults(func(yield func(zones.Record) bool) {
		for _, name := range slices.Sorted(maps.Keys(names)) {
			for _, r := range v.appendRecords(nil, name) {
				if !yield(r) {
					return
				}
			}
		}
	})
}

// steerLabel is the first label of TXT records with a steering policy, in wire form.
const steerLabel = "\x06_steer"

// steeredNames returns the names whose steering may change with the current update, and the names of their policies. If no policy
// applies to them, it returns none.
func (d *draft) steeredNames() map[zones.Name]bool {
	names := map[zones.Name]bool{}
	for name := range d.before {
		for _, policy := range d.policiesOf(name) {
			names[policy] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	for name := range d.before {
		names[name] = true
		highest, is := strings.CutPrefix(string(name), steerLabel)
		if !is || name == d.base.Origin() {
			continue
		}
		policies := d.policiesOf(zones.Name(highest))
		if len(policies) == 0 {
			continue
		}
		least := d.base.LeastAddresses(d.rdata(policies[0], dns.TypeTXT)[0])
		for below := range d.namesFrom(zones.Name(highest)) {
			enough := len(d.rdata(below, dns.TypeA)) >= least || len(d.rdata(below, dns.TypeAAAA)) >= least
			if enough && d.policiesOf(below)[0] == policies[0] {
				names[below] = true
			}
		}
	}
	return names
}

// policiesOf returns the names of the policies for a name and the names above it. The first one applies to the name.
func (d *draft) policiesOf(name zones.Name) (policies []zones.Name) {
	for {
		if policy := steerLabel + name; d.has(policy, dns.TypeTXT) {
			policies = append(policies, policy)
		}
		if name == d.base.Origin() {
			return policies
		}
		name = name[1+int(name[0]):]
	}
}

// namesFrom returns a name and all names below it, in no order and with duplicates.
func (d *draft) namesFrom(name zones.Name) iter.Seq[zones.Name] {
	return func(yield func(zones.Name) bool) {
		if !yield(name) {
			return
		}
		for below := range d.base.NamesBelow(name) {
			if !yield(below) {
				return
			}
		}
		for n := range d.stored.names.below(name) {
			if !yield(n.name) {
				return
			}
		}
		for changed := range d.changed {
			if changed.Within(name) && !yield(changed) {
				return
			}
		}
	}
}
