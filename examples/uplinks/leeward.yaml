# yaml-language-server: $schema=/usr/share/doc/leeward/docs/reference/leeward.schema.json
# Three name servers in three colos. The file is the same on all hosts.

zones:
  directory: zones
  follow: [ns1-ams]   # that node has the zone files

cluster:
  key_file: gossip.key
  nodes:              # each host finds its entry by its own address
    - {name: ns1-ams, colo: ams, addresses: [192.0.2.53, "2001:db8:1::53"]}
    - {name: ns2-iad, colo: iad, addresses: [198.51.100.53, "2001:db8:2::53"]}
    - {name: ns3-sin, colo: sin, addresses: [203.0.113.53, "2001:db8:3::53"]}

colos:
  - name: ams
    location: {lat: 52.31, lon: 4.76}
    uplinks:
      - {upstreams: [northway], prefixes: [192.0.2.0/25], probe: [192.0.2.10]}
  - name: iad
    location: {lat: 38.94, lon: -77.46}
    uplinks:
      - {upstreams: [eastlink], prefixes: [198.51.100.0/25], probe: [198.51.100.10]}
  - name: sin
    location: {lat: 1.36, lon: 103.99}
    uplinks:
      - {upstreams: [transpac], prefixes: [203.0.113.0/25], probe: [203.0.113.10]}

check: {type: tcp, port: 443}

steering:
  witnesses:
    - {upstream: northway, address: 192.0.2.129}
    - {upstream: eastlink, address: 198.51.100.129}
    - {upstream: transpac, address: 203.0.113.129}
