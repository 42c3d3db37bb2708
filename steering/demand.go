package steering

import (
	"cmp"
	"math"
	"slices"
)

// Demand has the recent query rate of a node, by region of the client. All nodes add up their demands, to learn what each colo must
// serve. The zero value means that there is none.
type Demand struct {
	Map     Digest // of the client map that numbers the regions
	Regions []RegionDemand
}

// RegionDemand is the demand of one region.
type RegionDemand struct {
	Region uint32 // its number
	Rate   uint32 // steered answers per minute
}

// Load is the load of a colo, as reported by one of its nodes. The zero value means that there is no report.
type Load struct {
	Known bool
	Value float64 // in the unit of the colo's Marks
	Shed  uint8   // number of slices that the colo sheds
}

// Regions lists all regions of a client map by number.
type Regions struct {
	Map  Digest
	List []*Region
}

// total returns the demand in answers per second for each region, added up over all nodes with the same client map. It adds whole
// numbers, because the order of the sheets must not matter.
func (r *Regions) total(sheets []Heard) []float64 {
	rates := make([]uint64, len(r.List))
	for _, h := range sheets {
		d := &h.Sheet.Demand
		if d.Map != r.Map {
			continue
		}
		for _, of := range d.Regions {
			if int(of.Region) < len(rates) {
				rates[of.Region] += uint64(of.Rate)
			}
		}
	}
	total := make([]float64, len(rates))
	for i, rate := range rates {
		total[i] = float64(rate) / 60
	}
	return total
}

// coloLoads returns the load of each colo, and the slices that it sheds. For both, it takes the lower median of what the colo's nodes
// report.
func coloLoads(n *Network, f *Facts) []Load {
	reported := make([][]Load, len(n.colos))
	for _, h := range f.Sheets {
		c, ok := n.Colo(h.Sheet.Colo)
		if ok && h.Sheet.Load.Known && h.Age <= f.Stale {
			reported[c] = append(reported[c], h.Sheet.Load)
		}
	}
	loads := make([]Load, len(n.colos))
	for c, list := range reported {
		if len(list) > 0 {
			value := median(list, func(a, b Load) int { return cmp.Compare(a.Value, b.Value) }).Value
			shed := median(list, func(a, b Load) int { return cmp.Compare(a.Shed, b.Shed) }).Shed
			loads[c] = Load{Known: true, Value: value, Shed: min(shed, Slices)}
		}
	}
	return loads
}

// shedSlices returns how many slices each colo sheds.
func shedSlices(loads []Load) []uint8 {
	shed := make([]uint8, len(loads))
	for c, l := range loads {
		shed[c] = l.Shed
	}
	return shed
}

// LoadSource is a file or URL that contains the load of a colo as a number.
type LoadSource struct {
	File, URL string
	Marks     `mapstructure:",squash"`
}

// Pours reports whether any colo has a capacity or a load. Otherwise demand is not distributed over the colos.
func (n *Network) Pours() bool {
	return slices.ContainsFunc(n.colos, func(c Colo) bool { return c.Capacity > 0 || c.Load != nil })
}

// Marks are the loads at which a colo starts to shed clients (High) and to take them back (Low).
type Marks struct{ Low, High float64 }

// maxShed is the maximum number of slices that a colo sheds. Without it, a wrong reading could empty the colo.
const maxShed = 90

// Shed returns how many slices to shed next, given the number now, at which the load was measured.
//
//	load              slices to shed next
//	above High        enough to bring the load down to High: at least one more than now, at most maxShed
//	below Low         a fifth less than now, at least one less
//	between           as many as now
//
// Clients move only when their answers expire. Call Shed again after that.
func (m Marks) Shed(now uint8, load float64) uint8 {
	now = min(now, maxShed)
	switch {
	case load > m.High:
		keeps := math.Floor(float64(Slices-now) * m.High / load)
		return uint8(min(max(Slices-keeps, float64(now)+1), maxShed))
	case load < m.Low && now > 0:
		return now - max(now/5, 1)
	}
	return now
}
