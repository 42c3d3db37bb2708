# A node in the colo COLO. The hosts a to d are in ams, lhr, iad and nrt. Host e is behind the second uplink of ams.
node: {name: ns1-COLO, colo: COLO}
zones: {directory: zones}
cluster:
  listen: ADDRESS:7946
  join: ["100.65.0.10:7946", "100.66.0.10:7946", "100.67.0.10:7946", "100.68.0.10:7946"]
  key_file: gossip.key
admin: {listen: "", socket: ""}
state: {directory: state}
steering: {ramp: 0s, hold: 0s, geo: {database: city.mmdb}, resolvers: [100.82.0.10]}
check: {type: http, port: 80, path: /healthz, interval: 500ms, rise: 2}
colos:
  - name: ams
    location: {lat: 52.31, lon: 4.76}
    uplinks:
      - {upstreams: [northway], prefixes: [100.65.0.16/28], probe: [100.65.0.21]}
      - {upstreams: [eastlink], prefixes: [100.69.0.16/28], probe: [100.69.0.21]}
  - name: lhr
    location: {lat: 51.47, lon: -0.45}
    uplinks:
      - {upstreams: [northway], prefixes: [100.66.0.16/28], probe: [100.66.0.21]}
  - name: iad
    location: {lat: 38.94, lon: -77.46}
    uplinks:
      - {upstreams: [northway], prefixes: [100.67.0.16/28], probe: [100.67.0.21]}
  - name: nrt
    location: {lat: 35.76, lon: 140.39}
    uplinks:
      - {upstreams: [transpac], prefixes: [100.68.0.16/28], probe: [100.68.0.21]}
