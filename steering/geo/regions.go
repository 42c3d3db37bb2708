package geo

import (
	"cmp"
	"fmt"
	"slices"

	"leeward/internal/util"
	"leeward/steering"
)

// regionBuilder collects the regions of a client map. No two regions have the same order of colos. The position in list
// identifies a region. The maps cache results, because many networks have the same database record or rule.
type regionBuilder struct {
	Options
	list    []*steering.Region
	byOrder map[string]uint32
	key     []byte

	middles   []Middle // by region: the middle of its clients
	byRecord  map[uint32]recordInfo
	byASN     map[uint32]asInfo
	countries numbering[steering.Country]
	asns      numbering[uint32]
	asNames   map[uint32]string
	locations *locationBuilder

	tableIndexes numbering[string] // by the order that the measurements give; 0: none
	byAdjustment map[adjustment]uint32
}

// prefixSources has the data from all sources for one prefix. No source divides this prefix any further.
type prefixSources struct {
	location, asn uint32 // positions in the search trees
	rule          uint32 // for the longest prefix in the nets file; 0: none
	defaultRule   uint32 // applies if there is no other rule
	measured      []measurement
	share         float64 // of all IPv4 addresses
}

// recordInfo has the results for one record in the geo database: mainly its region, its country, and that country's
// rule.
type recordInfo struct {
	region, country, rule uint32
	state, point          uint32
	location              vector // zero: unknown
}

// asInfo describes one autonomous system. asn is its index in regionBuilder.asns, and rule is the rule for it.
type asInfo struct{ asn, rule uint32 }

// adjustment is a region, with a rule and a table of measurements to apply to it. A rule or table of 0 changes nothing.
type adjustment struct{ region, rule, table uint32 }

func newRegionBuilder(o Options) *regionBuilder {
	r := &regionBuilder{
		Options:      o,
		byOrder:      map[string]uint32{},
		byRecord:     map[uint32]recordInfo{},
		byASN:        map[uint32]asInfo{},
		asNames:      map[uint32]string{},
		locations:    newLocationBuilder(),
		byAdjustment: map[adjustment]uint32{},
	}

	r.forOrder(r.nearest(o.Fallback)) // region 0 is for clients without a known location
	r.countries.number(steering.Country{})
	r.asns.number(0)
	r.tableIndexes.number("")
	return r
}

// nearest returns all colos, nearest first, or none without a network.
func (r *regionBuilder) nearest(loc steering.Location) []steering.ColoIndex {
	if r.Network == nil {
		return nil
	}
	return r.Network.Nearest(loc)
}

func (r *regionBuilder) forOrder(order []steering.ColoIndex) uint32 {
	r.key = r.key[:0]
	for _, colo := range order {
		r.key = append(r.key, byte(colo>>8), byte(colo))
	}
	if i, ok := r.byOrder[string(r.key)]; ok {
		return i
	}

	i := uint32(len(r.list))
	r.list = append(r.list, steering.NewRegion(order).Numbered(i))
	r.middles = append(r.middles, Middle{})
	r.byOrder[string(r.key)] = i
	return i
}

// resolve returns the values of the tries for a prefix. It applies the first of these rules that exists:
//
//	the rule for the longest prefix
//	the rule for the autonomous system
//	the rule for the country
//	the rule for 0.0.0.0/0 or ::/0
func (r *regionBuilder) resolve(f prefixSources) (v trieValues, err error) {
	from, err := r.forRecord(f.location)
	if err != nil {
		return v, &Fault{FromDatabase, err}
	}
	system, err := r.forASN(f.asn)
	if err != nil {
		return v, &Fault{FromASNs, fmt.Errorf("AS database: %w", err)}
	}

	rule := cmp.Or(f.rule, system.rule, from.rule, f.defaultRule)
	v = trieValues{
		regionTrie:  r.adjustRegion(from.region, rule, f.measured),
		countryTrie: from.country,
		asnTrie:     system.asn,
		stateTrie:   from.state,
		pointTrie:   from.point,
	}

	if matched := r.Nets.rules[rule]; matched.hasLocation {
		from.location = onSphere(matched.location)
		if r.Traits&steering.TraitLocation != 0 {
			v[pointTrie] = r.locations.points.number(matched.location.Point())
		}
	}
	r.middles[v[regionTrie]].add(from.location, f.share)
	return v, nil
}

