# A configuration of the released program, with nearly every key. It must go on to work as it is: do not edit it.

node:
  name: ns1-ams
  colo: ams

dns:
  listen: ["192.0.2.53:53", "[2001:db8:1::53]:53"]
  nsid: ams-1
  version: ""
  udp_size: 1232
  udp: {sockets: 2, batch: 16, receive_buffer: 0}
  proxy: ["127.0.0.1/32"]
  tcp:
    idle: 10s
    connections: 1000

zones:
  directory: zones
  files:
    - {origin: 0/25.2.0.192.in-addr.arpa, file: zones/reverse.zone}
  serial: increment
  follow: [ns1-lhr]
  secondary:
    - {origin: example.org, primaries: [198.51.100.1, "198.51.100.2:5353"], key: xfr.example.net, catalog: false}
  transfer:
    - {zones: [example.com], prefixes: [198.51.100.0/24], key: xfr.example.net}
  update:
    - {zones: [example.com], prefixes: [198.51.100.0/24], key: xfr.example.net}
  notify:
    - {zones: [example.com], addresses: [198.51.100.3], key: xfr.example.net}
  catalog: catalog.example.net
  keys:
    - {name: xfr.example.net, algorithm: hmac-sha256, secret: c2l4dGVlbiBvY3RldHMhIQ==}
    - {name: old.example.net, secret_file: gossip.key}
  verify:
    command: [/usr/local/bin/check-zone, --strict]
    timeout: 30s

cluster:
  listen: 0.0.0.0:7946
  advertise: ["192.0.2.53:7946", 192.0.2.117]
  join: [ns1.lhr.example.net, "198.51.100.53:7946", "[2001:db8:2::53]:7946"]
  key_file: gossip.key
  allow: [192.0.2.0/24, 198.51.100.0/24, "2001:db8::/32"]

steering:
  ttl:
    max: 30s
    min: 5s
  ramp: 60s
  stale: 2.5s
  preempt: false
  hold: 10m
  witnesses:
    - {upstream: northway, address: 203.0.113.1}
    - {upstream: eastlink, address: "2001:db8:ffff::1"}
    - {upstream: transpac, address: "203.0.113.1:53"}
  geo:
    database: geo.mmdb
    asn: asn.mmdb
    nets: nets.txt
    latency: latency.txt
    default: {lat: 50, lon: 8.5}

colos:
  - name: ams
    location: {lat: 52.31, lon: 4.76}
    capacity: 2
    uplinks:
      - upstreams: [northway]
        prefixes: [192.0.2.0/26, "2001:db8:1:1::/64"]
        probe: [192.0.2.10, "2001:db8:1:1::10"]
      - upstreams: [eastlink, transpac]
        prefixes: [192.0.2.64/26]
        probe: [192.0.2.74]
  - name: iad
    location: {lat: 38.94, lon: -77.46}
    capacity: 1.5
    load: {url: "http://198.51.100.10/load", low: 0.7, high: 0.9}
    uplinks:
      - upstreams: [northway]
        prefixes: [198.51.100.0/24]
        probe: [198.51.100.10]

check:
  type: https
  port: 8443
  interval: 1s
  timeout: 500ms
  fall: 6
  rise: 5
  slow: 200ms
  path: /healthz
  host: www.example.com
  status: [200, 204]
  verify: false


checks:
  - {check: mail, port: 25, fall: 9}
  - {check: name, type: dns, name: b.example, qtype: NS}

admin:
  listen: 127.0.0.1:9353
  socket: /run/leeward/leeward.sock
  socket_mode: "0600"
  socket_group: root
  anonymous: none
  tokens:
    - {name: alice, role: drain, sha256: 2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae}

incidents:
  link: "https://ns1.example.net:9353/#{id}"
  exec: [/usr/local/bin/page-somebody, --now]
  webhooks:
    - {name: chat, url: "https://chat.example.net/hook", format: slack, headers: ["X-Room: noc"]}
    - {url: "https://pager.example.net/leeward", secret_file: gossip.key}

state:
  directory: /var/lib/leeward

log:
  level: info
  format: json
  queries:
    sample: 1000
    most: 5
    client: whole

status_page:
  listen: 192.0.2.53:8080
  url: https://status.example.com
  title: Example
  upstreams: false
  colos: true
  reasons: true

dnstap:
  to: unix:/run/dnstap.sock
  queries: true
  responses: false
  sample: 10
  identity: ams-1
  buffer: 1048576

process:
  grace: 10s
  user: dns
  hooks:
    ready: [/usr/local/bin/announce, up]
    unready: [/usr/local/bin/announce, down]
    timeout: 5s
