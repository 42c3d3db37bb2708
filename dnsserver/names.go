package dnsserver

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// Health says where the clients of a steered name are sent.
type Health string

// The values of Health, from worst to best.
const (
	HealthEmpty       Health = "empty"        // no healthy colo; the policy gives no address
	HealthFailingOpen Health = "failing-open" // no healthy colo; unhealthy ones answer
	HealthFallback    Health = "fallback"     // no healthy colo; the fallback of the policy answers
	HealthDrained     Health = "drained"      // no healthy colo; drained ones that are up answer
	HealthLossy       Health = "lossy"        // no healthy colo; lossy ones answer
	HealthUnknown     Health = "unknown"      // the colos that answer have no verdict yet
	HealthReduced     Health = "reduced"      // some colos are healthy, and answer
	HealthHealthy     Health = "healthy"      // all colos are healthy
)

var healths = []Health{
	HealthEmpty, HealthFailingOpen, HealthFallback, HealthDrained, HealthLossy, HealthUnknown, HealthReduced,
	HealthHealthy,
}

// worseThan reports whether h is worse for clients than the argument.
func (h Health) worseThan(than Health) bool {
	return slices.Index(healths, h) < slices.Index(healths, than)
}

// HasColo reports whether the name has a colo that is healthy, or whose health is unknown.
func (h Health) HasColo() bool { return h == HealthUnknown || h == HealthReduced || h == HealthHealthy }

// NameHealth is the health of a steered name. If its A and AAAA records differ in health, the worse one counts. But a
// name with a healthy IPv4 address is never worse than "reduced".
type NameHealth struct {
	Name  string   `json:"name"`  // such as "www.example.com."
	Types []string `json:"types"` // the types that have this health: A, AAAA, CNAME or ALIAS

	// what clients get: healthy, reduced (some colos are unhealthy), unknown, lossy, drained, fallback, failing-open or
	// empty
	Health Health `json:"health"`

	Healthy   []string `json:"healthy_colos"`   // colos of the name that are healthy or unknown
	Unhealthy []string `json:"unhealthy_colos"` // colos of the name that are down, drained or lossy
	Lossy     []string `json:"lossy_colos"`     // unhealthy colos that are up, but lose many connections

	ByAddress bool   `json:"by_address"` // the policy steers single addresses, so the lists have addresses, not colos
	ByHost    bool   `json:"by_host"`    // the policy has hosts=, so the lists have hosts, not colos
	Cause     string `json:"cause"`      // why most probes fail, if nothing is healthy; "": not known

	KnownAs string `json:"known_as,omitempty"` // in a forecast or drain: the name that its owner knows
}

// Unit returns what the policy of the name chooses among: "host", "address" or "colo".
func (n *NameHealth) Unit() string { return unit(n.ByHost, n.ByAddress) }

func unit(byHost, byAddress bool) string {
	switch {
	case byHost:
		return "host"
	case byAddress:
		return "address"
	}
	return "colo"
}

func plural(unit string) string {
	if unit == "address" {
		return "addresses"
	}
	return unit + "s"
}

// Answer describes the answer to clients of a name without a healthy colo.
func (n *NameHealth) Answer() string {
	switch n.Health {
	case HealthEmpty:
		return "answered without an address"
	case HealthFallback:
		return "its fallback answers"
	case HealthDrained:
		return "drained " + plural(n.Unit()) + " still answer"
	case HealthLossy:
		if n.ByAddress {
			return fmt.Sprintf("clients get those that work only in part (%s)", strings.Join(n.Lossy, ", "))
		}
		return fmt.Sprintf("clients are sent to lossy ones (%s)", strings.Join(n.Lossy, ", "))
	}
	return "clients still get those that fail"
}

// NameList is a selection of steered names with their health, the worst first.
type NameList struct {
	Total     int          `json:"total"`     // number of steered names
	Unhealthy int          `json:"unhealthy"` // number without a healthy colo
	Reduced   int          `json:"reduced"`   // number with healthy and unhealthy colos
	Unknown   int          `json:"unknown"`   // number whose colos are all unknown
	Matched   int          `json:"matched"`   // number of names that match
	Names     []NameHealth `json:"names"`     // the worst of the names that match
}

// Names lists the steered names that contain the text match. The least healthy names come first.
func (s *Server) Names(match string, most int) NameList {
	return s.names(s.View(), match, most, func(*nameGroup, Health) bool { return true })
}

