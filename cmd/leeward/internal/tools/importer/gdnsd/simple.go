package gdnsd

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// params are the settings of a resource. Its other keys are addresses.
var params = []string{"plugin", "service_types", "up_thresh", "ignore_health", "multi", "addrs_v4", "addrs_v6"}

// address parses an address.
func address(v *value) (netip.Addr, error) {
	if v.kind != isString {
		return netip.Addr{}, v.at.Errorf("expected an address")
	}
	a, err := netip.ParseAddr(v.text)
	if err != nil || a.Zone() != "" {
		return a, v.at.Errorf("%q is not an address", v.text)
	}
	return a.Unmap(), nil
}

// addAddresses adds each address as a group.
func (c *config) addAddresses(s source, w *importer.Want, values []*value) error {
	var groups []importer.Group
	for _, v := range values {
		a, err := address(v)
		if err != nil {
			return err
		}
		groups = append(groups, importer.Group{Addrs: []netip.Addr{a}})
	}
	return c.addGroups(s, w, groups)
}

// nameOf returns a value if it is an absolute domain name, as targets of CNAME are. Otherwise it returns "".
func nameOf(v *value) string {
	name := importer.Escape(v.text)
	if _, ok := dns.IsDomainName(name); !ok || v.kind != isString || !dns.IsFqdn(name) || name == "." {
		return ""
	}
	return name
}

// convertStatic converts an address or CNAME.
func (c *config) convertStatic(s source) (*importer.Want, error) {
	if name := nameOf(s.value); name != "" {
		return &importer.Want{Kind: steering.PolicyNone, Groups: []importer.Group{{Host: name}}}, nil
	}
	a, err := address(s.value)
	if err != nil {
		return nil, err
	}
	return &importer.Want{Kind: steering.PolicyNone, Groups: []importer.Group{{Addrs: []netip.Addr{a}}}}, nil
}

// families returns the parts of a resource that have addresses: addrs_v4 and addrs_v6, or the resource itself.
func (s source) families() (all []source) {
	for _, key := range []string{"addrs_v4", "addrs_v6"} {
		if v := s.value.get(key); v != nil {
			all = append(all, s.partSource(v, "/"+key))
		}
	}
	if len(all) == 0 {
		all = append(all, s)
	}
	return all
}

// simplefo converts a resource with two addresses. The second is in answers only while the first is down.
func (c *config) simplefo(s source) (*importer.Want, error) {
	w := &importer.Want{Kind: steering.PolicyFailover}
	for _, f := range s.families() {
		var values []*value
		for _, key := range []string{"primary", "secondary"} {
			v := f.value.get(key)
			if v == nil {
				return nil, f.value.at.Errorf("%s: no %s", f.name, key)
			}
			values = append(values, v)
		}
		if err := c.addAddresses(f, w, values); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// multifo converts a resource that answers with all addresses that are up. With ignore_health, it answers with all addresses.
func (c *config) multifo(s source) (*importer.Want, error) {
	w := &importer.Want{Kind: steering.PolicyAll}
	for _, f := range s.families() {
		var values []*value
		if f.value.kind == isHash {
			for _, p := range f.value.pairs {
				if !slices.Contains(params, p.key) {
					values = append(values, p.value)
				}
			}
		} else {
			values = f.value.list()
		}
		if err := c.addAddresses(f, w, values); err != nil {
			return nil, err
		}
		c.thresh(f, w, w.Groups[len(w.Groups)-len(values):])
		if f.isTrue("ignore_health") {
			w.Kind = steering.PolicyNone
		}
	}
	if len(w.Groups) == 0 {
		return nil, s.value.at.Errorf("%s: no addresses", s.name)
	}
	return w, nil
}

// thresh converts up_thresh, which is the share of the weights of some groups that must be up. Leeward counts
// addresses, so it takes the fewest that can be enough, and notes if others of that number are not.
func (c *config) thresh(s source, w *importer.Want, groups []importer.Group) {
	v := cmp.Or(s.setting("up_thresh"), &value{at: s.value.at, text: "0.5"})
	part, err := strconv.ParseFloat(v.text, 64)
	if err != nil || len(groups) == 0 || groups[0].Unprobed {
		return
	}

	var weights []float64
	total := 0.0
	for _, g := range groups {
		for range g.Addrs {
			weights = append(weights, float64(max(g.Weight, 1))/float64(len(g.Addrs)))
		}
		total += float64(max(g.Weight, 1))
	}
	slices.Sort(weights)
	need, heaviest, lightest := importer.Need{Of: len(weights)}, 0.0, 0.0
	for ; need.Healthy < need.Of && heaviest < part*total; need.Healthy++ {
		heaviest, lightest = heaviest+weights[need.Of-1-need.Healthy], lightest+weights[need.Healthy]
	}

	if lightest < part*total {
		c.site.Lose(v.at, s.name+": up_thresh = "+v.text,
			"if a smaller share of the weights is up, gdnsd uses all addresses, or those of the next datacenter",
			"Leeward does not count weights, so it uses those that are up for longer")
	}
	if w.Needs == nil {
		w.Needs = map[netip.Addr]importer.Need{}
	}
	for _, a := range flat(&importer.Want{Groups: groups}) {
		w.Needs[a] = need
	}
}
