package output

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/util"
)

// StatusParts selects the parts of a status to show.
type StatusParts struct {
	Votes bool // show the votes behind every verdict
	All   bool // show complete lists
}

// Lengths of lists without --all.
const (
	mostRows     = 20
	MostNames    = 10
	mostFindings = 10 // maximum number of findings for each level
)

// Print writes a status: the effect on clients, its causes, what to do now, then the lists.
func (show StatusParts) Print(out *Screen, s api.Status) {
	out.calm = s.Effect.Level != api.EffectDown
	show.printFindings(out, s)
	where := ""
	if s.Colo != "" || len(s.Colos) > 0 {
		where = " in " + cmp.Or(s.Colo, "no colo")
	}
	fmt.Fprintln(out)
	out.Item("", fmt.Sprintf("node %s%s, leeward %s, up since %s UTC", s.Node, where, s.Version, Clock(s.Started)), Normal)
	if s.NetworkDigest != "" && len(s.Colos) > 0 && (show.All || show.Votes) {
		fmt.Fprintf(out, "network %s, verdicts %s\n", s.NetworkDigest, s.VerdictDigest)
	}
	if s.Beacon != nil {
		out.Item("", BeaconSummary(s.Beacon), Normal)
	}
	printVoters(out, s.Dynamic)
	printIncidentsOpen(out, s.Incidents)
	printOverrides(out, util.Filter(s.Overrides, api.Override.Whole), s.Time)
	printDegrees(out, util.Filter(s.Overrides, func(o api.Override) bool { return !o.Whole() }), s.Time)
	show.printLeft(out, s.Left)
	show.printNames(out, s.Names)
	show.printUplinks(out, s)
	show.printUpstreams(out, s.Upstreams)
	printDemand(out, s)
	show.printServices(out, s)
	show.printOutside(out, s.Outside)
	show.printMembers(out, s)
	show.printZones(out, s)
	printGeo(out, s)
	if len(s.Challenges) > 0 {
		fmt.Fprintln(out)
		Challenges(out, s.Challenges)
	}
}

// effectColours has the colour of each level but ok.
var effectColours = map[string]Colour{
	api.EffectMaintenance: Violet, api.EffectAtRisk: Yellow, api.EffectMoved: Yellow, api.EffectDown: Alarm,
}

// printFindings writes the effect and the findings, then what to do about them.
func (show StatusParts) printFindings(out *Screen, s api.Status) {
	effectColour, felt := effectColours[s.Effect.Level]
	if felt {
		out.Item("", s.Effect.Text, effectColour)
	}
	if !api.Wrong(s.Findings) && s.Names.Unknown == 0 && (!felt || s.Effect.Level == api.EffectMaintenance) {
		text := "OK: no problems"
		if slices.ContainsFunc(s.Incidents, func(i api.OpenIncident) bool { return i.Cause.Kind != "operator" }) {
			text = "OK now; the incident below is still open"
		}
		out.Item("", text, Green)
	}
	if s.Effect.Level == api.EffectOK && s.Names.Total > 0 {
		out.Item("", s.Effect.Text, Normal)
	}
	begun := felt || s.Names.Total > 0 || !api.Wrong(s.Findings)
	for _, part := range []struct {
		level, heading, mark string
		colour               Colour
	}{{api.LevelUsers, "", "! ", Yellow}, {api.LevelCause, "CAUSE", "! ", Yellow}, {api.LevelWarning, "ALSO", "! ", Yellow}, {api.LevelNote, "NOTE", "", Normal}} {
		var texts []string
		for _, f := range s.Findings {
			if f.Level == part.level {
				texts = append(texts, f.Text)
			}
		}
		if len(texts) > 0 && part.heading != "" && begun {
			out.Heading(part.heading)
		}
		begun = begun || len(texts) > 0
		show.printItems(out, part.mark, texts, part.colour)
	}
	if list := advice(s.Findings); len(list) > 0 {
		out.Heading("DO NOW")
		show.printItems(out, "- ", list, Normal)
	}
}

func (show StatusParts) printItems(out *Screen, mark string, texts []string, c Colour) {
	list, more := firstRows(show, texts, mostFindings)
	for _, text := range list {
		out.Item(mark, text, c)
	}
	show.rest(out, more)
}

// advice returns what to do now, without repetitions. Advice about causes comes first.
func advice(findings []api.Finding) (list []string) {
	for _, level := range []string{api.LevelCause, api.LevelUsers, api.LevelWarning} {
		for _, f := range findings {
			if f.Level == level && f.Do != "" && !slices.Contains(list, f.Do) {
				list = append(list, f.Do)
			}
		}
	}
	return list
}

// rest writes how many rows were left out.
func (show StatusParts) rest(out *Screen, more int) {
	if more > 0 {
		fmt.Fprintf(out, "and %d more: leeward status --all\n", more)
	}
}

