package benchmark

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"leeward/cmd/leeward-bench/internal/figure"
	"leeward/cmd/leeward-bench/internal/load"
	"leeward/cmd/leeward-bench/internal/peer"
	"leeward/cmd/leeward-bench/internal/workload"
)

// policyCase is a policy to measure. Each steered name has an address in every colo.
type policyCase struct {
	label, policy string
	answers       int    // addresses per answer
	plugin        string // of gdnsd, that does the same; "": none is measured
	weights       []int  // for that plugin, by colo
}

// policyCases returns the policies. The others are compared with the first.
func policyCases() []policyCase {
	return []policyCase{
		{label: "nearest"},
		{label: "failover", policy: "policy=failover; order=nrt,sin,sjc,iad,lhr,ams"},
		{label: "weighted", policy: "policy=weighted; weight=ams:3,lhr:1,iad:3,sjc:2,sin:1,nrt:2",
			plugin: "weighted", weights: []int{3, 1, 3, 2, 1, 2}},
		{label: "spread", policy: "policy=spread", plugin: "weighted", weights: []int{1, 1, 1, 1, 1, 1}},
		{label: "all", policy: "policy=all", answers: 6, plugin: "multifo"},
		{label: "none", policy: "policy=none", answers: 6},
		{label: "nearest of two", policy: "policy=nearest; colos=ams,nrt"},
		{label: "count of two", policy: "policy=nearest; count=2", answers: 2},
		{label: "pinned", policy: "policy=nearest; country=DE:nrt,FR:sin"},
		{label: "closed", policy: "policy=nearest; empty=closed"},
		{label: "fallback", policy: "policy=nearest; fallback=192.0.2.1"},
	}
}

// gdnsdConfiguration returns the configuration of the plugin, with the resource www.
func (p policyCase) gdnsdConfiguration() string {
	var entries []string
	for i, colo := range workload.Colos() {
		entry := colo.Address.String()
		if p.weights != nil {
			entry = fmt.Sprintf("[%s, %d]", entry, p.weights[i])
		}
		entries = append(entries, colo.Name+" => "+entry)
	}
	return fmt.Sprintf("plugins => { %s => { www => { service_types => up, %s } } }",
		p.plugin, strings.Join(entries, ", "))
}

// contenders returns Leeward and the release with the policy, and then gdnsd, if it is installed and has such a plugin.
func (p policyCase) contenders(b *Bench, steer peer.Steer) ([]*contender, error) {
	w, err := workload.Steered(b.newDir("zones"), b.size(names), steer,
		workload.Steering{Subnets: true, Policy: p.policy, Answers: p.answers})
	own := b.own(w)
	own[0].label = p.label
	if err != nil || p.plugin == "" {
		return own, err
	}

	w.Site.Steer, w.Site.Gdnsd = nil, p.gdnsdConfiguration()
	w, err = w.ForGdnsd(b.size(names), p.plugin)
	return append(own, b.rivals(w, gdnsd)...), err
}

// policies measures answers by each policy, to queries with different client subnets.
func policies(ctx context.Context, b *Bench) (Result, error) {
	steer, probed, err := b.steering(networks)
	if err != nil {
		return Result{}, err
	}
	defer probed.close()

	var groups [][]*contender
	for _, p := range policyCases() {
		some, err := p.contenders(b, steer)
		if err != nil {
			return Result{}, err
		}
		groups = append(groups, some)
	}

	if err := b.contest(ctx, slices.Concat(groups...), load.Flood, nil); err != nil {
		return Result{}, err
	}
	return comparePolicies(groups), nil
}

// comparePolicies compares every policy with the first, and with its rivals. Each group is a policy and its rivals.
func comparePolicies(groups [][]*contender) (r Result) {
	r.Table.Heading = []string{"policy", "CPU µs/query", "÷ nearest", "÷ gdnsd", "÷ release", "queries/s", "octets",
		"lost"}
	for _, group := range groups {
		c := group[0]
		toNearest := r.addRatio(c.label, c, groups[0][0], cpu)
		toRival := map[string]string{}
		for _, rival := range group[1:] {
			toRival[rival.label] = r.addRatio(c.label, c, rival, cpu)
		}

		r.Table.Add(c.label, figure.Of(c.values(cpu)).Text(2), toNearest, toRival[gdnsd], toRival[release],
			c.median("%.0f", perSecond), c.median("%.0f", octets), c.lostQueries())
		r.addProblems(group)
	}
	return r
}
