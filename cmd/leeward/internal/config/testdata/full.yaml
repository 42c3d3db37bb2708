# Leeward: every key there is. What is commented as a default may be left out.
# Durations are written like 500ms, 30s, 1h30m. Relative paths are relative to the directory of this file.

node:
  name: ns1-ams                     # unique in the cluster; default: the host name
  colo: ams                         # where this node stands; without: an observer that has no inside view

dns:
  listen: ["192.0.2.53:53", "[2001:db8:1::53]:53"]  # UDP and TCP; default: ["0.0.0.0:53", "[::]:53"]
  nsid: ams-1                       # default: node.name; "" refuses
  version: ""                       # default: leeward and its version; "" refuses
  udp_size: 1232                    # octets, 512 to 4096
  proxy: ["127.0.0.1/32"]           # who tells the client's address by the PROXY protocol; default: []
  tcp:
    idle: 10s
    connections: 1000               # at the limit the longest idle one is closed
  limit: {mode: on, rate: 800, burst: 2000, exempt: 192.0.2.0/24}
  xdp: {interfaces: [eth0]}

zones:
  directory: zones                  # a file NAME.zone for each zone
  files:                            # and those whose names are no file names
    - {origin: 0/25.2.0.192.in-addr.arpa, file: zones/reverse.zone}
  serial: increment                 # of an edit without a new one: keep (default), increment, unixtime
  hold: false                       # take edits that remove half of a zone at once
  delay: 10m                        # serve edits later than the other nodes; default: 0s
  follow: [ns1-lhr]                 # nodes whose zones this one serves too
  secondary:                        # zones that come by transfer
    - {origin: example.org, primaries: [198.51.100.1, "198.51.100.2:5353"], key: xfr.example.net, catalog: false}
  transfer:                         # who may transfer; all else are refused
    - {zones: [example.com], prefixes: [198.51.100.0/24], key: xfr.example.net}
  update:                           # who may set challenges by dynamic updates; all else are refused
    - {zones: [example.com], prefixes: [198.51.100.0/24], key: xfr.example.net}
  dynamic:                          # who may change records by dynamic updates; all else are refused
    - {zones: [example.com], prefixes: [198.51.100.0/24], key: xfr.example.net, names: ["*.apps.example.com"], types: [A, AAAA, TXT]}
  notify:                           # whom to tell of new versions
    - {zones: [example.com], addresses: [198.51.100.3], key: xfr.example.net}
  catalog: catalog.example.net      # a catalog zone of the zones in files
  keys:
    - {name: xfr.example.net, algorithm: hmac-sha256, secret: c2l4dGVlbiBvY3RldHMhIQ==}
    - {name: old.example.net, secret_file: gossip.key}
  verify:                           # a changed zone passes this before it is served
    command: [/usr/local/bin/check-zone, --strict]
    timeout: 30s

canary:                             # tries edits first; default: none
  node: ns1-lhr
  for: 2m                           # default: 5m

cluster:                            # without this group: no gossip
  listen: 0.0.0.0:7946
  advertise: ["192.0.2.53:7946", 192.0.2.117]  # default: as listening; one address needs no brackets
  join: [ns1.lhr.example.net, "198.51.100.53:7946", "[2001:db8:2::53]:7946"]
  key_file: gossip.key              # made with: leeward keys new > gossip.key
  allow: [192.0.2.0/24, 198.51.100.0/24, "2001:db8::/32"]  # default: all addresses
  voters: [ns1-ams, ns1-lhr, ns1-iad]  # store the dynamic records; default: none

steering:
  ttl:
    max: 30s                        # of a settled answer
    min: 5s                         # while a verdict may be about to change
  ramp: 60s                         # 0s is off
  stale: 2.5s                       # the age at which a vote no longer counts
  preempt: false                    # leave colos at risk before they fail
  hold: 10m                         # recovery delay; 0s is off
  witnesses:                        # outside the network: reached by none, this node is blind
    - {upstream: northway, address: 203.0.113.1}
    - {upstream: eastlink, address: "2001:db8:ffff::1"}
    - {upstream: transpac, address: "203.0.113.1:53"}  # default port: 443
  geo:
    database: geo.mmdb              # default: "", the embedded map of countries
    asn: asn.mmdb                   # an AS database; default: "", none
    nets: nets.txt                  # default: "", none
    latency: latency.txt            # default: "", none
    default: {lat: 50, lon: 8.5}    # clients at unknown places; default: at the first colo

colos:
  - name: ams
    location: {lat: 52.31, lon: 4.76}
    capacity: 2                     # relative to other colos
    uplinks:
      - upstreams: [northway]
        prefixes: [192.0.2.0/26, "2001:db8:1:1::/64"]
        probe: [192.0.2.10, "2001:db8:1:1::10"]      # an address of each family in use
      - upstreams: [eastlink, transpac]              # both announce the same prefixes
        prefixes: [192.0.2.64/26]
        probe: [192.0.2.74]
  - name: iad
    location: {lat: 38.94, lon: -77.46}
    capacity: 1.5
    uplinks:
      - upstreams: [northway]
        prefixes: [198.51.100.0/24]
        probe: [198.51.100.10]

check:                              # default: {type: tcp, port: 443}
  type: https                       # tcp, http, https, dns
  port: 8443                        # default: 443; for http 80, for dns 53
  interval: 1s
  timeout: 500ms
  fall: 6                           # failures in a row
  rise: 5                           # successes in a row
  slow: 200ms                       # answers that take longer make an uplink lossy; 0s is off
  path: /healthz                    # http, https; default: /
  host: www.example.com             # http, https; default: the address
  status: [200, 204]                # http, https; default: [200]
  verify: false                     # https: the certificate; default: true
                                    # dns: name, and qtype (default: SOA)

admin:
  listen: 127.0.0.1:9353            # reads only, loopback only; "" is off
  socket: /run/leeward/leeward.sock # reads and writes; "" is off

state:
  directory: /var/lib/leeward       # verdicts and overrides; "" keeps nothing

log:
  level: info                       # debug, info, warn, error
  format: json                      # text (default), json
  queries:
    sample: 1000                    # one query in so many; 0 (default) is none
    most: 5                         # a second
    client: whole                   # scope (default), whole

status_page:
  listen: 192.0.2.53:8080           # absent: off
  url: https://status.example.com
  title: Example
  logo: https://cdn.example.net/logo.png
  message: |
    Sorry.
    We are back at noon.
  upstreams: false
  colos: true
  reasons: true

dnstap:
  to: unix:/run/dnstap.sock         # or tcp:HOST:PORT, file:PATH; absent: off
  queries: true
  responses: false
  sample: 10
  identity: ams-1                   # default: node.name
  buffer: 1048576

process:
  grace: 10s                        # from SIGTERM to the end; default: 5s
  user: dns                         # who root becomes; default: leeward; "" stays root
  hooks:                            # run when this node is to be sent queries, and when no longer; default: none
    ready: [/usr/local/bin/announce, up]
    unready: [/usr/local/bin/announce, down]
    timeout: 5s
