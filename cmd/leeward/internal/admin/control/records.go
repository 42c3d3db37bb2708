package control

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// lackingRecords returns an error if this node cannot say which dynamic records there are.
func (z *Zones) lackingRecords() error {
	if why := z.Records.Lacking(); why != "" {
		return &api.Refusal{Reason: "ask another node instead of this one: " + why}
	}
	return nil
}

// ZoneRecords returns the dynamic records of a zone. If there is no such zone any more, all its records are hidden.
func (z *Zones) ZoneRecords(name zones.Name) (api.ZoneRecords, error) {
	if err := z.lackingRecords(); err != nil {
		return api.ZoneRecords{}, err
	}
	base := z.Served().Zone(name)
	if base == nil && z.Records.State().LenOf(name) == 0 {
		return api.ZoneRecords{}, &api.Refusal{Reason: fmt.Sprintf("zone %s: no such zone is served here%s", name.Bare(), z.nearest(name))}
	}

	sources := map[string][]string{}
	for source, r := range z.Records.State().Sourced(name) {
		sources[r.Common()] = append(sources[r.Common()], source)
	}

	served, hidden := z.dynamicRecords(cmp.Or(base, zones.Unready(name, "")))
	return api.ZoneRecords{
		Origin:  name.String(),
		Records: formatRecords(served, zones.Record.Common),
		Hidden:  formatRecords(hidden, zones.Record.Common),
		Sources: sources,
	}, nil
}

// countDynamic sets the numbers of dynamic records.
func (z *Zones) countDynamic(list []api.Zone) {
	state := z.Records.State()
	hidden := z.hidden.count(z.Served(), state)
	origins := map[string]zones.Name{}
	for origin := range state.Zones() {
		origins[origin.String()] = origin
	}
	for i := range list {
		if origin, found := origins[list[i].Origin]; found {
			list[i].Dynamic, list[i].Hidden = state.LenOf(origin), hidden[origin]
		}
	}
}

// dynamicRecords returns the dynamic records of a zone that are served, and those that its file hides.
func (z *Zones) dynamicRecords(base *zones.Zone) (served, hidden []zones.Record) {
	state := z.Records.State()
	hidden = update.Hidden(base, state)
	next := 0 // index of the next hidden record: both lists have the same order
	for r := range state.Records(base.Origin()) {
		if next < len(hidden) && r == hidden[next] {
			next++
		} else {
			served = append(served, r)
		}
	}
	return served, hidden
}

// signedFiles returns the zones that had dynamic updates, and are signed in their files now. Their serials are those of the files again,
// without the numbers in the map, which updates had added.
func (z *Zones) signedFiles() map[string]uint32 {
	signed, state := map[string]uint32{}, z.Records.State()
	for origin := range state.Zones() {
		if base := z.Served().Zone(origin); base != nil && base.Signed() {
			signed[origin.String()] = state.SerialOffset(origin)
		}
	}
	return signed
}

// shadowedProblems reports zones that were created by requests, and now come from elsewhere. Their serials can fall when
// the other source comes or goes.
func (z *Zones) shadowedProblems(f *api.Findings) {
	var names []string
	current := z.Current()
	state := current.State()
	for origin := range state.Zones() {
		if state.Head(origin) != nil && current.File(origin) != nil {
			names = append(names, origin.Bare())
		}
	}

	slices.Sort(names)
	for _, name := range names[:min(len(names), mostLines)] {
		f.Warn("zone %s was created through the API, but now comes from a file or another server: "+
			"if its serial falls, secondaries keep the old version", name).
			Do("give the file the records from leeward zone records %s, and a serial above that of the secondaries; "+
				"then delete the zone through the API", name)
	}
}

func formatRecords(records []zones.Record, format func(zones.Record) string) []string {
	return util.NotNil(util.Map(records, format))
}

