package pdnsapi

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/update"
)

// united returns the zone with the records of all sources. It includes unfit records, because tools read back what they
// wrote.
func (z *Zone) united() *Zone {
	all, united := z.view.zones, *z
	united.records = cmp.Or(all.State().WithUnfit(all.Bases.Zone(z.origin)), all.WithRecords.Zone(z.origin))
	return &united
}

// as returns the zone as a source sees it. For the source "", it has only the operator's records, so that the
// operator's tools do not try to delete the records of sources.
func (z *Zone) as(source string) *Zone {
	all, own := z.view.zones, z.united()
	own.source, own.records = source, cmp.Or(all.State().Alone(all.Bases.Zone(z.origin), source), own.records)
	return own
}

// setsBySource returns the RRsets that the client sees. Without a source, these include each RRset of each source.
func (z *Zone) setsBySource() []*set {
	sets, bySource := z.sets(), map[string][]zones.Record{}
	for source, r := range z.view.zones.State().Sourced(z.origin) {
		bySource[source] = append(bySource[source], r)
	}
	if z.source != "" || len(bySource) == 0 {
		return sets
	}

	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		for _, s := range group(slices.Values(bySource[source]), slices.Values([]update.Note{})) {
			s.source, sets = source, append(sets, s)
		}
	}
	slices.SortStableFunc(sets, func(a, b *set) int { return a.owner.Compare(b.owner) })
	return sets
}

// mostRemoved is how many names one update removes. Updates are limited in size.
const mostRemoved = 500

// RemoveSource revokes the tokens of a source, and then removes its records from all zones. Without confirm, it only
// says what it would do. After an error, a second call removes the rest.
func (n Node) RemoveSource(source string, confirm bool) (api.RemovedSource, error) {
	removed := api.RemovedSource{Orphaned: []string{}, Tokens: []string{}, Keys: []string{}}
	if err := steering.CheckSource(source); err != nil {
		return removed, err
	}
	// An update without changes returns when this node has caught up.
	if result := n.Update(update.Request{Zone: zones.Root, Key: zones.Root}); result.RCode == dns.RcodeServerFailure {
		return removed, errorOf(result)
	}
	v, err := n.View(nil)
	if err != nil {
		return removed, err
	}

	for t := range n.Chain.Records.State().Tokens() {
		if t.Source != source {
			continue
		}
		if removed.Tokens = append(removed.Tokens, t.Name); confirm {
			if err := errorOf(n.Update(update.Request{Order: update.Revoke, Token: t})); err != nil {
				return removed, err
			}
		}
	}

	for origin := range n.Chain.Records.State().Zones() {
		for some := range slices.Chunk(v.removal(origin, source, &removed), mostRemoved) {
			r := update.Request{Zone: origin, Key: zones.Root, Changes: some, Forget: true, Source: source}
			if !confirm {
				break
			}
			if err := errorOf(n.Update(r)); err != nil {
				return removed, err
			}
		}
	}
	if removed.Records+len(removed.Tokens) == 0 {
		return removed, errorf(http.StatusNotFound, "source %s has no records and no tokens", source)
	}

	for _, rule := range n.Chain.Settings().Config.Zones.Dynamic {
		if rule.Source == source && !slices.Contains(removed.Keys, rule.Key) {
			removed.Keys = append(removed.Keys, rule.Key)
		}
	}
	slices.Sort(removed.Orphaned)
	slices.Sort(removed.Tokens)
	removed.Done = confirm
	return removed, nil
}

// removal returns the changes that remove a source from a zone, and adds their effect to a report.
func (v *View) removal(origin zones.Name, source string, report *api.RemovedSource) (changes []update.Record) {
	targets := []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeCNAME, zones.TypeALIAS}
	given, kept := map[zones.Name]bool{}, map[zones.Name]bool{}
	for from, r := range v.node.Chain.Records.State().Sourced(origin) {
		leads := slices.Contains(targets, r.Type)
		if from != source {
			kept[r.Owner] = kept[r.Owner] || leads
			continue
		}

		if _, seen := given[r.Owner]; !seen {
			all := zones.Record{Owner: r.Owner, Type: dns.TypeANY}
			changes = append(changes, update.Record{Record: all, Class: dns.ClassANY})
		}
		given[r.Owner] = given[r.Owner] || leads
		report.Records++
	}
	if len(changes) == 0 {
		return nil
	}

	own := v.find(origin)
	for name, leads := range given {
		operatorHas := func(typ uint16) bool { return own != nil && own.records.SetAt(name, typ) != nil }
		if leads && !kept[name] && !slices.ContainsFunc(targets, operatorHas) {
			report.Orphaned = append(report.Orphaned, name.String())
		}
	}
	return changes
}
