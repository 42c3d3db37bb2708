package config

import (
	"time"

	"leeward/cluster/probe"
	"leeward/steering"
)

func steeringKeys() []key {
	return []key{
		{name: "ttl", keys: []key{
			{name: "max", kind: wholeSeconds(), fallback: "30s",
				description: "highest TTL of steered answers"},
			{name: "min", kind: wholeSeconds(), fallback: "5s",
				description: "highest TTL of steered answers that may change soon. At most `ttl.max`"},
		}},
		{name: "ramp", kind: duration(0, maxDuration), fallback: "60s",
			description: "[time](../guides/steering.md#the-ramp) over which clients return to a recovered colo. `0s`: all at once"},
		// The minimum is one second, because heartbeats are sent every second. With a lower value, all votes would be stale between two
		// heartbeats.
		{name: "stale", kind: duration(time.Second, maxDuration), fallback: "2.5s",
			description: "time without a heartbeat until a node's votes no longer count. Heartbeats are sent every second"},
		{name: "preempt", kind: boolean(), fallback: false,
			description: "prefer a colo that is up, even if one at risk is nearer"},
		{name: "hold", kind: duration(0, maxDuration), fallback: "10m",
			description: "time to remember a failure. Each one doubles the successes required to be up again. `0s`: off"},
		{name: "witnesses", list: true, fallback: list{},
			description: "addresses outside your network to probe, one for each upstream, so that a node notices when it is [cut off](../internals/health.md#nodes-that-are-cut-off)",
			keys: []key{
				{name: "upstream", kind: identifier(), defaultWords: "none",
					description: "the upstream in `colos` through which it is reached, if you have colos"},
				{name: "address", kind: witnessAddr(), required: true,
					description: "probed by TCP, default port 443; a refused connection counts as reached. Must be outside all `prefixes`"},
			}},
		{name: "resolvers", kind: dnsAddr(), list: true, acceptsSingle: true, defaultWords: "those in /etc/resolv.conf",
			description: "addresses of the resolvers that are asked for [outside names](../guides/hosts.md), default port 53"},
		{name: "allow_targets", kind: prefix(), list: true, acceptsSingle: true, defaultWords: "[]",
			description: "networks that every zone may have [probed](../running/security.md#probes), and in which outside names may have addresses, although they are private or link-local. The same on all nodes"},
		{name: "geo", keys: []key{
			{name: "database", kind: path(), fallback: "", defaultWords: `"" (embedded country map)`,
				description: "city or country database, MaxMind DB format"},
			{name: "asn", kind: path(), fallback: "",
				description: "AS database, MaxMind DB format, for the nets file and `asn=` policies"},
			{name: "nets", kind: path(), fallback: "",
				description: "[nets file](client-map.md#nets-file): your own locations and colos for networks"},
			{name: "latency", kind: path(), fallback: "",
				description: "[latency table](client-map.md#latency-table): measured milliseconds from networks to colos"},
			{name: "default", keys: sameAs("colos[].location", locationKeys()), defaultWords: "first colo",
				description: "`lat` and `lon` of clients that no file locates"},
		}},
	}
}

func locationKeys() []key {
	return []key{
		{name: "lat", kind: number(-90, 90), required: true, description: "degrees north"},
		{name: "lon", kind: number(-180, 180), required: true, description: "degrees east"},
	}
}

