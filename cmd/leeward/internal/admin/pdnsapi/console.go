package pdnsapi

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
	offset, limit, err := parsePaging(query)
	if err != nil {
		return page, err
	}

	for _, s := range z.setsBySource() {
		if match != "" && !matches(s.row(), match) {
			continue
		}
		if page.Total++; page.Total > offset && len(page.RRsets) < limit {
			row := s.row()
			row.InFile = s.source == "" && file != nil && file.SetAt(s.owner, s.typ) != nil
			page.RRsets = append(page.RRsets, row)
		}
	}
	return page, nil
}

func parsePaging(query url.Values) (offset, limit int, err error) {
	offset, badOffset := strconv.Atoi(cmp.Or(query.Get("offset"), "0"))
	limit, badLimit := strconv.Atoi(cmp.Or(query.Get("limit"), "100"))
	if badOffset != nil || badLimit != nil || offset < 0 || limit < 1 || limit > 1000 {
		err = errors.New("offset= must be a number from 0, and limit= one from 1 to 1000")
	}
	return offset, limit, err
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

	row.Source, row.Comments = s.source, []string{}
	for _, c := range set.Comments {
		if c.Content != "" {
			row.Comments = append(row.Comments, c.Content)
		}
	}
	return row
}

// matches reports whether a lower-case text is the type or source of an RRset, or a part of its name, data or comments.
func matches(row api.RRset, text string) bool {
	has := func(content string) bool { return strings.Contains(strings.ToLower(row.Name+" "+content), text) }
	return strings.EqualFold(row.Type, text) || row.Source == text ||
		slices.ContainsFunc(slices.Concat(row.Records, row.Disabled, row.Comments), has)
}

const maxWarnings = 100

// Check returns what would happen to a patch, and changes nothing.
func (z *Zone) Check(p Patch) (api.CheckedChange, error) {
	r, err := z.request(p)
	if err != nil {
		return api.CheckedChange{Error: err.Error(), Warnings: []string{}}, nil
	}
	return z.check(r)
}

func (z *Zone) check(r update.Request) (api.CheckedChange, error) {
	checked := api.CheckedChange{Warnings: []string{}}
	if len(r.Changes)+len(r.Notes) == 0 {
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

	checked.Warnings = append(checked.Warnings, endedServices(z.view.zones.WithRecords.Zone(z.origin), after, r)...)
	if result.Why != "" {
		checked.Warnings = append(checked.Warnings, result.Why)
	}
	if slices.ContainsFunc(r.Changes, func(c update.Record) bool { return c.Record == placeholder(z.origin) }) {
		checked.Warnings = append(checked.Warnings, "the zone would have no name server (add an NS record)")
	}

	if z.view.node.Source != "" { // the findings would show the records of other sources
		return checked, nil
	}

	known := map[string]bool{}
	for _, text := range z.findings(z.united().records) {
		known[text] = true
	}
	for _, text := range z.findings(after) {
		if !known[text] && len(checked.Warnings) < maxWarnings {
			checked.Warnings, known[text] = append(checked.Warnings, text), true
		}
	}
	return checked, nil
}

// endedServices returns warnings if a request ends mail or the site. The zone is valid without them, so leeward check
// cannot tell.
func endedServices(before, after *zones.Zone, r update.Request) (warnings []string) {
	for _, name := range []zones.Name{r.Zone, "\x03www" + r.Zone} {
		if hasAddress(before, name) && !hasAddress(after, name) {
			warnings = append(warnings, name.Bare()+" would have no address: visitors could no longer reach the site")
		}
	}

	seen := map[zones.Name]bool{}
	for _, c := range r.Changes {
		if !seen[c.Owner] && takesMail(before, c.Owner) && !takesMail(after, c.Owner) && len(warnings) < maxWarnings/2 {
			warnings = append(warnings, c.Owner.Bare()+" would have no mail server (MX): mail to it would stop")
		}
		seen[c.Owner] = true
	}
	return warnings
}

// hasAddress reports whether the apex or a name right below it leads to an address, perhaps through a wildcard.
func hasAddress(z *zones.Zone, name zones.Name) bool {
	if z.NodeAt(name) == nil {
		name = "\x01*" + z.Origin()
	}
	return slices.ContainsFunc([]uint16{dns.TypeA, dns.TypeAAAA, dns.TypeCNAME, zones.TypeALIAS},
		func(typ uint16) bool { return z.SetAt(name, typ) != nil })
}

// takesMail reports whether a name has an MX record other than the null MX (RFC 7505).
func takesMail(z *zones.Zone, name zones.Name) bool {
	s := z.SetAt(name, dns.TypeMX)
	return s != nil && (s.Len() > 1 || zones.Name(s.RData(0)[2:]) != zones.Root)
}

// findings returns what leeward check would find in a file with a version of the zone.
func (z *Zone) findings(version *zones.Zone) (texts []string) {
	size := 0
	for r := range version.All() {
		size += len(r.Owner) + len(r.RData) + 32 // with room for the TTL, class, type and quotes
	}

	var text strings.Builder
	text.Grow(size) // a text that grows step by step leaves four times its size as garbage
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
