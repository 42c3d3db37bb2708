package control

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/delegation"
	"leeward/zones/delegation/survey"
)

// Waiting reports whether this is the primary of a new cluster, which no other node has joined yet.
func (c *Control) Waiting() bool { return c.Setup.Is(state.Waiting) && len(c.Cluster.Members()) == 1 }

// setupProblems adds the next step after leeward init. Only the missing standby is a warning.
func (c *Control) setupProblems(f *api.Findings, level string) {
	cl, to := c.Config.Cluster, c.Settings.InForce().Config.Incidents
	if c.Waiting() {
		f.Warn("waiting for %s to join", cl.Nodes[1].Name).
			Do("open port %d (UDP and TCP) between the nodes, and run on %s: leeward join", cl.Listen.Port(), cl.Nodes[1].Name)
	}
	step, _ := c.step.Load().(string)
	if level == api.EffectDown && strings.HasPrefix(step, "next step") {
		f.Note("do not take the next step before a server is up")
	}
	for line := range strings.Lines(step) {
		f.Note("%s", strings.TrimSpace(line))
	}
	if cl != nil && cl.FirstToken != [32]byte{} && len(to.Webhooks)+len(to.Exec) == 0 {
		f.Note("nobody is notified of a failure: set incidents.webhooks (docs/reference/notifications.md)")
	}
}

// FollowSetup waits for another node, and then tests the delegation until the name is live. No status waits for this.
func (c *Control) FollowSetup(ctx context.Context) error {
	enter := func(stage string) {
		if err := c.Setup.Enter(stage); err != nil {
			c.Logger.Warn("cannot save the stage of the set-up", "error", err)
		}
	}
	for c.Setup.Is(state.Unknown, state.Empty, state.Waiting) && util.Sleep(ctx, time.Second) == nil {
		if heard := len(c.Cluster.Members()) > 1; heard && c.Setup.Is(state.Unknown) {
			enter(state.Done)
		} else if heard {
			enter(state.Joined)
		}
	}

	began, working := time.Now(), time.Time{}
	for c.Setup.Is(state.Joined) && util.Sleep(ctx, min(2*time.Second+time.Since(began)/30, time.Minute)) == nil {
		step, live := c.nextStep(ctx, &working)
		if c.step.Store(step); live {
			enter(state.Done)
			time.AfterFunc(10*time.Minute, func() { c.step.Store("") })
		}
	}
	return nil
}

// siteOf finds the site that leeward init has written, by the URL of its check. target is its name in the zone.
func siteOf(set *zones.Set) (zone, site, target string) {
	for _, z := range set.All() {
		zone = z.Origin().String()
		label, domain, _ := strings.Cut(zone, ".")
		for _, service := range z.Services() {
			u, err := url.Parse(service.Check)
			if err != nil {
				continue
			}
			if site = u.Hostname() + "."; site == "www."+zone {
				return zone, site, site
			}
			target = strings.TrimSuffix(site, domain) + zone
			if name, err := zones.ParseName(target); err == nil && z.InUse(name) && (label == "leeward" || label == "failover") {
				return zone, site, target
			}
		}
	}
	return "", "", ""
}

// nextStep tests the delegation. working is the time at which it first worked.
func (c *Control) nextStep(ctx context.Context, working *time.Time) (step string, live bool) {
	set := c.Zones.Served()
	zone, site, target := siteOf(set)
	if zone == "" {
		return "", false
	}
	s := survey.Survey{Zone: zone, Site: site, Resolvers: c.Settings.InForce().Config.Steering.Resolvers,
		Patience: 2 * time.Second, NoTransfer: true}
	if len(s.Resolvers) == 0 {
		s.Resolvers = survey.SystemResolvers()
	}

	own := s // init also writes a zone for a name such as lb.example.com, which can be delegated itself
	if own.Zone = site; set.Zone(zones.HostName(site[:len(site)-1])) != nil && own.AskParent(ctx).NS != nil {
		s, zone = own, site
	}

	// Ask only the parent at first: resolvers would remember missing names, and its name servers may be a hoster's.
	parent, missing := s.AskParent(ctx), ""
	for _, host := range slices.Sorted(maps.Keys(survey.ServersOf(set.Zone(zones.HostName(zone[:len(zone)-1]))))) {
		if slices.Contains(parent.NS, host) {
			continue
		}
		for _, n := range c.Config.Cluster.Nodes {
			for _, a := range n.Addresses {
				if strings.HasPrefix(host, n.Name+".") || strings.HasPrefix(host, n.Name+"-leeward.") {
					missing += fmt.Sprintf("\n%s %s %s", host, map[int]string{32: "A", 128: "AAAA"}[a.BitLen()], a)
				}
			}
		}
		missing += fmt.Sprintf("\n%s NS %s", zone, host)
	}
	if parent.Err != "" {
		missing += "\n(not tested whether they exist: " + parent.Err + ")"
	}
	if missing != "" && site == target {
		return "next step: test the servers (leeward check --undelegated --delegation " + zone + "). If the domain is in " +
			"use, copy its records (leeward check --compare OLD-SERVER), and keep the old hoster until two days after " +
			"the change. If it has a DS record, remove that, and wait two days.\n" +
			"Then enter this glue and only these name servers at the registrar:" + missing, false
	} else if missing != "" {
		return "next step: add these records (at Cloudflare: DNS only) at your DNS hoster:" + missing, false
	}

	facts, err := s.Run(ctx)
	if err != nil {
		return "cannot test the delegation: " + err.Error(), false
	}
	for _, f := range delegation.Judge(facts).Findings {
		if f.Level == delegation.Error && f.Rule != delegation.RulePublic { // init has warned of private addresses
			return fmt.Sprintf("next step: %s (%s)", f.Do, strings.TrimPrefix(f.Server+": "+f.Text, ": ")), false
		}
		live = live || f.Rule == delegation.RuleSite && f.Level == delegation.OK
	}

	*working = cmp.Or(*working, facts.Now)
	if safe := working.Add(time.Duration(parent.NegativeTTL) * time.Second); live {
		return site[:len(site)-1] + " is live: its records lead to these nodes, which answer this host", true
	} else if facts.Now.Before(safe) {
		return "next step: wait until " + util.Clock(safe, facts.Now) + " UTC: resolvers may remember that the zone was missing", false
	}
	return "next step: change the record at your DNS hoster into this one (at Cloudflare: DNS only). " +
		"Do not delete it first.\n" + site + " CNAME " + target, false
}
