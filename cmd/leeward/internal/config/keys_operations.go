package config

import "time"

// defaultSocket is the default of admin.socket.
const defaultSocket = "/run/leeward/leeward.sock"

func adminKeys() []key {
	return []key{
		{name: "listen", kind: orOff(addrPort()), fallback: "127.0.0.1:9353",
			description: "admin API. Beyond loopback it requires `tls`, and `tokens` or `tls.clients`. `\"\"`: off"},
		{name: "socket", kind: path(), fallback: defaultSocket,
			description: "Unix socket of the admin API, at most 107 octets. All who can open it may do everything. Has another default [without root](../running/process.md#without-root). `\"\"`: off"},
		{name: "socket_mode", kind: fileMode(), fallback: "0660",
			description: "mode of the socket"},
		{name: "socket_group", kind: identifier(), defaultWords: "the server's",
			description: "group of the socket. The server must belong to it, or be root"},
		{name: "anonymous", kind: oneOf("read", "none"), defaultWords: "`read` on loopback without `tokens` and `tls.clients`, else `none`",
			description: "what requests to `listen` without token and certificate may do. `read` is allowed on loopback only"},
		{name: "tokens", list: true, defaultWords: "[]",
			description: "bearer tokens. `leeward tokens new` prints one, and its entry here",
			keys: []key{
				{name: "name", kind: identifier(), required: true,
					description: "owner, as shown in the audit log and in drains"},
				{name: "role", kind: oneOf("read", "drain", "edit", "admin"), required: true,
					description: "`read`: view; `drain`: also drain and undrain; `edit`: [only its zones](../guides/customers.md); " +
						"`admin`: everything"},
				{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "[]",
					description: "zones of role `edit`. `*.example.com` is for all zones below `example.com`, and `*` for all"},
				{name: "names", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "[]",
					description: "in place of `zones`: names whose addresses a [router](../guides/routers.md) may set"},
				{name: "sha256", kind: sum256(), required: true,
					description: "SHA-256 of the token"},
			}},
		{name: "tls", defaultWords: "absent: no TLS",
			description: "TLS for `listen`. Changed files are loaded automatically",
			keys: []key{
				{name: "certificate", kind: path(), required: true,
					description: "PEM file, with intermediate certificates"},
				{name: "key", kind: path(), required: true,
					description: "PEM file"},
				{name: "client_ca", kind: path(),
					description: "PEM file with the CAs of client certificates. Required with `clients`"},
				{name: "clients", list: true, defaultWords: "[]",
					description: "accepted client certificates",
					keys: []key{
						{name: "name", kind: identifier(), required: true,
							description: "common name, DNS name, e-mail address or URI in the certificate"},
						{name: "role", kind: oneOf("read", "drain", "edit", "admin"), required: true,
							description: "as in `tokens`"},
						{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "[]",
							description: "as in `tokens`"},
					}},
			}},
		{name: "proxy", defaultWords: "absent: no proxy",
			description: "a reverse proxy that [signs users in](access.md#single-sign-on)",
			keys: []key{
				{name: "from", kind: addrOrPrefix(), list: true, acceptsSingle: true, required: true,
					description: "addresses from which the proxy connects"},
				{name: "secret_sha256", kind: sum256(), required: true,
					description: "SHA-256 of the secret that the proxy sends"},
				{name: "user_header", kind: identifier(), required: true,
					description: "header with the user, such as `Remote-User`"},
				{name: "groups_header", kind: identifier(), required: true,
					description: "header with the user's groups, such as `Remote-Groups`"},
				{name: "groups_separator", kind: line(), defaultWords: "a vertical bar for `X-authentik-*`, else a comma",
					description: "what the proxy puts between groups"},
				{name: "groups", list: true, required: true,
					description: "groups that have a role",
					keys: []key{
						{name: "name", kind: line(), required: true,
							description: "as in the header"},
						{name: "role", kind: oneOf("read", "drain", "edit", "admin"), required: true,
							description: "as in `tokens`"},
						{name: "zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "[]",
							description: "as in `tokens`"},
					}},
			}},
		{name: "limits", keys: []key{
			{name: "requests", kind: integer(1, 1_000_000_000), fallback: int64(30_000),
				description: "[limit](access.md#limits-of-customers) for each caller with role `edit`: requests in a minute, on each node"},
			{name: "zones", kind: integer(0, 1_000_000), fallback: int64(20_000),
				description: "zones without a file that such a caller may have"},
			{name: "records", kind: integer(0, 1_000_000), fallback: int64(100_000),
				description: "dynamic records in all its zones"},
			{name: "targets", kind: integer(0, 1_000_000), fallback: int64(1000),
				description: "checked addresses, hosts and ALIAS records in all its zones"},
		}},
	}
}

