package main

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

// statusParts selects the parts of a status to show.
type statusParts struct {
	votes bool // show the votes behind every verdict
	all   bool // show complete lists
}

// Lengths of lists without --all.
const (
	mostRows     = 20
	mostNames    = 10
	mostFindings = 10 // maximum number of findings for each level
)

// print writes a status: the effect on clients, its causes, what to do now, then the lists.
func (show statusParts) print(out *screen, s api.Status) {
	out.calm = s.Effect.Level != api.EffectDown
	show.printFindings(out, s)
	where := ""
	if s.Colo != "" || len(s.Colos) > 0 {
		where = " in " + cmp.Or(s.Colo, "no colo")
	}
	fmt.Fprintln(out)
	out.item("", fmt.Sprintf("node %s%s, leeward %s, up since %s UTC", s.Node, where, s.Version, clock(s.Started)), normal)
	if s.NetworkDigest != "" && len(s.Colos) > 0 && (show.all || show.votes) {
		fmt.Fprintf(out, "network %s, verdicts %s\n", s.NetworkDigest, s.VerdictDigest)
	}
	if s.Beacon != nil {
		out.item("", beaconSummary(s.Beacon), normal)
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
		printChallenges(out, s.Challenges)
	}
}

// effectColours has the colour of each level but ok.
var effectColours = map[string]colour{
	api.EffectMaintenance: violet, api.EffectAtRisk: yellow, api.EffectMoved: yellow, api.EffectDown: alarm,
}

// printFindings writes the effect and the findings, then what to do about them.
func (show statusParts) printFindings(out *screen, s api.Status) {
	effectColour, felt := effectColours[s.Effect.Level]
	if felt {
		out.item("", s.Effect.Text, effectColour)
	}
	if !api.Wrong(s.Findings) && s.Names.Unknown == 0 && (!felt || s.Effect.Level == api.EffectMaintenance) {
		text := "OK: no problems"
		if slices.ContainsFunc(s.Incidents, func(i api.OpenIncident) bool { return i.Cause.Kind != "operator" }) {
			text = "OK now; the incident below is still open"
		}
		out.item("", text, green)
	}
	if s.Effect.Level == api.EffectOK && s.Names.Total > 0 {
		out.item("", s.Effect.Text, normal)
	}
	begun := felt || s.Names.Total > 0 || !api.Wrong(s.Findings)
	for _, part := range []struct {
		level, heading, mark string
		colour               colour
	}{{api.LevelUsers, "", "! ", yellow}, {api.LevelCause, "CAUSE", "! ", yellow}, {api.LevelWarning, "ALSO", "! ", yellow}, {api.LevelNote, "NOTE", "", normal}} {
		var texts []string
		for _, f := range s.Findings {
			if f.Level == part.level {
				texts = append(texts, f.Text)
			}
		}
		if len(texts) > 0 && part.heading != "" && begun {
			out.heading(part.heading)
		}
		begun = begun || len(texts) > 0
		show.printItems(out, part.mark, texts, part.colour)
	}
	if list := advice(s.Findings); len(list) > 0 {
		out.heading("DO NOW")
		show.printItems(out, "- ", list, normal)
	}
}

func (show statusParts) printItems(out *screen, mark string, texts []string, c colour) {
	list, more := firstRows(show, texts, mostFindings)
	for _, text := range list {
		out.item(mark, text, c)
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
func (show statusParts) rest(out *screen, more int) {
	if more > 0 {
		fmt.Fprintf(out, "and %d more: leeward status --all\n", more)
	}
}

// firstRows returns the rows to show, and how many are left out.
func firstRows[T any](show statusParts, list []T, most int) (rows []T, more int) {
	if show.all || len(list) <= most {
		return list, 0
	}
	return list[:most], len(list) - most
}

// worstRows sorts rows by rank, and cuts the list.
func worstRows[T any](show statusParts, list []T, most int, rank func(T) int) (rows []T, more int) {
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(rank(a), rank(b)) })
	return firstRows(show, list, most)
}

func printIncidentsOpen(out *screen, incidents []api.OpenIncident) {
	if len(incidents) == 0 {
		return
	}
	t := begin(out, "open incident", "since", "what")
	for _, i := range incidents {
		what := i.Title
		if i.Worst != nil {
			if share, of := i.Worst.Moved(); share > 0 && share < 0.9995 { // it would be shown as 100 %
				what += fmt.Sprintf("; %s moved for %s", shareOf(share, of), recordSet(i.Worst.Name))
			}
		}
		t.row(i.ID, formatTime(i.Start), what)
	}
	t.end()
}

func printOverrides(out *screen, overrides []api.Override, now time.Time) {
	if len(overrides) == 0 {
		return
	}
	t := begin(out, "drained", "since", "until", "by", "reason")
	for _, o := range overrides {
		t.row(coloured{o.Target, violet}, formatTime(o.Issued), describeEnd(o, now), o.By, o.Reason)
	}
	t.end()
}

// printDegrees lists the drains that are partial, slow or planned.
func printDegrees(out *screen, overrides []api.Override, now time.Time) {
	if len(overrides) == 0 {
		return
	}

	t := begin(out, "by degrees", "state", "requested", "moved", "measured", "start", "until", "by", "reason")
	for _, o := range overrides {
		d, measured := o.Degrees, "-"
		if d.Measured != nil {
			measured = fmt.Sprint(*d.Measured, "%")
		}
		t.row(coloured{o.Target, violet}, o.Action, fmt.Sprint(d.Share, "%"), fmt.Sprint(d.Moved, "%"), measured,
			formatTime(o.Issued), describeEnd(o, now), o.By, o.Reason)
	}
	t.end()
}

// describeEnd returns when a drain ends, and how much time is left. The time left is correct even if the reader's clock is wrong.
func describeEnd(o api.Override, now time.Time) string {
	switch {
	case o.Until == nil:
		return "undrained"
	case now.IsZero(): // nodes of release 0.1 do not send the time
		return formatTime(*o.Until)
	}
	return fmt.Sprintf("%s, in %s", formatTime(*o.Until), span(o.Until.Sub(now)))
}

func (show statusParts) printLeft(out *screen, left []api.Left) {
	if len(left) == 0 {
		return
	}

	list, more := firstRows(show, left, mostRows)
	t := begin(out, "failed over", "clients left", "since", "it is now")
	for _, l := range list {
		t.row(l.Name, l.Left, formatTime(l.Since), strings.Replace(l.State, api.LeftFailing, "out of service", 1))
	}
	t.end()
	show.rest(out, more)
}

func (show statusParts) printNames(out *screen, names api.NameList) {
	if names.Total == 0 {
		return
	}
	t := begin(out, "name", "state", "in service", "out of service")
	list, _ := firstRows(show, names.Names, mostNames)
	for _, n := range list {
		t.row(strings.TrimSuffix(n.Name, "."), levelCell(n), cmp.Or(colosOf(n.Healthy), "none"), colosOf(n.Unhealthy))
	}
	t.end()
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
func levelCell(n api.SteeredName) coloured {
	switch {
	case n.Level == "", n.Level == api.EffectOK && n.Health == dnsserver.HealthUnknown:
		return coloured{string(n.Health), normal}
	case n.Level == api.EffectOK:
		return coloured{"up", green}
	}
	return coloured{n.Level, effectColours[n.Level]}
}
