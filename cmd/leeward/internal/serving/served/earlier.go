package served

import (
	"fmt"
	"maps"
	"slices"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/config/derive"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// Releases before 0.3 cannot steer by address. They refuse a zone file with such a policy. But if the policy reaches
// them in another way they ignore it, and give all addresses to everyone. So it must not reach them. The
// same holds for hosts= and spare=. They load an ALIAS that leads outside, but answer SERVFAIL for it.
// Release 0.3 treats + in a policy in the same way.

// ReleaseOf returns the first release that can serve the version of a zone for followers. Any goroutine may call it.
func (c *Chain) ReleaseOf(origin zones.Name) int {
	if !c.Private().Public(origin) {
		return 4
	}
	if zone := c.Current().Offered.Zone(origin); zone != nil {
		return zone.Release()
	}
	return 0
}

// nodesBefore returns the members that run a release before the given one, and have not left.
func (c *Chain) nodesBefore(release int) (list []string) {
	for _, m := range c.Cluster.Members() {
		if m.State != cluster.Left && util.Predates(m.Version, release) {
			list = append(list, fmt.Sprintf("%s (%s)", m.Name, m.Version))
		}
	}
	return list
}

// newestPart returns the part of a request that needs the latest release, and that release; 0: all can serve it.
func (c *Chain) newestPart(u *update.Request) (what string, release int) {
	if !u.Standard() {
		what, release = "this request", 3
	}
	if len(u.Notes) > 0 {
		what, release = "a change of comments or disabled records", 4
	}
	if u.Source+u.Token.Source != "" && u.Order != update.Revoke {
		what, release = "a source", 4
	}
	for _, r := range u.Changes {
		if needs := r.Release(c.Settings().Network); r.Class == dns.ClassINET && needs > release {
			what, release = r.Owner.Bare()+": the policy", needs
		}
		if release < 3 && c.outsideTarget(r) != "" {
			what, release = r.Owner.Bare()+": an ALIAS to an outside name", 3
		}
	}
	return what, release
}

// needs returns why the members cannot have something of a release, or "".
func (c *Chain) needs(what string, release int) string {
	nodes := c.nodesBefore(release)
	if nodes == nil {
		return ""
	}
	return fmt.Sprintf("%s needs release 0.%d on all nodes: upgrade %s", what, release, util.FirstFew(nodes, 5, ", "))
}

// Exposes returns why a request would give private records to a member that answers everyone, or "". Such a member
// forwards requests too, so the leader asks again. Any goroutine may call it.
func (c *Chain) Exposes(u *update.Request) string {
	if c.Private().Public(u.Zone) || u.Order == update.Delete {
		return ""
	}
	return c.needs("a change of a private zone", 4)
}

// Supports returns an error if a configuration makes a served zone private while a member may answer everyone for it.
// It accepts the entry of a new zone. Any goroutine may call it, with the view in service or nil: in the chain, a new
// zone appears a moment before it is hidden.
func (c *Chain) Supports(cfg *config.Config, view *dnsserver.View) error {
	for _, origin := range slices.Sorted(maps.Keys(derive.Private(cfg))) {
		isPublic := view != nil && view.Private.Public(origin) && view.Zones.Zone(origin) != nil
		if why := c.needs("hiding it", 4); why != "" && isPublic {
			return fmt.Errorf("zones.private: %s stays public: %s", origin.Bare(), why)
		}
	}
	return nil
}

// EarlierProblems reports members that cannot serve some zones. Any goroutine may call it.
func (c *Chain) EarlierProblems(f *api.Findings) {
	if len(c.nodesBefore(4)) == 0 {
		return
	}

	var created, flattened []string
	names, nodes := map[int][]string{}, c.nodesBefore(3)
	current, leaving := c.Current(), c.Hosts.Leaving()
	for zone := range current.WithRecords.Each() {
		if name, release := zone.Origin().Bare(), zone.Release(); nodes != nil && current.Head(zone.Origin()) != nil {
			created = append(created, name)
		} else if release > 0 {
			names[release] = append(names[release], name)
		} else if nodes != nil && leaving[zone.Origin()] != nil {
			flattened = append(flattened, name)
		}
	}
	if slices.Sort(created); len(created) > 0 {
		f.Warn("an earlier release runs on %s: it cannot serve %s, which the API has created, "+
			"and gets no dynamic updates", util.FirstFew(nodes, 5, ", "), util.FirstFew(created, 5, ", ")).
			Do("upgrade these nodes")
	}
	for _, release := range slices.Sorted(maps.Keys(names)) {
		if nodes := c.nodesBefore(release); nodes != nil {
			slices.Sort(names[release])
			f.Warn("%s", TooNew(release, names[release], nodes)).
				Do("upgrade these nodes, or remove the new settings from the policies")
		}
	}
	if slices.Sort(flattened); len(flattened) > 0 {
		f.Warn("%s", CannotFlatten(flattened, nodes)).Do("upgrade these nodes, or replace the ALIAS by addresses")
	}
}

// TooNew says that some nodes cannot serve zones that need a release.
func TooNew(release int, zones, nodes []string) string {
	what := "steer single addresses or hosts, or give a spare"
	if release > 3 {
		what = "join addresses with + or read ;; in a policy, or steer among sources"
	}
	return fmt.Sprintf("an earlier release runs on %s, and cannot %s: "+
		"it keeps an old version of %s, has none, or ignores the policies if it is a secondary of another server",
		util.FirstFew(nodes, 5, ", "), what, util.FirstFew(zones, 5, ", "))
}

// CannotFlatten says that nodes of an earlier release cannot follow an ALIAS of some zones.
func CannotFlatten(zones, nodes []string) string {
	return fmt.Sprintf("an earlier release runs on %s, and cannot resolve outside names: it answers SERVFAIL for an ALIAS in %s",
		util.FirstFew(nodes, 5, ", "), util.FirstFew(zones, 5, ", "))
}
