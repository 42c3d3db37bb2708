package gdnsd

import (
	"slices"
	"strconv"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// convertWeighted converts a choice by weight.
//
//	in the resource       multi    result
//	[address, weight]     false    policy=weighted
//	[address, weight]     true     policy=weighted, with a note
//	groups of addresses   false    a colo for each group, with the sum of its weights; if the weights differ, with a note
//	groups of addresses   true     a colo for each group, with a note
//	[name, weight]        any      policy=weighted, with hosts=
func (c *config) convertWeighted(s source) (*importer.Want, error) {
	w := &importer.Want{Kind: steering.PolicyWeighted}
	for _, f := range s.families() {
		if err := f.value.hash(f.name); err != nil {
			return nil, err
		}
		var groups []importer.Group
		for _, p := range f.value.pairs {
			if slices.Contains(params, p.key) {
				continue
			}
			g, err := c.group(f, p)
			if err != nil {
				return nil, err
			}
			groups = append(groups, g)
		}
		if err := c.addGroups(f, w, groups); err != nil {
			return nil, err
		}
		c.thresh(f, w, w.Groups[len(w.Groups)-len(groups):])
		if v := f.setting("multi"); f.isTrue("multi") && !w.HasHosts() {
			c.site.Lose(v.at, s.name+": multi = true",
				"an answer has several addresses or groups, each with a probability by its weight",
				"an answer has one address or group, chosen by weight")
		}
	}
	if len(w.Groups) == 0 {
		return nil, s.value.at.Errorf("%s: no addresses", s.name)
	}
	return w, nil
}

// group parses a name or an address with its weight, or a hash of several such addresses.
func (c *config) group(s source, p pair) (g importer.Group, err error) {
	if p.kind == isArray && len(p.items) == 2 && nameOf(p.items[0]) != "" {
		g.Host = nameOf(p.items[0])
		g.Weight, err = weightOf(p.items[1])
		return g, err
	}

	list := []pair{p}
	if p.kind == isHash {
		list = p.value.pairs
	}
	first, differ := 0, false
	for i, item := range list {
		if item.kind != isArray || len(item.items) != 2 {
			return g, item.at.Errorf("%s: %s: expected [ADDRESS, WEIGHT]", s.name, item.key)
		}
		a, err := address(item.items[0])
		if err != nil {
			return g, err
		}
		weight, err := weightOf(item.items[1])
		if err != nil {
			return g, err
		}
		if i == 0 {
			first = weight
		}
		differ = differ || weight != first
		g.Addrs, g.Weight = append(g.Addrs, a), g.Weight+weight
	}
	if len(g.Addrs) == 0 {
		return g, p.at.Errorf("%s: %s: no addresses", s.name, p.key)
	}
	if differ {
		c.site.Lose(p.at, s.name+": "+p.key+": weights in a group", "some answers omit addresses of the group that have a low weight",
			"an answer has all healthy addresses of the group")
	}
	return g, nil
}

// weightOf parses a weight.
func weightOf(v *value) (int, error) {
	n, err := strconv.ParseUint(v.text, 0, 31)
	if err != nil || v.kind != isString || n > 1048575 {
		return 0, v.at.Errorf("%q is not a weight (0 to 1048575)", v.text)
	}
	return int(n), nil
}
