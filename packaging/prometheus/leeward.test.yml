# promtool test rules leeward.test.yml
rule_files: [leeward.rules.yml]
evaluation_interval: 15s
tests:
  # An upstream fails at 2 m, on one node first, and is back at 4 m.
  - interval: 15s
    input_series:
      - {series: 'leeward_upstream_up{upstream="northway", instance="ns1", job="leeward"}', values: '1x7 0x7 1x20'}
      - {series: 'leeward_upstream_up{upstream="northway", instance="ns2", job="leeward"}', values: '1x8 0x6 1x20'}
      - {series: 'leeward_upstream_up{upstream="eastlink", instance="ns1", job="leeward"}', values: '1x40'}
      - {series: 'leeward_incidents_open{cause="upstream", instance="ns1", job="leeward"}', values: '0x7 1x7 0x20'}
      - {series: 'leeward_uplink_up{colo="ams", uplink="northway", instance="ns1", job="leeward"}', values: '1x7 0x7 1x20'}
    alert_rule_test:
      - {eval_time: 2m45s, alertname: LeewardUpstreamFailing, exp_alerts: []}
      - eval_time: 3m
        alertname: LeewardUpstreamFailing
        exp_alerts:
          - exp_labels: {severity: critical, upstream: northway}
            exp_annotations:
              summary: upstream northway is failing
              description: an upstream fails in several colos. Clients have been moved; `leeward status` has the evidence
      - {eval_time: 5m, alertname: LeewardUpstreamFailing, exp_alerts: []}
      - eval_time: 3m
        alertname: LeewardIncidentOpen
        exp_alerts:
          - exp_labels: {severity: warning, cause: upstream}
            exp_annotations:
              summary: "open incidents with cause upstream: 1"
              description: run `leeward incidents`
      - {eval_time: 2m45s, alertname: LeewardUplinkDown, exp_alerts: []}
      - eval_time: 3m
        alertname: LeewardUplinkDown
        exp_alerts:
          - exp_labels: {severity: warning, colo: ams, uplink: northway}
            exp_annotations:
              summary: uplink ams/northway is down
              description: an uplink is down. Clients have been moved
  # Two networks are cut off from ams, and stay there. Those of lhr are moved.
  - interval: 1m
    input_series:
      - {series: 'leeward_beacon_cuts{colo="ams", uplink="northway", state="over-limit", instance="ns1"}', values: '0 2x5 0x5'}
      - {series: 'leeward_beacon_cuts{colo="ams", uplink="northway", state="over-limit", instance="ns2"}', values: '0 2x5 0x5'}
      - {series: 'leeward_beacon_cuts{colo="lhr", uplink="northway", state="moved", instance="ns1"}', values: '3x12'}
    alert_rule_test:
      - {eval_time: 2m, alertname: LeewardClientsCutOff, exp_alerts: []}
      - eval_time: 4m
        alertname: LeewardClientsCutOff
        exp_alerts:
          - exp_labels: {severity: warning, colo: ams, uplink: northway}
            exp_annotations:
              summary: "client networks that cannot reach ams/northway and are not moved: 2"
              description: some clients cannot use an uplink that is up, and `beacon.mode` or `beacon.max_share` keeps them there. Run `leeward status`
      - {eval_time: 9m, alertname: LeewardClientsCutOff, exp_alerts: []}
  # Clients are sent to a colo that is down; answers of row 1 alone raise no alert.
  - interval: 1m
    input_series:
      - {series: 'leeward_steered_answers_total{colo="ams", row="1", instance="ns1"}', values: '0+100x20'}
      - {series: 'leeward_steered_answers_total{colo="ams", row="3", instance="ns1"}', values: '0x10 0+10x10'}
      - {series: 'leeward_names{level="moved", instance="ns1"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LeewardNothingBetterLeft, exp_alerts: []}
      - eval_time: 20m
        alertname: LeewardNothingBetterLeft
        exp_alerts:
          - exp_labels: {severity: warning, colo: ams, row: "3"}
            exp_annotations:
              summary: clients without a colo in service are sent to ams (row 3)
              description: "some name has no colo in service: its clients are sent to drained or failed ones"
  # Nodes serve different versions of a zone, and answer slowly.
  - interval: 1m
    input_series:
      - {series: 'leeward_zone_serial{zone="example.com.", instance="ns1"}', values: '7x60'}
      - {series: 'leeward_zone_serial{zone="example.com.", instance="ns2"}', values: '7x10 6x50'}
      - {series: 'leeward_dns_answer_duration_seconds_bucket{transport="udp", instance="ns1", le="0.01"}', values: '0+90x30'}
      - {series: 'leeward_dns_answer_duration_seconds_bucket{transport="udp", instance="ns1", le="0.025"}', values: '0+100x30'}
      - {series: 'leeward_dns_answer_duration_seconds_bucket{transport="udp", instance="ns1", le="+Inf"}', values: '0+100x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: LeewardZonesDiffer, exp_alerts: []}
      - eval_time: 30m
        alertname: LeewardZonesDiffer
        exp_alerts:
          - exp_labels: {severity: warning, zone: example.com.}
            exp_annotations: {summary: zone example.com. is served in different versions, description: nodes serve different versions of a zone}
      - eval_time: 20m
        alertname: LeewardAnswersSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: ns1, transport: udp}
            exp_annotations:
              summary: one answer in a hundred takes 23.5ms on ns1 over udp
              description: "the host lacks processor time, or swaps"
  # A flood is over the limit.
  - interval: 15s
    input_series:
      - {series: 'leeward_dns_flood{kind="limited", instance="ns1"}', values: '0x4 12000x4 0x10'}
      - {series: 'leeward_dns_flood{kind="lost", instance="ns1"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LeewardFlood, exp_alerts: []}
      - eval_time: 90s
        alertname: LeewardFlood
        exp_alerts:
          - exp_labels: {severity: warning, kind: limited, instance: ns1}
            exp_annotations:
              summary: ns1 gets a flood of 12k queries a second (limited)
              description: many queries are unusual. `leeward status` says which, and what to do
      - {eval_time: 4m, alertname: LeewardFlood, exp_alerts: []}
  # Two of three voting nodes are lost, one after the other.
  - interval: 1m
    input_series:
      - {series: 'leeward_dynamic_voters_missing{instance="ns1"}', values: '0x2 1x10 2x10'}
      - {series: 'leeward_dynamic_majority{instance="ns1"}', values: '1x13 0x10'}
    alert_rule_test:
      - {eval_time: 5m, alertname: LeewardVotersMissing, exp_alerts: []}
      - eval_time: 9m
        alertname: LeewardVotersMissing
        exp_alerts:
          - exp_labels: {severity: warning, instance: ns1}
            exp_annotations:
              summary: ns1 misses 1 of the nodes in cluster.voters
              description: a node in `cluster.voters` is gone, or has another configuration. If most are missing, dynamic updates fail
      - {eval_time: 18m, alertname: LeewardUpdatesFail, exp_alerts: []}
      - eval_time: 19m
        alertname: LeewardUpdatesFail
        exp_alerts:
          - exp_labels: {severity: critical, instance: ns1}
            exp_annotations:
              summary: dynamic updates to ns1 fail
              description: most nodes in `cluster.voters` are gone, or a disk is full. Answers go on; `leeward status` says what to do
  - interval: 1m
    input_series:
      - {series: 'leeward_service_up{address="192.0.2.10", check="tcp://:5432", instance="ns1"}', values: '1 0x20'}
      - {series: 'leeward_outside_names{state="resolved", instance="ns1"}', values: '3x20'}
      - {series: 'leeward_outside_names{state="kept", instance="ns1"}', values: '0x4 1x15'}
      - {series: 'leeward_probe_refused_addresses{instance="ns1"}', values: '0x4 1x15'}
      - {series: 'leeward_failovers_kept{instance="ns1"}', values: '0 1x20'}
      - {series: 'leeward_steered_answers_total{row="3", instance="ns1"}', values: '0x4 10+10x15'}
      - {series: 'leeward_names{level="moved", instance="ns1"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 1m, alertname: LeewardAddressDown, exp_alerts: []}
      - eval_time: 2m
        alertname: LeewardAddressDown
        exp_alerts:
          - exp_labels: {severity: warning, address: 192.0.2.10, check: "tcp://:5432"}
            exp_annotations:
              summary: 192.0.2.10 fails the check tcp://:5432
              description: an address or host fails the check of a policy. Clients get others if any is in service; `leeward status` has the cause
      - {eval_time: 8m, alertname: LeewardAddressNotChecked, exp_alerts: []}
      - eval_time: 11m
        alertname: LeewardAddressNotChecked
        exp_alerts:
          - exp_labels: {severity: warning, instance: ns1}
            exp_annotations:
              summary: ns1 must not probe an address
              description: an address with a check is not probed, so its names do not fail over; `leeward status` says what to do
      - {eval_time: 8m, alertname: LeewardOutsideNameFails, exp_alerts: []}
      - eval_time: 11m
        alertname: LeewardOutsideNameFails
        exp_alerts:
          - exp_labels: {severity: warning, instance: ns1}
            exp_annotations:
              summary: ns1 cannot resolve an outside name
              description: an outside name cannot be resolved. An ALIAS gives its last good addresses for a day, or SERVFAIL if there are none; `leeward status` has the name
      - {eval_time: 4m, alertname: LeewardNoHealthyAddress, exp_alerts: []}
      - {eval_time: 6m, alertname: LeewardNothingBetterLeft, exp_alerts: []}
      - eval_time: 6m
        alertname: LeewardNoHealthyAddress
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: some name has no address in service
              description: "some name outside all colos has no address in service: its clients get drained or failed ones, the fallback, or none"
      - eval_time: 16m
        alertname: LeewardClientsStayAway
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: clients of a name with return=manual stay on the standby
              description: clients of a name with `return=manual` have failed over, and stay until you run `leeward return`
  # A customer's name is dead all the time, and one of the operator at 10 m.
  - interval: 1m
    input_series:
      - {series: 'leeward_steered_answers_total{row="3", instance="ns1"}', values: '0+10x20'}
      - {series: 'leeward_names{level="moved", instance="ns1"}', values: '1x20'}
      - {series: 'leeward_own_names_healthy{instance="ns1"}', values: '1x9 0 1x9'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LeewardNoHealthyAddress, exp_alerts: []}
      - eval_time: 12m
        alertname: LeewardNoHealthyAddress
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: some name has no address in service
              description: "some name outside all colos has no address in service: its clients get drained or failed ones, the fallback, or none"