func incidentsKeys() []key {
	return []key{
		{name: "link", kind: link(),
			description: "link to an incident in messages, such as `https://ns1.example.net:9353/#{id}`"},
		{name: "webhooks", list: true, defaultWords: "[]",
			description: "URLs to notify when an incident [begins and ends](../running/monitoring.md#notifications)",
			keys: []key{
				{name: "name", kind: identifier(), defaultWords: "the host in `url`, or the name of the service",
					description: "name in log and metrics"},
				{name: "url", kind: receiver(),
					description: "this or `url_file` is required. A webhook, or [mail, a chat or a pager](notifications.md#services)"},
				{name: "url_file", kind: path(),
					description: "file with the URL, if it is secret"},
				{name: "format", kind: oneOf("generic", "slack", "teams"), defaultWords: "generic",
					description: "`generic`: JSON with everything; `slack`: text for Slack, Mattermost and Rocket.Chat; `teams`: a card for Microsoft Teams"},
				{name: "level", kind: oneOf("maintenance", "at-risk", "moved", "down"), defaultWords: "all",
					description: "lowest [level](notifications.md#levels) to send"},
				{name: "headers", kind: header(), list: true, acceptsSingle: true, defaultWords: "[]",
					description: "additional headers, such as `\"X-Room: noc\"`"},
				{name: "secret_file", kind: path(),
					description: "file with a secret of at least 16 octets that signs the messages"},
			}},
		{name: "exec", kind: argument(), list: true, acceptsSingle: true, defaultWords: "[]",
			description: "program to run when an incident begins and ends, with an absolute path"},
		{name: "own_zones", kind: domainName(), list: true, acceptsSingle: true, defaultWords: "all",
			description: "zones of tokens that page you, unlike [a customer's](notifications.md#customers)"},
		{name: "heartbeat", kind: hook(),
			description: "URL that each node requests every minute, so that an outside service notices when all are gone"},
		{name: "heartbeat_file", kind: path(),
			description: "file with that URL, if it is secret"},
	}
}

func stateKeys() []key {
	return []key{
		{name: "directory", kind: path(), fallback: "/var/lib/leeward",
			description: "directory of the audit log, and of everything that must survive a restart. Created if missing. Has another default [without root](../running/process.md#without-root). `\"\"`: keep nothing"},
	}
}

func logKeys() []key {
	return []key{
		{name: "level", kind: logLevel(), fallback: "info",
			description: "lowest level to log. `leeward log level` changes it for a while"},
		{name: "format", kind: oneOf("text", "json"), fallback: "text",
			description: "on standard error"},
		{name: "queries", keys: []key{
			{name: "sample", kind: integer(0, 1_000_000_000), fallback: int64(0),
				description: "[log](../running/monitoring.md#query-log) one out of this many queries. 0: none"},
			{name: "most", kind: integer(1, 10_000), fallback: int64(10),
				description: "maximum number of queries to log per second"},
			{name: "client", kind: oneOf("scope", "whole"), fallback: "scope",
				description: "part of the client's address to log. `scope`: what the answer depends on, at most 24 bits of IPv4 and 56 of IPv6; `whole`: all"},
		}},
	}
}

func dnstapKeys() []key {
	return []key{
		{name: "to", kind: destination(), defaultWords: "absent: off",
			description: "reader of [dnstap](../running/monitoring.md#dnstap) messages, or a file"},
		{name: "queries", kind: boolean(), fallback: true,
			description: "send queries"},
		{name: "responses", kind: boolean(), fallback: true,
			description: "send responses"},
		{name: "sample", kind: integer(1, 1_000_000_000), fallback: int64(1),
			description: "send one out of this many queries, with its response"},
		{name: "identity", kind: line(), defaultWords: "node.name",
			description: "identity in the messages. `\"\"`: none"},
		{name: "version", kind: line(), defaultWords: "leeward VERSION",
			description: "version in the messages. `\"\"`: none"},
		{name: "buffer", kind: integer(64<<10, 1<<30), fallback: int64(8 << 20),
			description: "octets that may wait for the reader. More are dropped and counted by `leeward_dnstap_dropped_total`"},
	}
}

func statusPageKeys() []key {
	return []key{
		{name: "listen", kind: orOff(addrPort()), defaultWords: "absent: off",
			description: "address of the [public status page](../running/monitoring.md#public-status-page), HTTP"},
		{name: "url", kind: url(),
			description: "its public URL, such as `https://status.example.com/`. Required with `listen`"},
		{name: "title", kind: line(), fallback: "Status",
			description: "title of the page"},
		{name: "upstreams", kind: boolean(), fallback: true,
			description: "show upstreams by name"},
		{name: "colos", kind: boolean(), fallback: true,
			description: "show colos by name"},
		{name: "reasons", kind: boolean(), fallback: false,
			description: "show the reasons of drains"},
		{name: "services", list: true, defaultWords: "[]",
			description: "up to 100 steered names to list, with their state and their uptime in 90 days",
			keys: []key{
				{name: "name", kind: domainName(), required: true, description: "a steered name"},
				{name: "title", kind: line(), defaultWords: "the name", description: "shown instead of the name"},
			}},
	}
}

func processKeys() []key {
	return []key{
		{name: "grace", kind: duration(0, time.Hour), fallback: "2s",
			description: "how long to keep answering queries after SIGTERM, so that others notice. SIGINT or a second signal stops at once"},
		{name: "user", kind: line(), fallback: "leeward", defaultWords: "leeward, if it exists",
			description: "if root starts the server, it changes to this user, and can still bind low ports. `\"\"`: stay root"},
		{name: "hooks", keys: []key{
			{name: "ready", kind: argument(), list: true, acceptsSingle: true, defaultWords: "[]",
				description: "program to run when this node becomes [ready](../guides/network.md#readiness-and-anycast) for queries"},
			{name: "unready", kind: argument(), list: true, acceptsSingle: true, defaultWords: "[]",
				description: "program to run when this node is no longer ready"},
			{name: "timeout", kind: duration(time.Millisecond, time.Hour), fallback: "10s",
				description: "time until a hook is killed"},
		}},
	}
}
