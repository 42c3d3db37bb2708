# Alerts on Leeward, for Prometheus. The nodes must be scraped as the job "leeward":
#
#   scrape_configs:
#     - job_name: leeward
#       static_configs: [{targets: ["127.0.0.1:9353"]}]
#   rule_files: [leeward.rules.yml]
groups:
  - name: leeward
    rules:
      - alert: LeewardNodeUnreachable
        expr: up{job="leeward"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not return its metrics"
          description: the node is gone, or its admin address is unreachable. Query it with dig
      - alert: LeewardIncidentOpen
        expr: max by (cause) (leeward_incidents_open) > 0
        labels: {severity: warning}
        annotations:
          summary: "open incidents with cause {{ $labels.cause }}: {{ $value }}"
          description: run `leeward incidents`
      - alert: LeewardUpstreamFailing
        expr: min by (upstream) (leeward_upstream_up) == 0
        labels: {severity: critical}
        annotations:
          summary: "upstream {{ $labels.upstream }} is down, at risk or drained"
          description: an upstream fails in several colos, or is drained. Clients have been moved; `leeward status` has the evidence
      - alert: LeewardUplinkDown
        expr: min by (colo, uplink) (leeward_uplink_up) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "uplink {{ $labels.colo }}/{{ $labels.uplink }} is down or drained"
          description: an uplink is down or drained. Clients have been moved
      - alert: LeewardUplinkAtRisk
        expr: min by (colo, uplink) (leeward_uplink_up) == 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "uplink {{ $labels.colo }}/{{ $labels.uplink }} is at risk"
          description: an uplink has been losing probes, or its upstream has been down or at risk, for 15 minutes
      - alert: LeewardAddressDown
        expr: min by (address, check) (leeward_service_up) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.address }} fails the check {{ $labels.check }}"
          description: an address or host fails the check of a policy. Clients get others if any is in service; `leeward status` has the cause
      - alert: LeewardNoHealthyAddress
        expr: >-
          sum(increase(leeward_steered_answers_total{colo="", row!="1"}[5m])
          unless ignoring (colo, row) min_over_time(leeward_own_names_healthy[5m]) == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: some name has no address in service
          description: "some name outside all colos has no address in service: its clients get drained or failed ones, the fallback, or none"
      - alert: LeewardOutsideNameFails
        expr: sum by (instance) (leeward_outside_names{state=~"kept|unresolved"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot resolve an outside name"
          description: an outside name cannot be resolved. An ALIAS gives its last good addresses for a day, or SERVFAIL if there are none; `leeward status` has the name
      - alert: LeewardAddressNotChecked
        expr: leeward_probe_refused_addresses > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} must not probe an address"
          description: an address with a check is not probed, so its names do not fail over; `leeward status` says what to do
      - alert: LeewardClientsStayAway
        expr: max(leeward_failovers_kept) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: clients of a name with return=manual stay on the standby
          description: clients of a name with `return=manual` have failed over, and stay until you run `leeward return`
      - alert: LeewardClientsCutOff
        expr: max by (colo, uplink) (sum by (instance, colo, uplink) (leeward_beacon_cuts{state=~"reported|over-limit"})) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "client networks that cannot reach {{ $labels.colo }}/{{ $labels.uplink }} and are not moved: {{ $value }}"
          description: some clients cannot use an uplink that is up, and `beacon.mode` or `beacon.max_share` keeps them there. Run `leeward status`
      - alert: LeewardNothingBetterLeft
        expr: sum by (colo, row) (increase(leeward_steered_answers_total{colo!="", row!="1"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "clients without a colo in service are sent to {{ $labels.colo }} (row {{ $labels.row }})"
          description: "some name has no colo in service: its clients are sent to drained or failed ones"
      - alert: LeewardMembersGone
        expr: leeward_cluster_members{state="alive"} < max_over_time(leeward_cluster_members{state="alive"}[1h])
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees fewer members than within the last hour"
          description: a node is gone, or the cluster is split
      - alert: LeewardMembersDiffer
        expr: leeward_cluster_members_differing > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members disagree with {{ $labels.instance }}"
          description: nodes have different verdicts, so they answer differently
      - alert: LeewardVotesStale
        expr: leeward_votes{state="stale"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} votes are stale on {{ $labels.instance }}"
          description: a node has stopped sending heartbeats but is not declared dead
      - alert: LeewardNotJudging
        expr: leeward_view_age_seconds > 5
        labels: {severity: critical}
        annotations:
          summary: "the verdicts of {{ $labels.instance }} are {{ $value | humanizeDuration }} old"
          description: the node no longer updates its verdicts
      - alert: LeewardClocksDiffer
        expr: abs(leeward_cluster_clock_skew_seconds) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.member }} is off by {{ $value | humanizeDuration }}"
          description: "TSIG, certificates and log times depend on the clock: check NTP"
      - alert: LeewardGossipRefused
        expr: sum by (instance, reason) (increase(leeward_cluster_refused_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses gossip: {{ $labels.reason }}"
          description: a node has a wrong key, or an unknown host sends to the gossip port
      - alert: LeewardZoneNotAsEdited
        expr: leeward_zone_reload_success == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not serve the latest edit of zone {{ $labels.zone }}"
          description: an edit is not in service, or a file is gone. `leeward reload` prints the reason
      - alert: LeewardZonesDiffer
        expr: max by (zone) (leeward_zone_serial) != min by (zone) (leeward_zone_serial)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "zone {{ $labels.zone }} is served in different versions"
          description: nodes serve different versions of a zone
      - alert: LeewardZonesBehind
        expr: leeward_zones_behind > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} has older versions of {{ $value }} zones"
          description: a node cannot transfer zones from the node it follows
      - alert: LeewardZoneExpires
        expr: leeward_zone_expires_seconds < 86400
        labels: {severity: critical}
        annotations:
          summary: "zone {{ $labels.zone }} expires on {{ $labels.instance }} within a day"
          description: no primary of the zone answers. After it expires the zone is not served
      - alert: LeewardUpdatesFail
        expr: leeward_dynamic_majority == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "dynamic updates to {{ $labels.instance }} fail"
          description: most nodes in `cluster.voters` are gone, or a disk is full. Answers go on; `leeward status` says what to do
      - alert: LeewardVotersMissing
        expr: leeward_dynamic_voters_missing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses {{ $value }} of the nodes in cluster.voters"
          description: a node in `cluster.voters` is gone, or has another configuration. If most are missing, dynamic updates fail
      - alert: LeewardMapFileNotInUse
        expr: leeward_geo_reload_success == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not use the latest steering.geo.{{ $labels.key }}"
          description: a file of `steering.geo` has an error or is gone; the last version stays in service
      - alert: LeewardConfigurationNotTakenUp
        expr: leeward_config_reload_success == 0 or min_over_time(leeward_config_outdated[15m]) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs an earlier configuration than its file"
          description: the file has an error, or needs a reload or a restart. `leeward status` says which
      - alert: LeewardQueriesDropped
        expr: rate(leeward_dns_dropped_total{reason="queue"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} drops {{ $value | humanize }} queries a second"
          description: queries arrive faster than they are answered. Add processors, or raise `dns.udp.receive_buffer` for bursts
      - alert: LeewardFlood
        expr: leeward_dns_flood > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets a flood of {{ $value | humanize }} queries a second ({{ $labels.kind }})"
          description: many queries are unusual. `leeward status` says which, and what to do
      - alert: LeewardDefect
        expr: increase(leeward_dns_dropped_total{reason="defect"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} answered queries with SERVFAIL because of a bug"
          description: "a bug: please report it with the query from the log to the maintainers, in private (see SECURITY.md)"
      - alert: LeewardAnswersSlow
        expr: histogram_quantile(0.99, sum by (instance, transport, le) (rate(leeward_dns_answer_duration_seconds_bucket[5m]))) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "one answer in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }} over {{ $labels.transport }}"
          description: the host lacks processor time, or swaps
      - alert: LeewardDrainForgotten
        expr: min_over_time(leeward_overrides_active[1d]) > 0
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has had a drain for a day"
          description: a drain has been in force for a day. Is it still needed?
      - alert: LeewardDnstapUnread
        expr: leeward_dnstap_open == 0 or rate(leeward_dnstap_dropped_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses dnstap messages"
          description: the dnstap reader is gone or too slow, or the disk is full
      - alert: LeewardCertificateExpires
        expr: leeward_admin_certificate_expires_seconds < 604800
        labels: {severity: warning}
        annotations:
          summary: "the admin certificate of {{ $labels.instance }} expires within a week"
          description: the certificate of `admin.tls` expires within a week
      - alert: LeewardIncidentsNotTold
        expr: increase(leeward_incidents_told_total{result="given_up"}[1h]) > 0 or increase(leeward_incidents_told_total{result="failed"}[1h]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot notify {{ $labels.target }} of incidents"
          description: "a webhook or `incidents.exec` fails: `leeward status` has the reason"
      - alert: LeewardAuditLost
        expr: increase(leeward_audit_lost_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log"
          description: the audit log cannot be written. Is the disk full?
