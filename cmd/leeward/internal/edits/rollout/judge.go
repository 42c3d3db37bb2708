package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/node/crash"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/update"
)

// Edits is a snapshot of the edits that a node serves, and of those that it keeps back.
type Edits struct {
	Policy
	Zones   *Selection
	Records *update.State // the dynamic records in service
	Served  *zones.Set    // the chosen zones with these records, and the zones without a file
	Network *steering.Network
	InForce Sums   // of the configuration in force
	Newest  Fate   // of the newest configuration
	Fault   string // why the node is not fit; "": it is, or it was told to stop

	OwnerOf func(name string) string // the customer who has a name; "": the operator
}

// has reports whether an edit of a zone, or the newest configuration, has this fate.
func (e Edits) has(fate Fate) bool {
	return e.Newest == fate || slices.ContainsFunc(e.Zones.Pending, func(p Pending) bool { return p.Fate == fate })
}

// canaryView is how this node sees the canary.
type canaryView struct {
	away   string    // why the canary tries no edits; "": it does, or this node is the canary
	frozen time.Time // no edit is served that was still waiting at this time; zero: none was
}

// Judge judges the canary, and withdraws its last edits on all nodes if it is not well. The canary judges its own
// answers, and the other nodes judge whether it is alive. One goroutine calls Judge once a second.
func (g *Gate) Judge(ctx context.Context, e Edits, now time.Time) {
	var bad *Period
	view := &canaryView{}
	switch {
	case e.Canary == "":
		g.tried.end()
	case e.IsCanary():
		self := Self{Node: e.Node, For: e.For, Fault: e.Fault, Members: g.cluster.Members(), Now: now}
		self.Edited = g.newestTried(e, now)
		self.Answers = g.tried.look(e, !self.Edited.IsZero())
		bad = g.trial.Next(self)
	default:
		g.tried.end()
		bad, view = g.watchCanary(ctx, e, now)
	}

	g.canary.Store(view)
	if bad != nil {
		g.withdraw(*bad, now)
	}
	if e.has(Withdrawn) {
		g.prolongWithdrawals(now)
	}
}

// watchCanary looks at the canary from another node. It returns the edits to withdraw, or nil.
func (g *Gate) watchCanary(ctx context.Context, e Edits, now time.Time) (*Period, *canaryView) {
	members := g.cluster.Members()
	bad, frozen := g.watch.Next(Look{
		Node:      e.Node,
		Canary:    e.Canary,
		For:       e.For,
		Members:   members,
		Withdrawn: g.Rules(e.Policy).Withdrawn,
		Host:      func() Host { return hostOf(ctx, e.Canary, members) },
		Now:       now,
	})

	view := &canaryView{frozen: frozen}
	if frozen.IsZero() {
		view.away = g.watch.Reason
	}
	if len(e.Zones.Pending) == 0 && e.Newest == Served { // nothing is being tried
		return nil, view
	}
	return bad, view
}

// JudgeCrash withdraws the edits that may have crashed this node while it tried them as the canary, and reports whether
// there are any. This must happen before the node answers again, because the same edits may end it at once, each time.
func (g *Gate) JudgeCrash(e Edits, end End, started time.Time) bool {
	if !e.IsCanary() {
		return false
	}
	edited := g.newestTried(e, started)
	if edited.IsZero() {
		return false
	}
	bad := end.AfterCrash(e.Node, e.For, edited, started)
	if bad == nil {
		return false
	}

	g.withdraw(*bad, time.Now())
	if err := g.disk.KeepNotes(g.cluster.AllNotes()); err != nil { // for the next start, if the configuration is to blame
		g.log.Error("cannot save which edits are withdrawn", "error", err)
	}
	return true
}

// newestTried returns the time of the newest edit that this node tried as the canary at a time, or zero.
func (g *Gate) newestTried(e Edits, now time.Time) (newest time.Time) {
	rules, start := e.Zones.Rules, now.Add(-e.For)
	try := func(at, accepted time.Time) {
		if !at.After(start) || at.After(now) || !at.After(accepted) || !at.After(newest) {
			return
		}
		if p := rules.Withdrawal(at); p == nil || p.Reason == crashedHere { // the other nodes would still serve it
			newest = at
		}
	}

	try(g.FirstRead(e.InForce), rules.Accepted[Config])
	try(e.Zones.lastRemoval, time.Time{})
	for zone := range e.Zones.Newest.Each() {
		if edits := zone.History(); len(edits) > 0 && !zone.Hidden() {
			try(edits[len(edits)-1].At, rules.Accepted[zone.Origin()])
		}
	}
	return newest
}

// withdraw withdraws the edits of a period on all nodes.
func (g *Gate) withdraw(p Period, now time.Time) {
	if _, err := g.cluster.Put(p.Note(now)); err != nil {
		g.log.Error("cannot withdraw the last edits", "reason", p.Reason, "error", err)
		return
	}
	g.log.Warn("the last edits are withdrawn on all nodes", "reason", p.Reason, "since", p.From.Format(time.RFC3339))
}

// prolongWithdrawals issues the notes about withdrawn edits again before they expire.
func (g *Gate) prolongWithdrawals(now time.Time) {
	for _, n := range Expiring(g.cluster.Notes(cluster.TopicRollout), now) {
		if _, err := g.cluster.Put(n); err != nil {
			g.log.Error("cannot prolong the withdrawal of edits", "error", err)
		}
	}
}

// Problems reports edits of zones that are not served, a canary that is away, and repeated crashes.
func (g *Gate) Problems(f *api.Findings, e Edits) {
	var waiting []string
	withdrawn := map[string][]string{} // zones, by reason
	for _, p := range e.Zones.Pending {
		if zone := p.Newest.Origin().Bare(); p.Fate == Waiting {
			waiting = append(waiting, fmt.Sprintf("%s at %s", zone, util.Clock(p.Until, time.Now())))
		} else {
			withdrawn[p.Reason] = append(withdrawn[p.Reason], zone)
		}
	}
	suspects := withdrawn[crashedHere]
	delete(withdrawn, crashedHere)

	for _, reason := range slices.Sorted(maps.Keys(withdrawn)) {
		f.Warn("edits were withdrawn on all nodes, because %s: %s", reason, firstFew(withdrawn[reason])).
			Do("correct these zones, or serve their edits on all nodes: leeward reload ZONE --everywhere")
	}
	if len(waiting) > 0 {
		command := "leeward reload ZONE"
		if e.Delay == 0 { // others need not wait for a delayed node
			command += " --everywhere"
		}
		f.Note("edits are served later: %s. To serve one now: %s", firstFew(waiting), command)
	}
	if why := g.canary.Load().away; why != "" {
		f.Warn("edits are served without a trial, because the canary %s", why).
			Do("start the canary, or name another node in canary.node")
	}

	crashed := fmt.Sprintf("this node crashed %d times soon after its start, first at %s",
		g.crashes.Crashes, util.Clock(g.crashes.Since, time.Now()))
	switch {
	case len(suspects) > 0:
		f.Warn("%s: the last edits of these zones are not served: %s", crashed, firstFew(suspects)).
			Do("correct these zones; to serve one as it is: leeward reload ZONE")
	case g.crashes.Persists() && time.Since(g.crashes.Until) < crash.WellAfter:
		f.Warn("%s", crashed).Do("report the bug with the log of the server, %s", util.ReportInPublic)
	}
}

func firstFew(zones []string) string { return util.FirstFew(zones, 5, ", ") }
