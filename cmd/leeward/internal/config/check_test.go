package config

import (
	"slices"
	"strings"
	"testing"

	"leeward/zones"
)

func TestNoEffect(t *testing.T) {
	const (
		zones = "zones: {directory: z}\n"
		colos = "colos: [{name: ams, location: {lat: 1, lon: 2}, " +
			"uplinks: [{upstreams: [u], prefixes: [192.0.2.0/24], probe: [192.0.2.1]}]}]\n"
		key = "keys: [{name: k, secret: AAAAAAAAAAAAAAAAAAAAAAAA}]"
	)
	for _, row := range []struct{ text, variable, want string }{
		{text: zones},
		{text: zones + "check: {type: https}", want: "check"},
		{text: zones, variable: "LEEWARD_CHECK_PORT=80", want: "check.port"},
		{text: zones + "checks: [{check: shop}]\nsteering: {ramp: 1s, stale: 5s}"},
		{text: zones + "steering: {ttl: {max: 9s}, geo: {nets: n}}"},
		{text: zones + colos + "check: {type: https, verify: false}\nsteering: {ramp: 1s, geo: {nets: n}}"},
		{text: zones + colos + "checks: [{check: shop, type: http, verify: false}]", want: "checks[0].verify"},
		{text: zones + `dns: {limit: {mode: "off", rate: 9}}`, want: "dns.limit.rate"},
		{text: zones + "dns: {limit: {rate: 9}, xdp: {interfaces: eth0}}"},
		{text: zones + "dns: {xdp: {interfaces: eth0}}\nlog: {queries: {sample: 9, most: 1}}", want: "dns.xdp"},
		{text: zones + "log: {queries: {most: 1}}\ncanary: {for: 1m}", want: "canary.for log.queries.most"},
		{text: zones + `admin: {socket: "", socket_group: g}`, want: "admin.socket_group"},
		{text: zones + `admin: {listen: "", anonymous: none}`, want: "admin.anonymous"},
		{text: zones + "incidents: {link: 'https://example.com/'}", want: "incidents.link"},
		{text: zones + "incidents: {link: 'https://example.com/', exec: /bin/true}"},
		{text: zones + "status_page: {title: Ours}", want: "status_page"},
		{text: zones + "process: {hooks: {timeout: 1s}}", want: "process.hooks.timeout"},
		{text: "zones: {directory: z, serial: increment, verify: {timeout: 1s}}", want: "zones.verify.timeout"},
		{text: "zones: {secondary: [{origin: a, primaries: 192.0.2.1}], serial: increment}", want: "zones.serial"},
		{text: "zones: {directory: z, " + key + "}", want: "zones.keys[0]"},
		{text: "zones: {directory: z, " + key + ", transfer: [{key: K.}]}"},
	} {
		c, _ := mustLoad(t, "leeward.yaml", row.text, func(o *Options) { o.Environ = strings.Fields(row.variable) })

		var got []string
		for _, w := range c.Warnings {
			before, _, _ := strings.Cut(w, ": has no effect: ")
			got = append(got, before[strings.LastIndex(before, " ")+1:])
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s\ngot %q, want warnings of %q", row.text, c.Warnings, row.want)
		}
	}
}

func TestRulesForMissingZones(t *testing.T) {
	c, _ := mustLoad(t, "leeward.yaml", `zones:
  directory: z
  catalog: Catalog.example
  keys: [{name: k, secret: AAAAAAAAAAAAAAAAAAAAAAAA}]
  update: [{zones: exmaple.com, key: k}]
  transfer: [{zones: [example.com, catalog.example], key: k}, {zones: example.org, key: k}]
  notify: [{zones: example.net, addresses: 192.0.2.1}]
`, nil)

	got := c.MissingZones(zones.NewSet(zones.Unready("\x07example\x03com\x00", "")))
	want := []string{
		"zones.update[0]: there is no zone exmaple.com: did you mean example.com?",
		"zones.transfer[1]: there is no zone example.org",
		"zones.notify[0]: there is no zone example.net",
	}
	if !slices.EqualFunc(got, want, strings.HasSuffix) {
		t.Errorf("got %q", got)
	}
}

func TestIgnoredOptions(t *testing.T) {
	for url, want := range map[string]string{
		"smtp://mail.example/?from=a@b&to=c@d&to=e@f&Subject=DNS&timeout=2s": "",
		"smtp://mail.example/?from=a@b&to=c@d&UseHTML=yes":                   "usehtml is not supported",
		"smtp://mail.example/?from=a@b&to=c@d&subject=a&title=b":             "title is repeated",
		"ntfy://ntfy.example/topic?disabletlsverification=yes":               "disabletlsverification is not",
		"telegram://1:a@telegram?chats=1&parsemode=HTML":                     "parsemode is not",
		"discord://token@123?username=a":                                     "username is not",
	} {
		c, _ := mustLoad(t, "leeward.yaml", "zones: {directory: z}\nincidents: {webhooks: [{url: '"+url+"'}]}", nil)
		if got := strings.Join(c.Warnings, ""); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