func coloKeys() []key {
	return []key{
		{name: "name", kind: identifier(), required: true,
			description: "unique, without `/ : + , \"`"},
		{name: "addresses", kind: addrOrPrefix(), list: true,
			description: "addresses or prefixes of a colo with one uplink. This, `hosts` or `uplinks` is required; " +
				"the colo of a [source](steer.md#sources) needs only `location` or `upstreams`. " +
				"Single addresses are probed if `check.type` or `check.port` is set"},
		{name: "hosts", kind: textual("host", "a host name", steering.ParseHost), list: true, acceptsSingle: true,
			description: "[hosts](../guides/hosts.md) of policies that are in the colo. They share the uplink of `addresses`, or the only one in `uplinks`"},
		{name: "upstreams", kind: identifier(), list: true, defaultWords: "one of its own",
			description: "upstreams of `addresses` and `hosts`, and of the source with the name of the colo"},
		{name: "beacon", kind: publicURL(),
			description: "ping URL of the uplink of `addresses` and `hosts`"},
		{name: "location", keys: locationKeys(), defaultWords: "from its addresses",
			description: "without it, the colo is located like a client, by the first of its addresses that a file knows"},
		{name: "capacity", kind: number(0, 1_000_000_000),
			description: "limit of steered answers per second that send clients to the colo. 0: no limit"},
		{name: "load", defaultWords: "not measured",
			description: "file or URL whose first word is the colo's load, a number of 0 or more. The nodes of the colo read it every second",
			keys: []key{
				{name: "file", kind: path(),
					description: "this or `url` is required"},
				{name: "url", kind: url(),
					description: "must answer GET with status 200 within 2 s"},
				{name: "low", kind: number(0, 1_000_000_000), required: true,
					description: "below it, clients return. Must be less than `high`"},
				{name: "high", kind: number(0, 1_000_000_000), required: true,
					description: "above it, clients are sent to other colos"},
			}},
		{name: "uplinks", list: true, keys: []key{
			{name: "upstreams", kind: identifier(), list: true, defaultWords: "one of its own",
				description: "the upstream of this uplink, or all upstreams that announce the same prefixes. Unique in the colo. Names without `/ : + , \"`"},
			{name: "prefixes", kind: prefix(), list: true, required: true,
				description: "addresses reached through this uplink. The longest matching prefix decides. Each prefix can be in one uplink only"},
			{name: "probe", kind: addr(), list: true,
				description: "addresses to probe, preferably in `prefixes`, never in those of another uplink. Without them the uplink is never down"},
			{name: "beacon", kind: publicURL(),
				description: "ping URL that browsers fetch through this uplink only, such as " +
					"`https://ams-northway.example.com/ping`. The script posts to `report` beside it"},
		}},
	}
}

func checkKeys() []key {
	return []key{
		{name: "type", kind: oneOf(probe.Types()...), fallback: "tcp",
			description: "see [types of checks](../guides/checks.md#types-of-checks)"},
		{name: "port", kind: integer(1, 65535), fallback: int64(443), defaultWords: "443 (http: 80, dns: 53)",
			description: "port to probe"},
		{name: "interval", kind: duration(100*time.Millisecond, time.Hour), fallback: "1s",
			description: "time between probes of an address"},
		{name: "timeout", kind: duration(time.Millisecond, 10*time.Second), fallback: "500ms",
			description: "time limit of a probe, at most ten intervals. For exec, the default is 5s"},
		{name: "fall", kind: integer(1, 1000), fallback: int64(6),
			description: "consecutive failures until an address is down"},
		{name: "rise", kind: integer(1, 1000), fallback: int64(5),
			description: "consecutive successes until the address is up again"},
		{name: "slow", kind: duration(0, 10*time.Second), fallback: "0s",
			description: "slower answers count as lost. More than 30 % of the last 30 put the uplink at risk, never down. Must be less than `timeout`. `0s`: off"},
		{name: "path", kind: requestTarget(), fallback: "/",
			description: "http, https: path to GET"},
		{name: "host", kind: host(), defaultWords: "the address",
			description: "http, https: `Host` header and name in the certificate"},
		{name: "status", kind: integer(100, 599), list: true, fallback: list{{value: int64(200)}},
			description: "http, https: accepted status codes"},
		{name: "verify", kind: boolean(), fallback: true,
			description: "https: verify the certificate. `false`: accept any well-formed one"},
		{name: "expect", kind: line(),
			description: "http, https: text that the first MiB of the body must contain"},
		{name: "headers", kind: header(), list: true, acceptsSingle: true, defaultWords: "[]",
			description: "http, https: [additional headers](../guides/checks.md#headers), such as `\"Authorization: Bearer {file:token}\"`"},
		{name: "command", kind: argument(), list: true, acceptsSingle: true,
			description: "exec: [program](../guides/checks.md#programs) with an absolute path, and its arguments; required"},
		{name: "name", kind: domainName(),
			description: "dns: name to query, required"},
		{name: "qtype", kind: qtype(), fallback: "SOA",
			description: "dns: type to query, by its name in zone files"},
	}
}

// namedCheckKeys returns the keys of an entry of checks. They have no fallback here, because checker.complete sets their defaults.
func namedCheckKeys() []key {
	keys := []key{{name: "check", kind: identifier(), required: true, description: "unique name, without `/ : + , \"`"}}
	for _, k := range sameAs("check", checkKeys()) {
		if k.defaultWords == "" && k.fallback != nil {
			k.defaultWords = showDefault(k.fallback)
		}
		switch k.name {
		case "interval", "timeout", "fall", "rise", "slow":
			k.defaultWords = "check." + k.name
		}
		k.fallback = nil
		keys = append(keys, k)
	}
	return keys
}
