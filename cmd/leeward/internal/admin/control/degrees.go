package control

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
)

// maxOver limits how long a change of the share may take.
const maxOver = 7 * 24 * time.Hour

// parseOver parses how long a change of the share takes; "": at once.
func parseOver(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}

	d, err := util.ParseDuration(text)
	if err != nil || d < time.Second || d > maxOver {
		return 0, fmt.Errorf("invalid duration %q for --over: must be from 1s to 7d (example: 20m)", text)
	}
	return d, nil
}

// schedule sets the share and the times of a drain. o.Issued and now are the present time.
func schedule(o *steering.Override, r api.DrainRequest, now time.Time) (err error) {
	if r.Share != nil {
		if *r.Share < 1 || *r.Share > steering.Slices {
			return fmt.Errorf("invalid share %d: must be from 1 to 100 percent", *r.Share)
		}
		o.Share = uint8(*r.Share % steering.Slices)
	}
	if o.Over, err = parseOver(r.Over); err != nil {
		return err
	}

	if r.At != nil {
		switch {
		case r.Force:
			return errors.New("a planned drain cannot be forced: it begins only if all names keep a target in service")
		case !r.At.After(now):
			return fmt.Errorf("the start %s is in the past: to drain now, leave it out", r.At.Format(time.RFC3339))
		case r.At.After(now.AddDate(1, 0, 0)):
			return fmt.Errorf("invalid start %s: must be within the next year", r.At.Format(time.RFC3339))
		}
		now = r.At.UTC().Truncate(time.Second)
		o.Issued, o.Stage = now, steering.Planned
	}

	if r.For != "" {
		d, err := util.ParseDuration(r.For)
		if err != nil || d < time.Second {
			return fmt.Errorf("invalid duration %q: must be 1s or more (example: 30m)", r.For)
		}
		if d < o.Over {
			return fmt.Errorf("the drain would end before it is complete: --for %s must include --over %s",
				r.For, r.Over)
		}
		o.Until = now.Add(d + time.Second - 1).Truncate(time.Second)
	}
	return nil
}

// overrideOf returns the override of a place, or the zero value.
func (c *Control) overrideOf(place steering.Place) steering.Override {
	list := c.Cluster.Overrides()
	if at := slices.IndexFunc(list, func(o steering.Override) bool { return o.Place == place }); at >= 0 {
		return list[at]
	}
	return steering.Override{Action: steering.Undrain}
}

// fitDegrees starts a slow order at the share that is moved now. It refuses an order by degrees if:
//
//	a node runs a release that does not know them
//	it would split the clients of a name with return=manual
func (c *Control) fitDegrees(o *steering.Override) error {
	if o.Degrees == (steering.Degrees{}) {
		return nil
	}

	refuse := func(format string, args ...any) error { return &api.Refusal{Reason: fmt.Sprintf(format, args...)} }
	if why := c.oldNode(*o); why != "" {
		return refuse("%s: upgrade it first", why)
	}

	o.From = c.overrideOf(o.Place).Moved(c.Cluster.Time())
	if why := splitsManual(*o, c.Server.DrainOutlook(o.Place)); why != "" {
		return refuse("%s: leave out --share and --over", why)
	}
	return nil
}

// oldNode says which node would ignore an override; "": none.
func (c *Control) oldNode(o steering.Override) string {
	for _, m := range c.Cluster.Members() {
		if o.Degrees != (steering.Degrees{}) && m.State != cluster.Left && util.Predates(m.Version, 4) {
			return fmt.Sprintf("node %s (%s) does not know --share, --at and --over", m.Name, m.Version)
		}
	}
	return ""
}

// splitsManual says why an order must not move only some clients; "": it may, or it moves all at once.
func splitsManual(o steering.Override, outlook dnsserver.DrainOutlook) string {
	if len(outlook.Manual) == 0 || o.Share == 0 && o.Over == 0 {
		return ""
	}
	return "return=manual keeps the clients of " + firstOf(outlook.Manual) + " on one server"
}

// cannotPreview says why a forecast would not show what a partial drain does; "": it would, or the drain is whole.
func (c *Control) cannotPreview(place steering.Place, share uint8) string {
	switch {
	case share == 0:
		return ""
	case c.overrideOf(place).Active(c.Cluster.Time()): // a forecast cannot take a drain out of the verdicts
		return fmt.Sprintf("%s is drained for all clients now: --share %d%% would send the other %d%% back, "+
			"which whatif cannot show", place, share, steering.Slices-share)
	}

	if why := splitsManual(steering.Override{Degrees: steering.Degrees{Share: share}},
		c.Server.DrainOutlook(place)); why != "" {
		return why + ": leave out --share"
	}
	return ""
}

// obstacle says why a planned drain could not begin now; "": it could.
func (c *Control) obstacle(o steering.Override, outlook dnsserver.DrainOutlook) string {
	if len(outlook.Stranded) > 0 {
		return firstOf(util.Map(outlook.Stranded, c.known)) + " would have no target in service"
	}
	return cmp.Or(splitsManual(o, outlook), c.warnIfSentBack(o.Place))
}

