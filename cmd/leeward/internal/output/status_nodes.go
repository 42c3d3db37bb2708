package output

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

func (show StatusParts) printMembers(out *Screen, s api.Status) {
	list, more := worstRows(show, s.Members, mostRows, func(m api.Member) int { return memberRank(m, s) })
	header := []string{"node", "colo", "state", "heard", "clock", "version", "sees", "address"}
	noColos := len(s.Colos) == 0 && !slices.ContainsFunc(s.Members, func(m api.Member) bool { return m.Colo != "" })
	if noColos {
		header = slices.Delete(header, 1, 2)
	}

	t := BeginTable(out, header...)
	for _, m := range list {
		addresses := m.Addresses
		if len(addresses) == 0 {
			addresses = []string{m.Address}
		}
		row := []any{m.Name, m.Colo, stateCell(m.State), m.HeartbeatAge + " ago", m.ClockSkew, m.Version, viewOf(m, s), strings.Join(addresses, " ")}
		if noColos {
			row = slices.Delete(row, 1, 2)
		}
		t.Row(row...)
	}
	t.End()
	show.rest(out, more)
	if a := s.Agreement; a != nil && show.Votes {
		fmt.Fprintln(out)
		out.Item("", fmt.Sprintf("last agreement: %s down; first failed probe at %s, verdict here after %s, on all nodes after %s",
			strings.Join(a.On, ", "), Time(a.FirstFailure), a.JudgedAfter, a.AgreedAfter), Normal)
	}
}

// memberRank orders members: first dead and suspect members, then members with another network configuration or other verdicts, then
// the rest.
func memberRank(m api.Member, s api.Status) int {
	switch {
	case m.State == "dead", m.State == "suspect":
		return 0
	case m.State == "alive" && viewOf(m, s) != "the same":
		return 1
	case m.State == "alive":
		return 2
	}
	return 3
}

func stateCell(state string) Coloured {
	switch state {
	case "dead":
		return Coloured{state, Red}
	case "suspect":
		return Coloured{state, Yellow}
	}
	return Coloured{state, Normal}
}

// viewOf compares a member's network configuration and verdicts with those of this node.
func viewOf(m api.Member, s api.Status) string {
	switch {
	case m.State != "alive", m.NetworkDigest == "" && s.NetworkDigest != "":
		return "-"
	case m.NetworkDigest != s.NetworkDigest:
		return "different network"
	case m.VerdictDigest != s.VerdictDigest:
		return "different verdicts"
	}
	return "the same"
}

func (show StatusParts) printZones(out *Screen, s api.Status) {
	var all []api.Zone
	for _, z := range s.Zones {
		if z.Origin != "" { // files and directories without a zone name are findings
			all = append(all, z)
		}
	}
	list, more := worstRows(show, all, mostRows, api.Zone.Rank)
	t := BeginTable(out, "zone", "from", "serial", "records", "steered", "loaded", "notes")
	for _, z := range list {
		var notes []string
		if z.Error != "" {
			notes = append(notes, "see ! above")
		}
		switch w := z.Waiting; {
		case w != nil && w.Until != nil:
			notes = append(notes, fmt.Sprintf("serial %d is served at %s", w.Serial, Time(*w.Until)))
		case w != nil:
			notes = append(notes, fmt.Sprintf("serial %d was withdrawn", w.Serial))
		case z.FileSerial != z.Serial:
			notes = append(notes, fmt.Sprintf("the file has serial %d", z.FileSerial))
		}
		if z.Dynamic > 0 && z.Source != "api" {
			notes = append(notes, "and "+util.Plural(z.Dynamic, "dynamic record"))
		}
		if z.Primary != "" {
			notes = append(notes, "from "+z.Primary)
		}
		t.Row(z.Origin, z.Source, z.Serial, z.Records, z.Steered, Time(z.Loaded), strings.Join(append(notes, z.Warnings...), "; "))
	}
	t.End()
	show.rest(out, more)
}

func printGeo(out *Screen, s api.Status) {
	if len(s.Geo) == 0 {
		return
	}
	t := BeginTable(out, "client map", "loaded", "file")
	for _, f := range s.Geo {
		if f.Error != "" {
			f.File += " (see ! above)"
		}
		t.Row(f.Key, Time(f.Loaded), f.File)
	}
	t.End()
}

// printVoters prints which nodes store dynamic updates.
func printVoters(out *Screen, d *api.Dynamic) {
	if d == nil || !d.Majority {
		return
	}
	var names []string
	for _, v := range d.Voters {
		if v.Problem == "" {
			names = append(names, v.Name)
		}
	}
	out.Item("", fmt.Sprintf("dynamic updates are decided by %s, and stored on %s", d.Leader,
		cmp.Or(strings.Join(names, ", "), "no voting node that this one reaches")), Normal)
}

// Challenges writes a table of ACME challenges.
func Challenges(out io.Writer, list []api.Challenge) {
	if len(list) == 0 {
		fmt.Fprintln(out, "no challenges")
		return
	}

	t := NewTable(out, "challenge", "token", "by", "until", "answered")
	for _, c := range list {
		answered := "yes"
		if c.Problem != "" {
			answered = "no: " + c.Problem
		}
		t.Row(c.Name, c.Token, c.By, Clock(c.Until), answered)
	}
	t.End()
}
