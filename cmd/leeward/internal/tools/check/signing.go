package check

import (
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/state"
	"leeward/zones"
	"leeward/zones/lint"
)

// checkSigning adds a warning to checked zones for each flaw that they have when they are signed and served together.
func checkSigning(cfg *config.Config, files *zones.Set, checked []api.CheckedZone) {
	var fetched []*zones.Zone
	for _, s := range cfg.Zones.Secondary {
		if origin, err := zones.ParseName(s.Origin); err == nil && !s.Catalog && files.Zone(origin) == nil {
			fetched = append(fetched, zones.Unready(origin, "it is not fetched yet"))
		}
	}
	saved, _ := state.Directory(cfg.State.Directory).PeekRollovers() // a check may run on another host, or as another user
	draft := dnssec.Draft{
		Rules:  derive.Signing(cfg),
		Source: dnssec.Source{Set: files.With(fetched...), Files: files.All(), Transferred: derive.Transferred(cfg)},
		Saved:  saved,
		Now:    time.Now(),
	}
	byOrigin := map[string]*api.CheckedZone{}
	for i := range checked {
		byOrigin[checked[i].Origin] = &checked[i]
	}

	for _, flaw := range draft.Flaws() {
		z := byOrigin[flaw.Zone.String()]
		found := lint.Finding{Lint: flaw.Kind, Severity: lint.Warning, Count: 1, Why: flaw.Why, Do: flaw.Do,
			Places: []lint.Place{{File: z.File, What: flaw.What}}}
		z.Findings, z.Warnings = append(z.Findings, found), append(z.Warnings, found.Lines()...)
	}
}