// Recover lets this node take updates without the missing voting nodes.
func (z *Zones) Recover(ctx context.Context, r api.RecoverRequest) (api.Recovery, error) {
	result, err := z.Records.Recover(ctx, r)
	if err != nil {
		return result, &api.Refusal{Reason: "cannot recover: " + err.Error()}
	}
	return result, nil
}

// mostRemoved is how many names one update changes. Updates are limited in size.
const mostRemoved = 500

// RemoveRecords removes dynamic records on all nodes, also of zones that are gone. The records of zone files stay. It returns an error if
// there are none, or if the voting nodes cannot store the change; then some may already be removed.
func (z *Zones) RemoveRecords(r api.Removal) (api.RemovedRecords, error) {
	if !z.Daemon.Ready() {
		return api.RemovedRecords{}, api.ErrStarting
	}
	if err := z.lackingRecords(); err != nil {
		return api.RemovedRecords{}, err
	}
	origins := z.recordZones(r)
	if len(origins) == 0 {
		return api.RemovedRecords{}, &api.Refusal{Reason: fmt.Sprintf("%s is in no zone that is served here", r.Name.Bare())}
	}
	for _, origin := range origins {
		removed, changes := z.removal(origin, r)
		for some := range slices.Chunk(changes, mostRemoved) {
			request := update.Request{Zone: origin, Key: zones.Root, Changes: some, Forget: true}
			request.Token.By = r.By
			if result := z.Records.Update(request); result.RCode != dns.RcodeSuccess {
				later := result.RCode == dns.RcodeServerFailure
				return removed, &api.Refusal{Reason: "the records cannot be removed: " + result.Why, Later: later}
			}
		}
		if len(changes) > 0 {
			return removed, nil
		}
	}
	return api.RemovedRecords{}, &api.Refusal{Reason: fmt.Sprintf("%s has no such dynamic records", r.Name.Bare())}
}

// recordZones returns the zones in which to look for the dynamic records of a name: the one that answers for it, then those that are no
// longer served but still have records, the nearest first.
func (z *Zones) recordZones(r api.Removal) (origins []zones.Name) {
	state := z.Records.State()
	for origin := range state.Zones() {
		if r.Name.Within(origin) && state.LenOf(origin) > 0 && z.Served().Zone(origin) == nil {
			origins = append(origins, origin)
		}
	}
	slices.SortFunc(origins, func(a, b zones.Name) int { return len(b) - len(a) })
	if served := z.Served().Find([]byte(r.Name), r.Type); served != nil {
		origins = slices.Insert(origins, 0, served.Origin())
	}
	return origins
}

// removal returns the dynamic records to remove from a zone, and the changes that remove them.
func (z *Zones) removal(origin zones.Name, r api.Removal) (removed api.RemovedRecords, changes []update.Record) {
	removed.Origin = origin.String()
	for have := range z.Records.State().Records(origin) {
		if have.Owner != r.Name && !(r.Below && have.Owner.Within(r.Name)) || r.Type != 0 && have.Type != r.Type {
			continue
		}
		removed.Removed = append(removed.Removed, have.Common())
		if last := len(changes) - 1; last < 0 || changes[last].Owner != have.Owner {
			changes = append(changes, update.Record{Record: zones.Record{Owner: have.Owner, Type: cmp.Or(r.Type, dns.TypeANY)}, Class: dns.ClassANY})
		}
	}
	return removed, changes
}

// hiddenCounts caches how many dynamic records the zone files hide, because counting takes long with many records.
type hiddenCounts struct {
	mu    sync.Mutex
	set   *zones.Set
	state *update.State
	zones map[zones.Name]int
}

// count returns the numbers of hidden records, by zone.
func (h *hiddenCounts) count(set *zones.Set, state *update.State) map[zones.Name]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.set != set || h.state != state {
		h.set, h.state, h.zones = set, state, map[zones.Name]int{}
		for origin := range state.Zones() {
			if z := set.Zone(origin); z != nil {
				h.zones[origin] = len(update.Hidden(z, state))
			}
		}
	}
	return h.zones
}
