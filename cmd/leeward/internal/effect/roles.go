package effect

import (
	"slices"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/steering"
)

// Roles returns api.RolePrimary, api.RoleStandby or "" for each run of an RRset. Targets that share the clients in calm
// times have no role: there is a primary only if all other servers or colos wait.
func Roles(reach *steering.Reach) []string {
	var serving []steering.ColoIndex
	roles := make([]string, len(reach.Runs()))
	for i, run := range reach.Runs() {
		if reach.Waits(run) {
			roles[i] = api.RoleStandby
		} else {
			roles[i] = api.RolePrimary
			serving = util.AppendNew(serving, run.Colo)
		}
	}

	if len(serving) == 1 && slices.Contains(roles, api.RoleStandby) {
		return roles
	}
	for i, role := range roles {
		if role == api.RolePrimary {
			roles[i] = ""
		}
	}
	return roles
}

// withRole returns an address or a host with its role, as in "the primary (192.0.2.10)". It adds the role only if that
// is the same in all groups that have the target.
func withRole(label string, groups []*group) string {
	var titles []string
	for _, g := range groups {
		for _, reach := range []*steering.Reach{g.A, g.AAAA} {
			if title, found := titleOf(label, reach); found {
				titles = util.AppendNew(titles, title)
			}
		}
	}

	if len(titles) != 1 || titles[0] == "" {
		return label
	}
	return titles[0] + " (" + label + ")"
}

// titleOf returns the role of an address or a host in an RRset, with its article. reach may be nil.
func titleOf(label string, reach *steering.Reach) (title string, found bool) {
	if reach == nil || !reach.ByAddress() {
		return "", false
	}
	at := slices.IndexFunc(reach.Runs(), func(run steering.Run) bool { return reach.Label(run) == label })
	if at < 0 {
		return "", false
	}

	roles := Roles(reach)
	sharing := util.Count(roles, func(role string) bool { return role == roles[at] })
	switch {
	case roles[at] == "":
		return "", true
	case sharing == 1:
		return "the " + roles[at], true
	}
	return "a " + roles[at], true
}
