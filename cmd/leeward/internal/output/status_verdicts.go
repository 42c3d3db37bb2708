package output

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

// VerdictCell returns the table cell for a verdict.
func VerdictCell(verdict steering.State, stale bool) Coloured {
	text := verdict.String()
	if stale {
		text += " (stale)"
	}
	return Coloured{text, colourOf(verdict)}
}

func (show StatusParts) printUplinks(out *Screen, s api.Status) {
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
	t := BeginTable(out, "uplink", "verdict", "since", "reason")
	for _, u := range list {
		t.Row(u.name, VerdictCell(u.Verdict, u.Stale), Time(u.Since), u.Reason)
		if show.Votes {
			printVotes(t, u.Votes)
		}
	}
	t.End()
	show.rest(out, more)
}

// printVotes adds the votes behind a verdict to the table of verdicts.
func printVotes(t *Table, votes []api.Vote) {
	for _, v := range votes {
		age := v.Age
		if !v.Fresh {
			age += ", stale"
		}
		if v.Blind {
			age += ", blind"
		}
		t.Row("  "+v.Observer, v.State, age, v.Address+" "+v.Detail)
	}
}

func (show StatusParts) printUpstreams(out *Screen, upstreams []api.Upstream) {
	if len(upstreams) == 0 {
		return
	}
	list, more := worstRows(show, upstreams, mostRows, func(u api.Upstream) int { return verdictRank(u.State()) })
	t := BeginTable(out, "upstream", "verdict", "since", "reason")
	for _, u := range list {
		t.Row(u.Name, VerdictCell(u.State(), false), Time(u.Since), u.Reason)
	}
	t.End()
	show.rest(out, more)
}

func printDemand(out *Screen, s api.Status) {
	if len(s.Colos) == 0 || s.Colos[0].Demand == nil {
		return
	}
	t := BeginTable(out, "colo", "capacity", "demand", "nearest to", "load", "sheds")
	for _, c := range s.Colos {
		capacity, load := "", ""
		if c.Demand.Capacity > 0 {
			capacity = fmt.Sprintf("%g/s", c.Demand.Capacity)
		}
		if c.Demand.Load != nil {
			load = fmt.Sprintf("%g", *c.Demand.Load)
		}
		t.Row(c.Name, capacity, fmt.Sprintf("%g/s", c.Demand.Demand), fmt.Sprintf("%g/s", c.Demand.Natural), load, fmt.Sprintf("%.0f %%", 100*c.Demand.Shed))
	}
	t.End()
}

func (show StatusParts) printServices(out *Screen, s api.Status) {
	if len(s.Services) == 0 {
		return
	}
	list, more := worstRows(show, s.Services, mostRows, func(v api.Service) int { return verdictRank(v.Verdict) })
	what := "address"
	if slices.ContainsFunc(list, func(v api.Service) bool { return v.Host }) {
		what = "target"
	}
	t := BeginTable(out, "check of "+what, "verdict", "since", "reason")
	for _, v := range list {
		what := v.Check + " " + v.Address
		if v.Source != "" {
			what += " source:" + v.Source
		}
		if v.Colo != "" {
			what += " " + uplinkName(v.Colo, v.Upstreams)
		}
		t.Row(what, VerdictCell(v.Verdict, v.Stale), Time(v.Since), v.Reason)
		if show.Votes {
			printVotes(t, v.Votes)
		}
	}
	t.End()

	if all := s.ServiceCounts; all.Total > len(s.Services) {
		fmt.Fprintf(out, "the worst %d of %d: %d down, %d at risk, %d drained, %d unknown; all are in /metrics\n",
			len(list), all.Total, all.Down, all.AtRisk, all.Drained, all.Unknown)
	} else {
		show.rest(out, more)
	}
}

// printOutside lists the outside names, with --all. Otherwise the findings name those that fail.
func (show StatusParts) printOutside(out *Screen, o api.Outside) {
	if !show.All || o.Total == 0 {
		return
	}

	t := BeginTable(out, "outside name", "state", "age", "AD", "addresses")
	for _, n := range o.Names {
		validated := "no"
		if n.Validated {
			validated = "yes"
		}
		t.Row(n.Name, n.State, cmp.Or(n.Age, "-"), validated, cmp.Or(strings.Join(n.Addresses, " "), n.Detail))
	}
	t.End()
	if o.Total > len(o.Names) {
		fmt.Fprintf(out, "the worst %d of %d; leeward explain shows those of any name\n", len(o.Names), o.Total)
	}
}
