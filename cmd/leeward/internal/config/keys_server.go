package config

import (
	"time"

	"leeward/dnsserver"
)

func nodeKeys() []key {
	return []key{
		{name: "name", kind: identifier(), defaultWords: "host name", flag: "node-name",
			description: "unique in the cluster"},
		{name: "colo", kind: identifier(), flag: "node-colo",
			description: "one of `colos`. Without it the node is an observer outside all colos, and with `beacon` an [outpost](../guides/beacon.md#outposts)"},
	}
}

func dnsKeys() []key {
	return []key{
		{name: "listen", kind: addrPort(), list: true, fallback: list{{value: "0.0.0.0:53"}, {value: "[::]:53"}},
			description: "UDP and TCP. Answers are sent from the address that was queried; on other systems than Linux only if that address is listed"},
		{name: "nsid", kind: line(), defaultWords: "node.name",
			description: "answer to NSID (RFC 5001), `id.server` and `hostname.bind`. `\"\"`: refuse"},
		{name: "version", kind: line(), defaultWords: "leeward VERSION",
			description: "answer to `version.server` and `version.bind`. `\"\"`: refuse"},
		{name: "udp_size", kind: integer(512, 4096), fallback: int64(1232),
			description: "largest UDP answer in octets, if the client accepts it"},
		{name: "proxy", kind: prefix(), list: true, acceptsSingle: true, defaultWords: "[]",
			description: "proxies, such as dnsdist with `useProxyProtocol=true`. They must send the client's address by PROXY protocol version 2. Other clients must not send it"},
		{name: "udp", keys: []key{
			{name: "sockets", kind: integer(0, 1024), fallback: int64(0), defaultWords: "0 (one per processor)",
				description: "per address. Always 1 where the system cannot share a port"},
			{name: "batch", kind: integer(1, 1024), fallback: int64(32),
				description: "queries read in one system call"},
			{name: "receive_buffer", kind: integer(0, 1<<30), fallback: int64(0), defaultWords: "0 (4 MiB, or what the system allows)",
				description: "octets of queries waiting per socket. More are dropped and counted by `leeward_dns_dropped_total{reason=\"queue\"}`"},
		}},
		{name: "tcp", keys: []key{
			{name: "idle", kind: duration(time.Millisecond, maxDuration), fallback: "10s",
				description: "time until a connection without a complete query is closed"},
			{name: "connections", kind: integer(1, 1_000_000), fallback: int64(1000),
				description: "[limit of connections](../running/floods.md#tcp-connections) to all addresses together"},
		}},
		{name: "tls", keys: dnsTLSKeys()},
		{name: "limit", keys: []key{
			{name: "mode", kind: oneOf("off", "report", "on"), fallback: "report",
				description: "[rate limiting](../running/floods.md#rate-limiting) over UDP. `report`: only count the queries over the limit; `on`: truncate their answers"},
			{name: "rate", kind: integer(1, 1_000_000), fallback: int64(dnsserver.DefaultRate),
				description: "queries a second from one address. Networks around it may send more"},
			{name: "burst", kind: integer(1, 1_000_000), fallback: int64(dnsserver.DefaultBurst),
				description: "queries that an address may send at once after a pause"},
			{name: "exempt", kind: prefix(), list: true, acceptsSingle: true, defaultWords: "[]",
				description: "clients without a limit, such as monitoring and your own resolvers"},
		}},
		{name: "xdp", keys: []key{
			{name: "interfaces", kind: identifier(), list: true, acceptsSingle: true, defaultWords: "[]",
				description: "network interfaces at which the kernel [answers](../guides/xdp.md) frequent queries itself, such as `eth0`"},
		}},
	}
}