// Stranded lists the steered names that have an address in one of the uplinks, but no healthy colo. The worst come
// first.
func (s *Server) Stranded(uplinks []steering.UplinkIndex, most int) NameList {
	in := func(run steering.Run) bool { return slices.Contains(uplinks, run.Uplink) }
	uses := func(r *steering.Reach) bool { return r != nil && slices.ContainsFunc(r.Runs(), in) }
	return s.names(s.View(), "", most, func(g *nameGroup, h Health) bool {
		return !h.HasColo() && (uses(g.a) || uses(g.aaaa))
	})
}

// names lists the steered names of a view. It includes only names that contain the text match, and only groups for
// which accept() returns true.
func (s *Server) names(v *View, match string, most int, accept func(*nameGroup, Health) bool) NameList {
	if v == nil || v.Network == nil {
		return NameList{Names: []NameHealth{}}
	}
	return v.namesOf(s.steeredNames.groupsOf(v.Zones), match, most, accept)
}

// namesOf is like Server.names, but only for the given groups.
func (v *View) namesOf(all []*nameGroup, match string, most int, accept func(*nameGroup, Health) bool) NameList {
	list, match := NameList{Names: []NameHealth{}}, strings.ToLower(match)
	type judged struct {
		group   *nameGroup
		health  int // position in healths
		healthy int // number of colos
	}
	var groups []judged

	for _, g := range all {
		health, healthy := v.briefHealthOf(g)
		list.Total += len(g.names)
		switch {
		case !health.HasColo():
			list.Unhealthy += len(g.names)
		case health == HealthReduced:
			list.Reduced += len(g.names)
		case health == HealthUnknown:
			list.Unknown += len(g.names)
		}

		if accept(g, health) {
			groups = append(groups, judged{g, slices.Index(healths, health), healthy})
		}
	}

	slices.SortStableFunc(groups, func(a, b judged) int { return cmp.Or(a.health-b.health, a.healthy-b.healthy) })
	for _, g := range groups {
		var health NameHealth
		for _, name := range g.group.names {
			if match != "" && !strings.Contains(strings.ToLower(name.String()), match) {
				continue
			}

			if list.Matched++; len(list.Names) < most {
				if health.Name == "" {
					health = v.healthOf(g.group)
				}
				health.Name = name.String()
				list.Names = append(list.Names, health)
			}
		}
	}

	slices.SortFunc(list.Names, worseName)
	return list
}

// worseName orders names by health, then by the number of healthy colos.
func worseName(a, b NameHealth) int {
	return cmp.Or(cmp.Compare(slices.Index(healths, a.Health), slices.Index(healths, b.Health)),
		cmp.Compare(len(a.Healthy), len(b.Healthy)), strings.Compare(a.Name, b.Name))
}

// briefHealthOf returns the health of the group g, and how many healthy colos g has. It is faster than healthOf in the
// usual case, where all addresses are up. This matters with 100,000 addresses.
func (v *View) briefHealthOf(g *nameGroup) (health Health, healthy int) {
	health, healthy = HealthHealthy, math.MaxInt
	for _, reach := range g.reaches() {
		colos, runs, known := 0, reach.Runs(), false
		plain := reach.Policy() == nil || reach.Policy().Min < 2 && !reach.Policy().Manual && !reach.HasHosts()

		for i, run := range runs {
			state := v.Verdicts.On(reach, run).State
			if known = known || state == steering.Up; !plain || state > steering.Up {
				full := v.healthOf(g)
				return full.Health, len(full.Healthy)
			}
			if i == 0 || run.Colo != runs[i-1].Colo {
				colos++
			}
		}

		switch {
		case !known && health == HealthHealthy:
			health, healthy = HealthUnknown, colos
		case !known || health == HealthHealthy:
			healthy = min(healthy, colos)
		}
	}
	return health, healthy
}

