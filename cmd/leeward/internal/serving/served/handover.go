package served

import (
	"fmt"
	"slices"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// This file finds the tokens that the former owner of a domain may have left. Only the operator knows which tokens
// belong to one customer, so they are reported, and stay valid.

// Overlaps returns the other tokens that can change some of the same records as a token. Panels do not count.
func (z *Zones) Overlaps(t update.Token) (others []update.Token) {
	isPanel := func(t update.Token) bool { return slices.Contains(t.Zones, wildcard+zones.Root) }
	if isPanel(t) {
		return nil
	}

	for other := range z.tokens.all {
		if other.Name != t.Name && !isPanel(other) && (z.reaches(t, other) || z.reaches(other, t)) {
			others = append(others, other)
		}
	}
	return others
}

// reaches reports whether a token has one of the zones or names of another.
func (z *Zones) reaches(t, other update.Token) bool {
	hasName := func(name zones.Name) bool {
		return slices.Contains(t.Names, name) || z.zoneAmong(name, t.Zones.Has) != ""
	}
	return slices.ContainsFunc(other.Zones, t.Zones.Has) || slices.ContainsFunc(other.Names, hasName)
}

// zoneAmong returns the zone that has a name, or would have it if it existed. It returns "" unless that zone is wanted.
func (z *Zones) zoneAmong(name zones.Name, wanted func(origin zones.Name) bool) zones.Name {
	for origin := name; origin != zones.Root; origin = parent(origin) {
		if wanted(origin) {
			return origin
		}
		if z.WithRecords.Zone(origin) != nil {
			break
		}
	}
	return ""
}

// handovers returns the zones that were deleted or got a new token in the last week, each with the time from which a
// token belongs to the present owner. Tokens with a source count only if withSources is set.
func (z *Zones) handovers(now time.Time, withSources bool) map[zones.Name]time.Time {
	since := map[zones.Name]time.Time{}
	add := func(origin zones.Name, at time.Time) {
		if now.Sub(at) < update.KeepDeleted && at.After(since[origin]) && origin != wildcard+zones.Root {
			since[origin] = at
		}
	}

	for origin, head := range z.records.Deleted() {
		add(origin, head.Deleted.Add(time.Second)) // dates have whole seconds
	}
	for t := range z.records.Tokens() {
		for _, entry := range t.Zones {
			if withSources || t.Source == "" {
				add(entry, t.Created)
			}
		}
	}
	return since
}

// TokenProblems reports the tokens that are older than a handover of their zone. Any goroutine may call it.
func (c *Chain) TokenProblems(f *api.Findings) {
	z := c.Current()
	all := z.handovers(time.Now(), true)
	if len(all) == 0 {
		return
	}
	sourceless := z.handovers(time.Now(), false)

	var left []string
	for t := range z.tokens.all {
		since := all
		if t.Source != "" { // a new source joins the others, and does not replace them
			since = sourceless
		}

		isNewer := func(origin zones.Name) bool { return since[origin].After(t.Created) }
		origins := util.Filter(t.Zones, isNewer)
		for _, name := range t.Names {
			if origin := z.zoneAmong(name, isNewer); origin != "" {
				origins = append(origins, origin)
			}
		}
		if len(origins) > 0 {
			left = append(left, fmt.Sprintf("%s (%s)", t.Name, origins[0].Bare()))
		}
	}

	if slices.Sort(left); len(left) > 0 {
		f.Note("older tokens still have a zone that was deleted or got a new token: %s; revoke those of a former owner",
			util.FirstFew(left, 5, ", "))
	}
}