func zonesKeys() []key {
	return []key{
		{name: "directory", kind: path(),
			description: "has a file `NAME.zone` for each zone"},
		{name: "files", list: true, keys: []key{
			{name: "origin", kind: domainName(), required: true,
				description: "zone whose name cannot be a file name, or whose file is elsewhere"},
			{name: "file", kind: path(), required: true,
				description: "its file"},
		}},
		{name: "serial", kind: oneOf("keep", "increment", "unixtime"), fallback: "keep",
			description: "[serial](../guides/zones.md#serials) to publish when an edit does not increase it"},
		{name: "hold", kind: boolean(), fallback: true,
			description: "[hold](../running/edits.md#held-edits) edits that remove at least half of a zone, and at least 10 records, until `leeward reload NAME`"},
		{name: "delay", kind: duration(0, 24*time.Hour), fallback: "0s",
			description: "on one node: serve edits, and apply configurations, this much later than others. See [delayed node](../running/edits.md#delayed-node)"},
		{name: "follow", kind: identifier(), list: true, defaultWords: "[]",
			description: "nodes whose zones this node [serves too](../guides/replication.md#follow-a-node). A node ignores its own name. Requires `cluster`"},
		{name: "secondary", list: true, defaultWords: "[]",
			description: "zones to transfer from other servers",
			keys: []key{
				{name: "origin", kind: domainName(), required: true,
					description: "the zone. It must not have a file here"},
				{name: "primaries", kind: primaryAddr(), list: true, acceptsSingle: true, required: true,
					description: "servers to ask, in this order; default port 53, or 853 with `tls`"},
				{name: "key", kind: keyName(),
					description: "TSIG key that signs requests and answers"},
				{name: "catalog", kind: boolean(), defaultWords: "false",
					description: "this is a catalog (RFC 9432): transfer its member zones too"},
				{name: "tls", defaultWords: "absent: plain text", keys: primaryTLSKeys(),
					description: "[transfer over TLS](../guides/tls.md#transfers), and never without"},
			}},
		{name: "public", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "[]",
			description: "zones below a private one that are public on purpose. This only ends the warning"},
		{name: "private", list: true, defaultWords: "[]",
			description: "zones that [exist only for some senders](private-zones.md). Set it on all nodes",
			keys: []key{
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, required: true,
					description: "the zones. List each one: a zone below them is not included"},
				{name: "from", kind: prefix(), list: true, acceptsSingle: true, required: true,
					description: "addresses of the senders. The client subnet does not count"},
			}},
		{name: "transfer", list: true, defaultWords: "[]",
			description: "clients that may transfer zones. Others are refused",
			keys: []key{
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all",
					description: "zones that these clients may transfer"},
				{name: "prefixes", kind: prefix(), list: true, acceptsSingle: true, defaultWords: "any",
					description: "addresses of these clients. Set `prefixes`, `key` or both; a client must match all that are set"},
				{name: "key", kind: keyName(),
					description: "their TSIG key"},
				{name: "tls", kind: boolean(), defaultWords: "false",
					description: "these clients get the zones only [over TLS](../guides/tls.md#transfers)"},
			}},
		{name: "update", list: true, defaultWords: "[]",
			description: "clients that may set [ACME challenges](../guides/acme.md) by dynamic update (RFC 2136). Same form as `transfer`, but `key` is required",
			keys: sameAs("zones.transfer[]", []key{
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all"},
				{name: "prefixes", kind: prefix(), list: true, acceptsSingle: true, defaultWords: "any"},
				{name: "key", kind: keyName(), required: true},
			})},
		{name: "dynamic", list: true, defaultWords: "[]",
			description: "clients that may change [records](../guides/dynamic.md) by dynamic update (RFC 2136). `zones`, `prefixes` and `key` are as in `update`. " +
				"With `cluster`, requires `cluster.voters`",
			keys: append(sameAs("zones.transfer[]", []key{
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all"},
				{name: "prefixes", kind: prefix(), list: true, acceptsSingle: true, defaultWords: "any"},
				{name: "key", kind: keyName(), required: true},
			}), []key{
				{name: "names", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all",
					description: "names that these clients may change. `*.apps.example.com` is for all names below `apps.example.com`"},
				{name: "types", kind: qtype(), list: true, acceptsSingle: true, defaultWords: "all",
					description: "types of records that these clients may change"},
				{name: "source", kind: line(), defaultWords: "none",
					description: "the key sees and changes only the records of this [source](../guides/clusters.md). " +
						"All rules of a key must have the same source"},
			}...)},
		{name: "notify", list: true, defaultWords: "[]",
			description: "servers to notify of new zone versions (RFC 1996)",
			keys: []key{
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all",
					description: "zones of which these servers are notified"},
				{name: "addresses", kind: dnsAddr(), list: true, acceptsSingle: true, required: true,
					description: "default port 53"},
				{name: "key", kind: keyName(),
					description: "TSIG key that signs the messages"},
			}},
		{name: "catalog", kind: domainName(),
			description: "catalog zone to publish, with all zones that have files or come by the API"},
		{name: "keys", list: true, defaultWords: "[]",
			description: "TSIG keys (RFC 8945)",
			keys: []key{
				{name: "name", kind: domainName(), required: true,
					description: "the same on both sides"},
				{name: "algorithm", kind: oneOf("hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha1", "hmac-md5"),
					defaultWords: "hmac-sha256",
					description:  "signature algorithm; `secret_file` may set it. The last two are weak, and must be set here"},
				{name: "secret", kind: secret(),
					description: "at least 16 octets, as `leeward keys new` prints. This or `secret_file` is required"},
				{name: "secret_file", kind: path(),
					description: "file with the secret, or a [key file](../guides/replication.md#keys) of BIND, Knot or NSD"},
			}},
		{name: "signing", list: true, defaultWords: "[]",
			description: "zones to sign with [DNSSEC](../guides/dnssec.md)",
			keys: []key{
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all that have a file or come by the API",
					description: "the zones. Those that are signed in their files stay as they are"},
				{name: "secret_file", kind: path(),
					description: "file with the secret that the keys are derived from, as `leeward keys new` prints. The same on all nodes. This or `keys` is required"},
				{name: "keys", kind: path(), list: true, acceptsSingle: true,
					description: "own keys: files `K*.private` of BIND, with the `K*.key` beside each. All must be keys of one zone. `zones` can be omitted"},
				{name: "algorithm", kind: oneOf("ecdsa-p256", "ed25519"), defaultWords: "ecdsa-p256",
					description: "signature algorithm. Fewer resolvers validate `ed25519`"},
				{name: "nsec3", kind: boolean(), defaultWords: "false",
					description: "use NSEC3 (RFC 5155) instead of NSEC, to hide most names of the zone. Answers are larger"},
				{name: "cds", kind: boolean(), defaultWords: "false",
					description: "always publish CDS and CDNSKEY records (RFC 8078), from which some registries take the [first DS](../guides/dnssec.md#publish-the-ds). This pins the key"},
			}},
		{name: "verify", keys: []key{
			{name: "command", kind: argument(), list: true, acceptsSingle: true, defaultWords: "[]",
				description: "[program](../running/edits.md#accept-edits-with-a-program) that must accept a changed zone before it is served"},
			{name: "timeout", kind: duration(time.Millisecond, time.Hour), fallback: "30s",
				description: "time until the program is killed and the zone rejected"},
		}},
	}
}

