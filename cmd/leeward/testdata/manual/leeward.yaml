# /etc/leeward/leeward.yaml at the beginning of each script in this directory.
node: {name: ns1-ams, colo: ams}
dns: {listen: ["127.0.0.1:53", "192.0.2.53:53"]}
zones: {directory: zones}
colos:
  - {name: ams, location: {lat: 52.31, lon: 4.76}, uplinks: [{upstreams: [northway], prefixes: [192.0.2.0/24]}]}
  - {name: iad, location: {lat: 38.94, lon: -77.46}, uplinks: [{upstreams: [eastlink], prefixes: [198.51.100.0/24]}]}