// healthOf returns the health that the names of a group share. It leaves the field Name empty.
func (v *View) healthOf(g *nameGroup) (worst NameHealth) {
	if g.a != nil {
		worst = v.healthOfReach(g.a)
		worst.Types = []string{zones.TypeName(g.aType)}
	}
	if g.aaaa == nil {
		return worst
	}

	health := v.healthOfReach(g.aaaa)
	switch {
	case g.a != nil && worst.Health.HasColo() && !health.Health.HasColo(): // AAAA is empty, and clients use IPv4
		worst.Health, worst.Types = HealthReduced, append(worst.Types, "AAAA")
		worst.Unhealthy = util.AppendNew(worst.Unhealthy, health.Unhealthy...)
		worst.Lossy = util.AppendNew(worst.Lossy, health.Lossy...)
	case worst.ByAddress && health.Health == worst.Health && len(health.Healthy) < len(worst.Healthy):
		worst.Types = append(worst.Types, "AAAA") // some servers have no IPv6, and A lists all
		worst.Unhealthy = util.AppendNew(worst.Unhealthy, health.Unhealthy...)
		worst.Lossy = util.AppendNew(worst.Lossy, health.Lossy...)
	case g.a == nil || worseName(health, worst) < 0:
		worst = health
		worst.Types = []string{"AAAA"}
	case health.Health == worst.Health && slices.Equal(health.Healthy, worst.Healthy) &&
		slices.Equal(health.Unhealthy, worst.Unhealthy):
		worst.Types = append(worst.Types, "AAAA")
	}
	return worst
}

// healthOfReach returns the health of the RRset that reach describes. The result depends on the steering.Row that
// applies to the clients.
func (v *View) healthOfReach(reach *steering.Reach) NameHealth {
	health := NameHealth{Healthy: []string{}, Unhealthy: []string{}, Lossy: []string{},
		ByAddress: reach.ByAddress(), ByHost: reach.HasHosts()}

	last, known, unresolved := steering.ColoIndex(0), false, false
	for i, run := range reach.Runs() {
		verdict := v.Verdicts.On(reach, run)
		known = known || verdict.Usable() && verdict.State != steering.Unknown
		if i > 0 && run.Colo == last {
			continue
		}

		last = run.Colo
		name := reach.NameOf(v.Network, run.Colo)
		switch {
		case reach.Lossy(run.Colo, v.Verdicts):
			health.Lossy = append(health.Lossy, name)
			health.Unhealthy = append(health.Unhealthy, name)
		case onlyUnresolved(reach, run.Colo, v.Verdicts): // such a host still answers if there is no better one
			health.Unhealthy, unresolved = append(health.Unhealthy, name), true
		case reach.RowOf(run.Colo, v.Verdicts) == steering.RowHealthy:
			health.Healthy = append(health.Healthy, name)
		default:
			health.Unhealthy = append(health.Unhealthy, name)
		}
	}

	row, lossy := reach.Row(v.Verdicts)
	if row >= steering.RowFailOpen {
		verdictOn := func(run steering.Run) *steering.Verdict { return v.Verdicts.On(reach, run) }
		health.Cause = steering.CommonCause(util.Map(reach.Runs(), verdictOn))
	}
	if row == steering.RowHealthy && !lossy && len(health.Healthy) == 0 && unresolved {
		row, health.Cause = steering.RowFailOpen, "a host cannot be resolved"
	}

	switch row {
	case steering.RowClosed:
		health.Health = HealthEmpty
	case steering.RowFallback:
		health.Health = HealthFallback
	case steering.RowFailOpen, steering.RowNearest:
		health.Health = HealthFailingOpen
	case steering.RowDrained:
		health.Health = HealthDrained
	default:
		switch {
		case lossy:
			health.Health = HealthLossy
		case !known:
			health.Health = HealthUnknown
		case len(health.Unhealthy) > 0:
			health.Health = HealthReduced
		default:
			health.Health = HealthHealthy
		}
	}
	return health
}

// onlyUnresolved reports whether this node failed to resolve every host that the name has in the colo.
func onlyUnresolved(reach *steering.Reach, colo steering.ColoIndex, v *steering.Verdicts) bool {
	return reach.HasHosts() && !slices.ContainsFunc(reach.Runs(), func(run steering.Run) bool {
		return run.Colo == colo && reach.FlawOf(run, steering.Client{}, v) == 0
	})
}

// HealthOfGroup returns the health that a group from another view of the same zones has in this view.
func (v *View) HealthOfGroup(g NameGroup) Health {
	health, _ := v.briefHealthOf(&nameGroup{a: g.A, aaaa: g.AAAA})
	return health
}

// HealthOf returns the health of a name. sets has the steered RRsets of the name, and must not be empty.
func (v *View) HealthOf(sets []*zones.RRset) NameHealth {
	var g nameGroup
	for _, set := range sets {
		switch {
		case set.Reach().Unused() && len(sets) > 1:
		case set.Type == dns.TypeAAAA:
			g.aaaa = set.Reach()
		default:
			g.a, g.aType = set.Reach(), set.Type
		}
	}

	health := v.healthOf(&g)
	health.Name = sets[0].Owner.String()
	return health
}
