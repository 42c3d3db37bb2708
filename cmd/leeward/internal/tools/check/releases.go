package check

import (
	"fmt"
	"slices"
	"strings"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/serving/served"
	"leeward/internal/util"
	"leeward/zones/lint"
)

// Releases adds a warning to each zone that a member of the cluster cannot serve, because it runs an earlier
// release. It asks this host's server for the members. If none answers, nothing is known of them.
func Releases(cfg *config.Config, checked []api.CheckedZone) {
	isNew := func(z api.CheckedZone) bool { return z.Release > 0 || z.Flattens }
	if cfg.Admin.Socket == "" || !slices.ContainsFunc(checked, isNew) {
		return
	}
	status, err := admin.AtSocket(cfg.Admin.Socket).Of(cfg.Node.Name).Status()
	if err != nil {
		return
	}

	for i := range checked {
		z := &checked[i]
		var nodes []string
		for _, m := range status.Members {
			if m.State != string(cluster.Left) && util.Predates(m.Version, max(z.Release, 3)) {
				nodes = append(nodes, fmt.Sprintf("%s (%s)", m.Name, m.Version))
			}
		}

		if names := []string{strings.TrimSuffix(z.Origin, ".")}; isNew(*z) && len(nodes) > 0 {
			what := served.TooNew(z.Release, names, nodes)
			if z.Release == 0 {
				what = served.CannotFlatten(names, nodes)
			}
			found := lint.Finding{Lint: "steer-release", Severity: lint.Warning, Count: 1,
				Why:    "clients get other answers from these nodes",
				Do:     "upgrade them before you use the new settings",
				Places: []lint.Place{{File: z.File, What: what}}}
			z.Findings, z.Warnings = append(z.Findings, found), append(z.Warnings, found.Lines()...)
		}
	}
}