func canaryKeys() []key {
	return []key{
		{name: "node", kind: identifier(), defaultWords: "absent: none",
			description: "name of the node that [tries edits and configurations](../running/edits.md#canary) first. The same on all nodes"},
		{name: "for", kind: duration(time.Second, 24*time.Hour), fallback: "5m",
			description: "how long it must be well with an edit before the other nodes serve the edit"},
	}
}

func clusterKeys() []key {
	return []key{
		{name: "listen", kind: addrPort(), fallback: "0.0.0.0:7946",
			description: "gossip, UDP and TCP"},
		{name: "advertise", kind: advertised(), list: true, acceptsSingle: true, fallback: list{}, defaultWords: "found automatically",
			description: "addresses at which other nodes reach this one, at most 4. Default: that of `listen`, or the local address from which this node reaches the first " +
				"of `join`. Set it behind NAT, and with [several uplinks](../guides/network.md#gossip-over-several-uplinks): one address in each"},
		{name: "join", kind: hostPort(), list: true, fallback: list{},
			description: "some other nodes, default port 7946. All nodes may have the same list"},
		{name: "nodes", list: true, defaultWords: "[]",
			description: "all nodes, so that hosts can [share one file](../running/cluster.md#one-file-for-all-hosts). Each finds its entry by its " +
				"addresses. The list gives the defaults of `node.name`, `dns.listen`, `advertise` and `join`",
			keys: []key{
				{name: "name", kind: identifier(), required: true,
					description: "name of the node"},
				{name: "addresses", kind: addr(), list: true, acceptsSingle: true, required: true,
					description: "addresses at which clients and other nodes reach it"},
				{name: "colo", kind: identifier(),
					description: "one of `colos`: the default of its `node.colo`"},
				{name: "local", kind: addr(),
					description: "behind NAT: an address that its host has, and no other"},
			}},
		{name: "key_file", kind: path(),
			description: "file with the shared key, as `leeward keys new` prints. Required unless `listen` is on loopback"},
		{name: "allow", kind: prefix(), list: true, fallback: list{},
			description: "addresses that may send gossip. Empty: all that have the key"},
		{name: "voters", kind: identifier(), list: true, defaultWords: "[]",
			description: "names of the nodes that [must store](../guides/dynamic.md#voting-nodes) the records of `zones.dynamic` and of the API, such as " +
				"`[ns1-ams, ns2-lhr, ns3-iad]`. The same on all nodes"},
		{name: "first_token_sha256", kind: sum256(),
			description: "SHA-256 of the token that `leeward init` prints. It has the name `init` and the role " +
				"`admin`, and does not change the default of `admin.anonymous`"},
	}
}
