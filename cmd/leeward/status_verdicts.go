package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/api"
	"leeward/steering"
)

// verdictRank orders verdicts, the worst first.
func verdictRank(s steering.State) int {
	return slices.Index([]steering.State{steering.Down, steering.AtRisk, steering.Drained, steering.Unknown, steering.Up}, s)
}

func verdictCell(verdict steering.State, stale bool) coloured {
	text := verdict.String()
	if stale {
		text += " (stale)"
	}
	return coloured{text, colourOf(verdict)}
}

func (show statusParts) printUplinks(out *screen, s api.Status) {
	type uplink struct {
		name string
		api.Uplink
	}
	var all []uplink
	for _, c := range s.Colos {
		for _, u := range c.Uplinks {
			all = append(all, uplink{uplinkName(c.Name, u.Upstreams), u})
		}
	}
	if len(all) == 0 {
		return
	}
	list, more := worstRows(show, all, mostRows, func(u uplink) int { return verdictRank(u.Verdict) })
	t := begin(out, "uplink", "verdict", "since", "reason")
	for _, u := range list {
		t.row(u.name, verdictCell(u.Verdict, u.Stale), formatTime(u.Since), u.Reason)
		if show.votes {
			printVotes(t, u.Votes)
		}
	}
	t.end()
	show.rest(out, more)
}

// printVotes adds the votes behind a verdict to the table of verdicts.
func printVotes(t *table, votes []api.Vote) {
	for _, v := range votes {
		age := v.Age
		if !v.Fresh {
			age += ", stale"
		}
		if v.Blind {
			age += ", blind"
		}
		t.row("  "+v.Observer, v.State, age, v.Address+" "+v.Detail)
	}
}

func (show statusParts) printUpstreams(out *screen, upstreams []api.Upstream) {
	if len(upstreams) == 0 {
		return
	}
	list, more := worstRows(show, upstreams, mostRows, func(u api.Upstream) int { return verdictRank(u.State()) })
	t := begin(out, "upstream", "verdict", "since", "reason")
	for _, u := range list {
		t.row(u.Name, verdictCell(u.State(), false), formatTime(u.Since), u.Reason)
	}
	t.end()
	show.rest(out, more)
}

func printDemand(out *screen, s api.Status) {
	if len(s.Colos) == 0 || s.Colos[0].Demand == nil {
		return
	}
	t := begin(out, "colo", "capacity", "demand", "nearest to", "load", "sheds")
	for _, c := range s.Colos {
		capacity, load := "", ""
		if c.Demand.Capacity > 0 {
			capacity = fmt.Sprintf("%g/s", c.Demand.Capacity)
		}
		if c.Demand.Load != nil {
			load = fmt.Sprintf("%g", *c.Demand.Load)
		}
		t.row(c.Name, capacity, fmt.Sprintf("%g/s", c.Demand.Demand), fmt.Sprintf("%g/s", c.Demand.Natural), load, fmt.Sprintf("%.0f %%", 100*c.Demand.Shed))
	}
	t.end()
}

func (show statusParts) printServices(out *screen, s api.Status) {
	if len(s.Services) == 0 {
		return
	}
	list, more := worstRows(show, s.Services, mostRows, func(v api.Service) int { return verdictRank(v.Verdict) })
	what := "address"
	if slices.ContainsFunc(list, func(v api.Service) bool { return v.Host }) {
		what = "target"
	}
	t := begin(out, "check of "+what, "verdict", "since", "reason")
	for _, v := range list {
		what := v.Check + " " + v.Address
		if v.Source != "" {
			what += " source:" + v.Source
		}
		if v.Colo != "" {
			what += " " + uplinkName(v.Colo, v.Upstreams)
		}
		t.row(what, verdictCell(v.Verdict, v.Stale), formatTime(v.Since), v.Reason)
		if show.votes {
			printVotes(t, v.Votes)
		}
	}
	t.end()

	if all := s.ServiceCounts; all.Total > len(s.Services) {
		fmt.Fprintf(out, "the worst %d of %d: %d down, %d at risk, %d drained, %d unknown; all are in /metrics\n",
			len(list), all.Total, all.Down, all.AtRisk, all.Drained, all.Unknown)
	} else {
		show.rest(out, more)
	}
}

// printOutside lists the outside names, with --all. Otherwise the findings name those that fail.
func (show statusParts) printOutside(out *screen, o api.Outside) {
	if !show.all || o.Total == 0 {
		return
	}

	t := begin(out, "outside name", "state", "age", "AD", "addresses")
	for _, n := range o.Names {
		validated := "no"
		if n.Validated {
			validated = "yes"
		}
		t.row(n.Name, n.State, cmp.Or(n.Age, "-"), validated, cmp.Or(strings.Join(n.Addresses, " "), n.Detail))
	}
	t.end()
	if o.Total > len(o.Names) {
		fmt.Fprintf(out, "the worst %d of %d; leeward explain shows those of any name\n", len(o.Names), o.Total)
	}
}