// settlePlans begins or skips the planned drains that are due. Every node does so, because any other may be down. A
// node waits while it has just started, is blind or cannot probe: it may have missed a cancellation or a failure.
func (c *Control) settlePlans() {
	now, view := c.Cluster.Time(), c.Server.View() // the view that DrainOutlook uses
	for _, o := range c.Cluster.Overrides() {
		target, ok := o.Place.Planned()
		if !ok || now.Before(o.Issued) || !c.Daemon.Ready() || view == nil || view.Verdicts == nil || view.Verdicts.Blind ||
			time.Since(c.Started) < c.Settings.InForce().Config.Steering.Stale {
			continue
		}

		present := c.overrideOf(target)
		if o.Stage == steering.Planned && !lacksAllVotes(view.Verdicts, target) {
			c.settle(o, present, now)
		}

		// Nodes that were cut off have begun a cancelled plan.
		if o.Stage == steering.Cancelled && present.Stands(now) && present.Issued.Equal(o.Issued) &&
			present.Reason == o.Reason {
			c.Cluster.Settle(steering.Override{Place: target, Action: steering.Undrain, By: o.By, Reason: "cancelled",
				Issued: c.clusterTime(), Version: present.Version + 1, Issuer: o.Issuer})
		}
	}
}

// lacksAllVotes reports whether a target has a check, but no service has a fresh vote, as on a host without a network.
func lacksAllVotes(v *steering.Verdicts, target steering.Place) bool {
	for s := range v.AllServices() {
		if s.Measured != steering.Unknown && !s.Stale {
			return false
		}
	}
	return slices.ContainsFunc(v.ServicesAt(target), func(s *steering.Service) bool { return s.Check != "" })
}

// settle begins or skips a plan. present is the override of its target. The first row that fits applies:
//
//	the end of the plan has passed                     skipped
//	the present drain has a larger share               skipped
//	the present drain has its share, and ends later    that drain stays
//	a name would have no healthy target, or the like   skipped
//	otherwise                                          it replaces the present drain
func (c *Control) settle(plan, present steering.Override, now time.Time) {
	end, drain := plan.Begin(present)
	share := func(o steering.Override) uint8 { return cmp.Or(o.Share, steering.Slices) }

	var why string
	switch {
	case !plan.Stands(now):
		why = "no node was running and able to probe during its time"
	case present.Stands(now) && share(present) > share(plan):
		why = "a larger drain was in force"
	case present.Stands(plan.Until) && present.Stands(now) && share(present) == share(plan) &&
		(present.Until.IsZero() || !plan.Until.IsZero()):
		c.Cluster.Settle(end)
		return
	default:
		why = cmp.Or(c.oldNode(drain), c.obstacle(drain, c.Server.DrainOutlook(drain.Place)))
	}

	if why != "" {
		c.Cluster.Settle(plan.Skip(why, now))
		c.Logger.Error("planned drain does not begin", "target", string(drain.Place), "by", plan.By, "cause", why)
		return
	}
	c.Cluster.Settle(drain, end)
	c.Logger.Warn("planned drain begins", "target", string(drain.Place), "by", plan.By, "reason", plan.Reason)
}

// endPlan cancels the planned drain of a target, or dismisses one that was skipped. It reports whether there was one.
func (c *Control) endPlan(target steering.Place, by string) (bool, error) {
	o := c.overrideOf(target.Plan())
	switch o.Stage {
	case steering.Planned:
		o.Stage, o.By, o.Until = steering.Cancelled, by, c.clusterTime()
	case steering.Skipped:
		o = steering.Override{Place: o.Place, Action: steering.Undrain, By: by, Reason: "dismissed"}
	default:
		return false, nil
	}
	return true, c.Cluster.Override(o)
}

// skippedShown is how long the status reports a planned drain that did not begin.
const skippedShown = 24 * time.Hour

// planProblems reports planned drains that did not begin, and drains that a node ignores.
func (c *Control) planProblems(f *api.Findings) {
	now := c.Cluster.Time()
	for _, o := range c.Cluster.Overrides() {
		if target, _ := o.Place.Planned(); o.Stage == steering.Skipped && now.Sub(o.Until) < skippedShown {
			f.Warn("the drain of %s, planned for %s, did not begin: %s", target, util.Clock(o.Issued, now), o.Reason).
				Do("do not switch it off; drain it again, or dismiss this with: leeward undrain %s", o.Place)
		}
		if o.Moved(now) > 0 && c.oldNode(o) != "" {
			f.Warn("%s still gets all clients of one node: %s", o.Place, c.oldNode(o)).
				Do("upgrade that node, or drain again without these options")
		}
	}
}

// override returns an override as the API shows it.
func (c *Control) override(o steering.Override) api.Override {
	now := c.Cluster.Time()
	target, _ := o.Place.Planned()
	shown := api.Override{Target: string(target), Action: string(o.Action), By: o.By, Reason: o.Reason,
		Issued: o.Issued}
	if !o.Until.IsZero() {
		shown.Until = &o.Until
	}
	if o.Degrees == (steering.Degrees{}) {
		return shown
	}

	d := &api.Degrees{Share: int(cmp.Or(o.Share, steering.Slices)), Moved: int(o.Moved(now))}
	if o.Stage == steering.Planned {
		shown.Action = api.Planned
	} else if !o.Stands(now) {
		shown.Action, d.Share = string(steering.Undrain), 0
	}
	if o.Over > 0 {
		d.Over = strings.Replace(strings.Replace(o.Over.String(), "m0s", "m", 1), "h0m", "h", 1)
	}
	if moved, all := c.Server.View().Verdicts.MeasuredShare(o.Place); all > 0 {
		d.Measured = new(int(math.Round(100 * float64(moved) / float64(all))))
	}

	shown.Degrees = d
	return shown
}
