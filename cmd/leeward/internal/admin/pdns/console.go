package pdns

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
	"leeward/zones/lint"
	"leeward/zones/update"
)

// Page returns the RRsets that the parameters match, offset and limit select.
func (z *Zone) Page(query url.Values) (api.RRsetPage, error) {
	file, match := z.file(), strings.ToLower(query.Get("match"))
	page := api.RRsetPage{
		Zone:    z.origin.String(),
		HasFile: file != nil,
		File:    z.path(),
		RRsets:  []api.RRset{},
	}
	offset, badOffset := strconv.Atoi(cmp.Or(query.Get("offset"), "0"))
	limit, badLimit := strconv.Atoi(cmp.Or(query.Get("limit"), "100"))
	if badOffset != nil || badLimit != nil || offset < 0 || limit < 1 || limit > 1000 {
		return page, errors.New("offset= must be a number from 0, and limit= one from 1 to 1000")
	}

	for _, s := range z.sets() {
		if match != "" && !matches(s.row(), match) {
			continue
		}
		if page.Total++; page.Total > offset && len(page.RRsets) < limit {
			row := s.row()
			row.InFile = file != nil && file.SetAt(s.owner, s.typ) != nil
			page.RRsets = append(page.RRsets, row)
		}
	}
	return page, nil
}

// row returns the set for a page.
func (s *set) row() api.RRset {
	set := s.rrset()
	ttl, _ := set.TTL.Int64()
	row := api.RRset{Name: set.Name, Type: set.Type, TTL: uint32(ttl), Records: []string{}, Disabled: []string{}}
	for _, r := range set.Records {
		if r.Disabled {
			row.Disabled = append(row.Disabled, r.Content)
		} else {
			row.Records = append(row.Records, r.Content)
		}
	}

	row.Comments = []string{}
	for _, c := range set.Comments {
		if c.Content != "" {
			row.Comments = append(row.Comments, c.Content)
		}
	}
	return row
}

// matches reports whether a lower-case text is the type of an RRset, or a part of its name, data or comments.
func matches(row api.RRset, text string) bool {
	has := func(content string) bool { return strings.Contains(strings.ToLower(row.Name+" "+content), text) }
	return strings.EqualFold(row.Type, text) ||
		slices.ContainsFunc(slices.Concat(row.Records, row.Disabled, row.Comments), has)
}

const maxWarnings = 100

// Check returns what would happen to a patch, and changes nothing.
func (z *Zone) Check(p Patch) (api.CheckedChange, error) {
	checked := api.CheckedChange{Warnings: []string{}}
	r, err := z.request(p)
	if err != nil {
		checked.Error = err.Error()
	}
	if err != nil || len(r.Changes)+len(r.Notes) == 0 {
		return checked, nil
	}

	after, result := z.view.node.Chain.Try(r)
	if result.RCode == dns.RcodeServerFailure {
		return checked, errorOf(result)
	}
	if result.RCode != dns.RcodeSuccess {
		checked.Error = result.Why
		return checked, nil
	}

	if result.Why != "" {
		checked.Warnings = append(checked.Warnings, result.Why)
	}
	if slices.ContainsFunc(r.Changes, func(c update.Record) bool { return c.Record == placeholder(z.origin) }) {
		checked.Warnings = append(checked.Warnings, "the zone would have no name server (add an NS record)")
	}

	known := map[string]bool{}
	for _, text := range z.findings(z.records) {
		known[text] = true
	}
	for _, text := range z.findings(after) {
		if !known[text] && len(checked.Warnings) < maxWarnings {
			checked.Warnings, known[text] = append(checked.Warnings, text), true
		}
	}
	return checked, nil
}

// findings returns what leeward check would find in a file with a version of the zone.
func (z *Zone) findings(version *zones.Zone) (texts []string) {
	var text strings.Builder
	for r := range version.All() {
		fmt.Fprintln(&text, r)
	}

	in := z.view.node.Chain.Settings()
	source := zones.Source{Origin: z.origin, Text: text.String(), Network: in.Network}
	beside := lint.Beside{WithoutAS: in.Config.Steering.Geo.ASN == "", WithoutColos: len(in.Config.Colos) == 0}
	beside.AllPlaces = true
	_, findings, err := lint.Check(source, time.Now(), beside)
	if err != nil {
		findings = lint.Refusal(err)
	}

	for _, f := range findings {
		for _, place := range f.Places {
			line := lint.Place{Name: place.Name, What: place.What}.String()
			if f.Do != "" {
				line += " (" + f.Do + ")"
			}
			texts = append(texts, line)
		}
	}
	return texts
}
