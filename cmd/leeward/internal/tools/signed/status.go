// Package signed does the work of "leeward dnssec". It compares the keys of signed zones with the DS records of their
// parents, decides whether the next step is safe, and says what to do.
package signed

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/internal/util"
)

// Status asks the parent zone for its DS records, and adds what is wrong with the signed zone.
func Status(ctx context.Context, zone api.SignedZoneMembers, parent *Parents) api.SigningStatus {
	status := api.SigningStatus{SignedZoneMembers: zone, Parent: api.ParentDS{DS: []string{}}}
	records, err := parent.ask(ctx, zone.Zone, parentTime)
	if err != nil {
		status.Parent.Problem = err.Error()
	}
	for _, ds := range records {
		status.Parent.DS = append(status.Parent.DS, fmt.Sprintf("%s IN DS %d %d %d %s", zone.Zone, ds.KeyTag, ds.Algorithm, ds.DigestType, strings.ToUpper(ds.Digest)))
	}
	status.Findings = signingFindings(status, matchDS(zone.Keys, records))
	return status
}

// PrintStatus prints what is wrong with a signed zone, then what to do, then its keys and nodes.
func PrintStatus(out *output.Screen, z api.SigningStatus) {
	if !api.Wrong(z.Findings) && z.Parent.Problem == "" {
		text := fmt.Sprintf("OK: %s is signed", BareName(z.Zone))
		if z.Stage == string(dnssec.Unsigned) {
			text = "OK"
		}
		if len(z.Parent.DS) > 0 {
			text += ", and the parent zone has its DS"
		}
		out.Item("", text, output.Green)
	}
	var steps []string
	for _, f := range z.Findings {
		switch f.Level {
		case api.LevelUsers:
			out.Item("! ", f.Text, output.Alarm)
		case api.LevelNote:
			out.Item("", f.Text, output.Normal)
		default:
			out.Item("! ", f.Text, output.Yellow)
		}
		if f.Do != "" && !slices.Contains(steps, f.Do) {
			steps = append(steps, f.Do)
		}
	}
	if len(steps) > 0 {
		out.Heading("DO NOW")
	}
	for _, step := range steps {
		out.Item("- ", step, output.Normal)
	}
	if z.ValidUntil == nil {
		return
	}
	fmt.Fprintln(out)
	out.Item("", fmt.Sprintf("serial %d, in the file %d; signatures are valid until %s or longer", z.Serial, z.FileSerial, z.ValidUntil.Format(time.DateOnly)), output.Normal)
	t := output.BeginTable(out, "key", "algorithm", "use")
	for _, key := range z.Keys {
		t.Row(key.Tag, key.Algorithm, useOf(key))
	}
	t.End()
	if len(z.Members) > 0 {
		t := output.BeginTable(out, "node", "keys")
		for _, m := range z.Members {
			t.Row(m.Name, memberCell(m.State))
		}
		t.End()
	}
}

func useOf(key api.SigningKey) string {
	use := "only published"
	switch {
	case key.Signs:
		use = "signs the zone"
	case key.Foreign && key.Passive:
		use = "only published, from the zone's records"
	case key.Foreign:
		use = "signs the keys offline"
	case !key.Passive:
		use = "signs the keys"
	}
	if key.Parent {
		use += "; the parent zone should have its DS"
	}
	return use
}

// memberCell returns the table cell that compares the keys of a member with those of this node.
func memberCell(state string) output.Coloured {
	switch state {
	case api.SigningSame:
		return output.Coloured{Text: "the same", Colour: output.Green}
	case api.SigningOther:
		return output.Coloured{Text: "others", Colour: output.Red}
	case api.SigningUnsigned:
		return output.Coloured{Text: "none", Colour: output.Red}
	case api.SigningAbsent:
		return output.Coloured{Text: "does not serve the zone", Colour: output.Normal}
	}
	return output.Coloured{Text: "unknown", Colour: output.Yellow}
}

// PrintList prints the problems of signed zones, then a table of the zones.
func PrintList(out *output.Screen, list []api.SignedZone) {
	if len(list) == 0 {
		out.Item("", "No zone is signed. To sign zones, add them to zones.signing, then run: leeward reload --config-too", output.Normal)
		return
	}
	for _, z := range list {
		if z.Problem != "" {
			out.Item("! ", fmt.Sprintf("queries for %s get SERVFAIL: %s", BareName(z.Zone), z.Problem), output.Alarm)
		}
		for _, flaw := range z.Flaws {
			out.Item("! ", flaw.Text, output.Yellow)
		}
	}
	t := output.NewTable(out, "zone", "keys", "algorithm", "serial", "valid until")
	for _, z := range list {
		var tags, algorithms []string
		for _, key := range z.Keys {
			tags = append(tags, fmt.Sprint(key.Tag))
			algorithms = util.AppendNew(algorithms, key.Algorithm)
		}
		until := "-"
		if z.ValidUntil != nil {
			until = z.ValidUntil.Format(time.DateOnly)
		}
		if z.Stage == string(dnssec.Unsigned) {
			tags = []string{"unsigned"}
		}
		t.Row(BareName(z.Zone), strings.Join(tags, " "), strings.Join(algorithms, " "), z.Serial, until)
	}
	t.End()
}