// firstRows returns the rows to show, and how many are left out.
func firstRows[T any](show StatusParts, list []T, most int) (rows []T, more int) {
	if show.All || len(list) <= most {
		return list, 0
	}
	return list[:most], len(list) - most
}

// worstRows sorts rows by rank, and cuts the list.
func worstRows[T any](show StatusParts, list []T, most int, rank func(T) int) (rows []T, more int) {
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(rank(a), rank(b)) })
	return firstRows(show, list, most)
}

func printIncidentsOpen(out *Screen, incidents []api.OpenIncident) {
	if len(incidents) == 0 {
		return
	}
	t := BeginTable(out, "open incident", "since", "what")
	for _, i := range incidents {
		what := i.Title
		if i.Worst != nil {
			if share, of := i.Worst.Moved(); share > 0 && share < 0.9995 { // it would be shown as 100 %
				what += fmt.Sprintf("; %s moved for %s", ShareOf(share, of), RecordSet(i.Worst.Name))
			}
		}
		t.Row(i.ID, Time(i.Start), what)
	}
	t.End()
}

func printOverrides(out *Screen, overrides []api.Override, now time.Time) {
	if len(overrides) == 0 {
		return
	}
	t := BeginTable(out, "drained", "since", "until", "by", "reason")
	for _, o := range overrides {
		t.Row(Coloured{o.Target, Violet}, Time(o.Issued), describeEnd(o, now), o.By, o.Reason)
	}
	t.End()
}

// printDegrees lists the drains that are partial, slow or planned.
func printDegrees(out *Screen, overrides []api.Override, now time.Time) {
	if len(overrides) == 0 {
		return
	}

	t := BeginTable(out, "by degrees", "state", "requested", "moved", "measured", "start", "until", "by", "reason")
	for _, o := range overrides {
		d, measured := o.Degrees, "-"
		if d.Measured != nil {
			measured = fmt.Sprint(*d.Measured, "%")
		}
		t.Row(Coloured{o.Target, Violet}, o.Action, fmt.Sprint(d.Share, "%"), fmt.Sprint(d.Moved, "%"), measured,
			Time(o.Issued), describeEnd(o, now), o.By, o.Reason)
	}
	t.End()
}

// describeEnd returns when a drain ends, and how much time is left. The time left is correct even if the reader's clock is wrong.
func describeEnd(o api.Override, now time.Time) string {
	switch {
	case o.Until == nil:
		return "undrained"
	case now.IsZero(): // nodes of release 0.1 do not send the time
		return Time(*o.Until)
	}
	return fmt.Sprintf("%s, in %s", Time(*o.Until), Span(o.Until.Sub(now)))
}

func (show StatusParts) printLeft(out *Screen, left []api.Left) {
	if len(left) == 0 {
		return
	}

	list, more := firstRows(show, left, mostRows)
	t := BeginTable(out, "failed over", "clients left", "since", "it is now")
	for _, l := range list {
		t.Row(l.Name, l.Left, Time(l.Since), strings.Replace(l.State, api.LeftFailing, "out of service", 1))
	}
	t.End()
	show.rest(out, more)
}

func (show StatusParts) printNames(out *Screen, names api.NameList) {
	if names.Total == 0 {
		return
	}
	t := BeginTable(out, "name", "state", "in service", "out of service")
	list, _ := firstRows(show, names.Names, MostNames)
	for _, n := range list {
		t.Row(strings.TrimSuffix(n.Name, "."), levelCell(n), cmp.Or(colosOf(n.Healthy), "none"), colosOf(n.Unhealthy))
	}
	t.End()
	show.rest(out, names.Total-len(list))
}

// colosOf lists the colos that fit into a narrow column, and counts the others.
func colosOf(colos []string) string {
	const most = 26
	text := strings.Join(colos, " ")
	for shown := len(colos) - 1; shown > 0 && len(text) > most; shown-- {
		text = fmt.Sprintf("%s and %d more", strings.Join(colos[:shown], " "), len(colos)-shown)
	}
	return text
}

// levelCell returns the state of a name. Nodes of earlier releases send no level, so it shows their own word.
func levelCell(n api.SteeredName) Coloured {
	switch {
	case n.Level == "", n.Level == api.EffectOK && n.Health == dnsserver.HealthUnknown:
		return Coloured{string(n.Health), Normal}
	case n.Level == api.EffectOK:
		return Coloured{"up", Green}
	}
	return Coloured{n.Level, effectColours[n.Level]}
}

// BeaconSummary describes the beacon in one line.
func BeaconSummary(b *api.Beacon) string {
	effect := "nobody is moved"
	if b.Mode == api.BeaconOn {
		effect = Percent(b.Share) + " are moved"
	}
	return fmt.Sprintf("beacon in mode %s: %s, %s from %s; %s", b.Mode, util.Plural(b.CutsTotal, "cut"),
		util.Plural(b.OvertakesTotal, "overtake"), util.Plural(b.Subnets, "subnet"), effect)
}