// forRecord returns the region and the country of a record. Clients without a known location get the fallback region.
func (r *regionBuilder) forRecord(at uint32) (recordInfo, error) {
	if r.Database == nil {
		return recordInfo{}, nil
	}
	if o, ok := r.byRecord[at]; ok {
		return o, nil
	}

	p, err := r.Database.locationAt(at)
	if err != nil {
		return recordInfo{}, err
	}

	country := p.countryCode()
	o := recordInfo{country: r.countries.number(country), rule: r.Nets.countries[country].rule}
	if p.source != unknown {
		o.region, o.location = r.forOrder(r.nearest(p.location)), onSphere(p.location)
	}

	if r.Traits&(steering.TraitState|steering.TraitLocation) != 0 {
		var d details
		_, _ = r.Database.decode(at, &d) // ignore errors: the database is usable without these details
		if r.Traits&steering.TraitState != 0 {
			o.state = r.locations.stateOf(p, &d)
		}
		if r.Traits&steering.TraitLocation != 0 {
			o.point = r.locations.pointOf(p, &d)
		}
	}

	r.byRecord[at] = o
	return o, nil
}

// forASN returns the AS number in a record.
func (r *regionBuilder) forASN(at uint32) (asInfo, error) {
	if r.ASNs == nil {
		return asInfo{}, nil
	}
	if s, ok := r.byASN[at]; ok {
		return s, nil
	}

	asn, err := r.ASNs.number(at)
	if err != nil {
		return asInfo{}, err
	}

	s := asInfo{asn: r.asns.number(asn), rule: r.Nets.asns[asn].rule}
	if r.Traits&steering.TraitHoster != 0 && asn != 0 && r.asNames[asn] == "" {
		r.asNames[asn] = r.ASNs.organization(at)
	}

	r.byASN[at] = s
	return s, nil
}

// adjustRegion returns the region that results from a rule and measurements.
func (r *regionBuilder) adjustRegion(from, rule uint32, measured []measurement) uint32 {
	s := adjustment{from, rule, r.tableIndex(measured)}
	if s.rule == 0 && s.table == 0 {
		return from
	}

	i, ok := r.byAdjustment[s]
	if !ok {
		i = r.forOrder(r.adjustedOrder(from, &r.Nets.rules[rule], measured))
		r.byAdjustment[s] = i
	}
	return i
}

// adjustedOrder returns the order of colos that results from a rule and measurements. First come the colos that the
// rule names. The others follow, nearest first from the location in the rule, if it has one. Measured colos among these
// are then sorted by latency.
func (r *regionBuilder) adjustedOrder(from uint32, rule *rule, measured []measurement) []steering.ColoIndex {
	others := r.list[from].Order()
	if rule.hasLocation {
		others = r.nearest(rule.location)
	}

	others = util.Filter(others, func(c steering.ColoIndex) bool { return !slices.Contains(rule.colos, c) })
	order := slices.Concat(rule.colos, others)

	reorder(order[len(rule.colos):], measured)
	return order
}

// tableIndex returns a number for the order in which measurements sort the colos. Equal orders get the same number.
// Fewer than two measurements change no order, and get 0.
func (r *regionBuilder) tableIndex(all []measurement) uint32 {
	r.key = r.key[:0]
	if len(all) > 1 {
		for i, m := range all {
			equal := byte(0)
			if i > 0 && m.ms == all[i-1].ms {
				equal = 1
			}
			r.key = append(r.key, byte(m.colo>>8), byte(m.colo), equal)
		}
	}

	return r.tableIndexes.number(string(r.key))
}

// numbering assigns numbers to values in the order of their first use.
type numbering[V comparable] struct {
	values []V
	known  map[V]uint32
}

func (x *numbering[V]) number(v V) uint32 {
	i, ok := x.known[v]
	if !ok {
		if x.known == nil {
			x.known = map[V]uint32{}
		}
		i = uint32(len(x.values))
		x.known[v] = i
		x.values = append(x.values, v)
	}

	return i
}
