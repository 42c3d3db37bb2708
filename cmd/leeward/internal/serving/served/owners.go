package served

import (
	"slices"

	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/update"
)

// tokenIndex finds the customers of zones. It is immutable.
type tokenIndex struct {
	byEntry map[zones.Name]string // for each entry of zones=, the first name of the tokens that have it
	config  *config.Config
	records *update.State
}

const wildcard = zones.Name("\x01*")

// with returns the index of the tokens and certificates with the role edit. It reports whether they may have changed.
func (x *tokenIndex) with(cfg *config.Config, records *update.State) (next *tokenIndex, changed bool) {
	if x.config == cfg && records.SameTokens(x.records) {
		return &tokenIndex{x.byEntry, cfg, records}, false
	}

	x = &tokenIndex{map[zones.Name]string{}, cfg, records}
	for t := range x.all {
		for _, entry := range t.Zones {
			if first, ok := x.byEntry[entry]; !ok || t.Name < first {
				x.byEntry[entry] = t.Name
			}
		}
	}
	return x, true
}

// all yields the tokens of the log, and then the callers of the configuration, which have no date.
func (x *tokenIndex) all(yield func(update.Token) bool) {
	if x.config == nil {
		return
	}
	for t := range x.records.Tokens() {
		if !yield(t) {
			return
		}
	}

	configured := slices.Clip(x.config.Admin.Tokens)
	for _, c := range x.config.Admin.Vouched() {
		configured = append(configured, config.Token{Name: c.Name, Zones: c.Zones})
	}
	for _, t := range configured {
		// The list of zones is never nil, which would mean all zones.
		scope := util.NotNil(util.Map(t.Zones, derive.Name))
		if !yield(update.Token{Name: t.Name, Zones: scope, Names: util.Map(t.Names, derive.Name)}) {
			return
		}
	}
}

// customer returns the token that names a zone most closely, or "". A panel, which has all zones, does not count.
func (x *tokenIndex) customer(origin zones.Name) string {
	name := x.byEntry[origin]
	for above := parent(origin); name == "" && above != zones.Root; above = parent(above) {
		name = x.byEntry[wildcard+above]
	}
	return name
}

// CustomerOf returns the name of the token that names a zone most closely, or "".
func (z *Zones) CustomerOf(origin zones.Name) string { return z.tokens.customer(origin) }

func parent(name zones.Name) zones.Name {
	if name == zones.Root {
		return name
	}
	return name[1+name[0]:]
}

// ownerOf returns whose share the policies in the dynamic records of a zone use:
//
//	the zone                                       its owner
//	belongs to a token that is not a panel's       "token NAME"
//	has no file, and there is a panel              "zone NAME": the panel's customers are not known
//	is any other                                   "": the operator
func (z *Zones) ownerOf(origin zones.Name) string {
	if name := z.tokens.customer(origin); name != "" {
		return "token " + name
	}
	if z.tokens.byEntry[wildcard+zones.Root] != "" && z.File(origin) == nil {
		return "zone " + origin.Bare()
	}
	return ""
}

// OwnerOfName returns the owner of the zone that has a name, or had it before it was deleted.
func (z *Zones) OwnerOfName(name string) string {
	full, err := zones.ParseName(name)
	if err != nil {
		return ""
	}

	for origin := full; origin != zones.Root; origin = parent(origin) {
		if z.WithRecords.Zone(origin) != nil || z.tokens.byEntry[origin] != "" {
			return z.ownerOf(origin)
		}
	}
	return z.ownerOf(full)
}

// refusedProbe returns why a request must not be carried out in the zone of a customer, or "". The leader applies the
// other rules of the guard.
func (c *Chain) refusedProbe(u update.Request) string {
	z, n := c.Current(), c.Settings().Network
	if !hasSecrets(n) || u.Zone == "" || z.ownerOf(u.Zone) == "" { // a request about a token has no zone
		return ""
	}

	before := z.WithRecords.Zone(u.Zone)
	if after, _ := c.Server().Try(c.Records.State(), u); after != nil { // otherwise the leader says what is wrong
		for _, s := range after.Services() {
			if why := n.RefusesService(s, steering.Customer); why != "" && (before == nil || !before.HasService(s)) {
				return why.AdviceOn(s)
			}
		}
	}
	return ""
}
