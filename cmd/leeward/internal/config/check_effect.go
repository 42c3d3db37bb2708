package config

import (
	"slices"

	"leeward/steering"
)

// effects warns of settings that have no effect. They are no errors, because they do no harm, and may be there for
// later.
func (k checker) effects() {
	if len(k.problems) > 0 {
		return // the key that gives them an effect may be the one with the error
	}

	c := k.c
	for _, row := range []struct {
		idle   bool
		reason string
		keys   []string
	}{
		{len(c.Colos) == 0, "there are no colos, and zones use check= with a URL or a name from checks", []string{"check"}},
		{c.DNS.Limit.Mode == "off", "dns.limit.mode is off", []string{
			"dns.limit.rate", "dns.limit.burst", "dns.limit.exempt",
		}},
		{len(c.DNS.XDP.Interfaces) > 0 && (len(c.DNS.Proxy) > 0 || k.isSet("dnstap.to") || c.Log.Queries.Sample > 0),
			"with dns.proxy, dnstap or log.queries, the sockets answer all queries", []string{"dns.xdp"}},
		{c.Zones.Directory == "" && len(c.Zones.Files) == 0, "no zone has a file here", []string{"zones.serial"}},
		{len(c.Zones.Verify.Command) == 0, "zones.verify.command is not set", []string{"zones.verify.timeout"}},
		{c.Canary.Node == "", "canary.node is not set", []string{"canary.for"}},
		{c.Admin.Socket == "", "admin.socket is off", []string{"admin.socket_mode", "admin.socket_group"}},
		{!c.Admin.Listen.IsValid(), "admin.listen is off",
			[]string{"admin.anonymous", "admin.proxy", "admin.tls", "admin.tokens"}},
		{len(c.Incidents.Webhooks) == 0 && len(c.Incidents.Exec) == 0,
			"without incidents.webhooks or incidents.exec, no message is sent", []string{"incidents.link"}},
		{c.Log.Queries.Sample == 0, "log.queries.sample is 0", []string{"log.queries.most", "log.queries.client"}},
		{!c.StatusPage.Listen.IsValid(), "status_page.listen is not set", []string{"status_page"}},
		{len(c.Process.Hooks.Ready) == 0 && len(c.Process.Hooks.Unready) == 0,
			"there is no hook", []string{"process.hooks.timeout"}},
	} {
		for _, path := range row.keys {
			if row.idle {
				k.noEffect(path, row.reason)
			}
		}
	}

	k.idleChecks()
	k.unusedKeys()
}

// noEffect warns of a key if it is set, or of a group if a key in it is set. A variable sets a key without its group.
func (k checker) noEffect(path, reason string) {
	var set []string
	for p := range k.places {
		if p == path || below(p, path) {
			set = append(set, p)
		}
	}
	if len(set) > 0 {
		k.warnKey(slices.Min(set), "has no effect: %s", reason)
	}
}

// idleChecks warns of verify in checks without TLS.
func (k checker) idleChecks() {
	const reason = "only type https has a certificate"
	if k.c.Check.Type == steering.CheckHTTP {
		k.noEffect("check.verify", reason)
	}
	for i, c := range k.c.Checks {
		if c.Check.Type == steering.CheckHTTP {
			k.noEffect(item("checks", i)+".verify", reason)
		}
	}
}

// unusedKeys warns of TSIG keys that no rule names. Such a key gives no rights.
func (k checker) unusedKeys() {
	z := k.c.Zones
	used := map[string]bool{}
	for _, s := range z.Secondary {
		used[s.Key] = true
	}
	for _, t := range z.Transfer {
		used[t.Key] = true
	}
	for _, u := range z.Update {
		used[u.Key] = true
	}
	for _, d := range z.Dynamic {
		used[d.Key] = true
	}
	for _, n := range z.Notify {
		used[n.Key] = true
	}

	for i, key := range z.Keys {
		if !used[key.Name] {
			k.noEffect(item("zones.keys", i), "no entry of zones.secondary, transfer, update, dynamic or notify has this key")
		}
	}
}
