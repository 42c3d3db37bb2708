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
	"leeward/internal/util"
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

	matches := func(r zones.Record) bool {
		return strings.EqualFold(zones.TypeName(r.Type), match) ||
			strings.Contains(strings.ToLower(r.Owner.String()+" "+contentOf(r)), match)
	}
	for _, s := range z.sets() {
		if match != "" && !slices.ContainsFunc(s, matches) {
			continue
		}
		if page.Total++; page.Total > offset && len(page.RRsets) < limit {
			name := s[0].Owner
			page.RRsets = append(page.RRsets, api.RRset{
				Name:    name.String(),
				Type:    zones.TypeName(s[0].Type),
				TTL:     s[0].TTL,
				Records: util.Map(s, contentOf),
				InFile:  file != nil && file.SetAt(name, s[0].Type) != nil,
			})
		}
	}
	return page, nil
}

const maxWarnings = 100

// Check returns what would happen to a patch, and changes nothing.
func (z *Zone) Check(p Patch) (api.CheckedChange, error) {
	checked := api.CheckedChange{Warnings: []string{}}
	r, err := z.request(p)
	if err != nil {
		checked.Error = err.Error()
	}
	if err != nil || len(r.Changes) == 0 {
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
