# Prometheus alerting rules for Keel; see docs/monitoring.md.
# They expect one scrape job for each cluster, with "keel" in its name, and a scrape interval of at most a minute.
groups:
  - name: keel-availability
    rules:
      - alert: KeelClusterDown
        expr: max by (job) (up{job=~".*keel.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No member of {{ $labels.job }} can be scraped.
          description: Check that keeld runs and that Prometheus reaches it.
      - alert: KeelMemberDown
        expr: up{job=~".*keel.*"} == 0 and on (job) max by (job) (up{job=~".*keel.*"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.instance }} of {{ $labels.job }} cannot be scraped.
          description: The cluster tolerates one failure less. Start the member, or replace it with "keelctl member replace".
      - alert: KeelNoLeader
        expr: etcd_server_has_leader{job=~".*keel.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Member {{ $labels.instance }} of {{ $labels.job }} has no leader.
          description: The member serves neither writes nor linearizable reads. Its log says which members it reaches.
      - alert: KeelPeerUnreachable
        expr: |
          count by (job, Remote) (
            etcd_network_active_peers{job=~".*keel.*"} == 0 and etcd_network_known_peers{job=~".*keel.*"} == 1
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.Remote }} of {{ $labels.job }} cannot be reached by {{ $value }} of its peers.
          description: Check that the member runs, and its peer URLs, the firewall and the peer certificates.
      - alert: KeelFrequentLeaderChanges
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*keel.*"}[15m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The leader of {{ $labels.job }} has changed {{ $value | printf "%.0f" }} times in 15 minutes.
          description: The usual causes are slow disks, a slow network and starved processors.
      - alert: KeelMemberRestarting
        expr: changes(process_start_time_seconds{job=~".*keel.*"}[30m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.instance }} of {{ $labels.job }} has restarted {{ $value }} times in 30 minutes.
          description: The member's log says why it ended. If the log does not, look for the kernel's OOM killer.
      - alert: KeelMemberLagging
        expr: |
          etcd_server_proposals_applied_total{job=~".*keel.*"}
            < on (job) group_left () max by (job) (etcd_server_proposals_applied_total{job=~".*keel.*"} offset 2m)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.instance }} of {{ $labels.job }} is more than two minutes behind the cluster.
          description: Its serializable reads and its watches are stale. Check its disk and its connection to the leader.

  - name: keel-requests
    rules:
      # Requests that are refused by a namespace's limit do not count as failures.
      - alert: KeelRequestsFailing
        expr: |
          (sum by (job, instance) (rate(grpc_server_handled_total{job=~".*keel.*", grpc_type="unary",
              grpc_method!~"Lock|Campaign",
              grpc_code=~"Unknown|Internal|Unavailable|DataLoss|DeadlineExceeded|ResourceExhausted"}[5m]))
            - (sum by (job, instance) (rate(keel_namespace_refused_total{job=~".*keel.*", limit!="watches"}[5m]))
              or 0 * sum by (job, instance) (grpc_server_handled_total{job=~".*keel.*"})))
            / sum by (job, instance) (rate(grpc_server_handled_total{job=~".*keel.*", grpc_type="unary",
              grpc_method!~"Lock|Campaign"}[5m]))
            > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} of {{ $labels.job }} fail.'
          description: The dashboard's panel "Failed requests" shows the methods and the codes.
      - alert: KeelRequestsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(grpc_server_handling_seconds_bucket{job=~".*keel.*",
            grpc_method=~"Range|Put|DeleteRange|Txn|LeaseGrant|LeaseRevoke"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 of requests to {{ $labels.instance }} of {{ $labels.job }} is {{ $value | humanizeDuration }}.
          description: The lines "slow request" in the member's log name the users, the keys and where the time went.
      - alert: KeelWatchersLagging
        expr: etcd_debugging_mvcc_slow_watcher_total{job=~".*keel.*"} > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} watchers lag on {{ $labels.instance }} of {{ $labels.job }}.'
          description: Clients read their events too slowly. A compaction that overtakes a watcher cancels it.
      - alert: KeelPeerLatencyHigh
        expr: |
          histogram_quantile(0.99, sum by (job, instance, To, le) (
            rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*keel.*"}[5m]))) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 round trip from {{ $labels.instance }} to member {{ $labels.To }} is {{ $value | humanizeDuration }}.
          description: Writes and linearizable reads wait for a round trip to a majority. Check the network.
      - alert: KeelFileDescriptorsLow
        expr: process_open_fds{job=~".*keel.*"} / process_max_fds{job=~".*keel.*"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its file descriptors.'
          description: Raise the limit (LimitNOFILE), or find the client that leaks connections.

  - name: keel-storage
    rules:
      - alert: KeelAlarmRaised
        expr: max by (job, server_id, alarm_type) (etcd_debugging_server_alarms{job=~".*keel.*"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The alarm {{ $labels.alarm_type }} is raised for member {{ $labels.server_id }} of {{ $labels.job }}.
          description: Puts are refused. For NOSPACE, delete and compact, or add space. For CORRUPT, the member repairs itself; replace it if the alarm stays.
      - alert: KeelStateMismatch
        expr: max by (job) (increase(keel_state_hash_mismatches_total{job=~".*keel.*"}[30m])) > 0
        labels: {severity: critical}
        annotations:
          summary: The members of {{ $labels.job }} hold different states.
          description: The leader's log and "keelctl alarm list" name the member that differs. It repairs itself from its peers. Check its memory and disk.
      - alert: KeelMemberDamaged
        expr: keel_member_damaged{job=~".*keel.*"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The data of {{ $labels.instance }} of {{ $labels.job }} is damaged and has not been repaired.
          description: A repair needs a quorum of the other members. Start those that are down, and run "keelctl doctor".
      - alert: KeelMemberRepaired
        expr: time() - (keel_repair_last_timestamp_seconds{job=~".*keel.*"} > 0) < 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.job }} has repaired damaged data."
          description: Its log names the file. Check the disk, then remove the files named damaged-* from the data directory.
      - alert: KeelDiskLow
        expr: keel_disk_low{job=~".*keel.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} of {{ $labels.job }} is nearly full.
          description: The member gives up leading, and soon takes no more writes. Free or add space.
      - alert: KeelDiskFillingUp
        expr: |
          predict_linear(keel_disk_room_bytes{job=~".*keel.*"}[6h], 24 * 3600) < 0
            and keel_disk_room_bytes{job=~".*keel.*"} offset 1h
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} of {{ $labels.job }} will be full within a day at the current rate.
          description: Check that history is compacted (--auto-compaction-retention), or add space.
      - alert: KeelQuotaNearlyUsed
        expr: |
          etcd_mvcc_db_total_size_in_bytes{job=~".*keel.*"} / (etcd_server_quota_backend_bytes{job=~".*keel.*"} > 0) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} stores {{ $value | humanizePercentage }} of its limit.'
          description: The limit is --quota-backend-bytes, or else the disk. Compact the history, or raise the limit.
      - alert: KeelLogSyncSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*keel.*"}[5m]))) > 0.128
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 of log syncs on {{ $labels.instance }} of {{ $labels.job }} is {{ $value | humanizeDuration }}.
          description: Every write waits for a sync on a majority. Give the data directory a faster disk, or one of its own.

  # These series exist only on members that archive.
  - name: keel-archive
    rules:
      - alert: KeelArchiveLagging
        expr: keel_archive_lag_seconds{job=~".*keel.*"} > keel_archive_lag_limit_seconds{job=~".*keel.*"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The archive of {{ $labels.instance }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind.
          description: A restore from this archive would lose the writes of that time. The member's log says what fails.
      - alert: KeelArchiveFailing
        expr: increase(keel_archive_failures_total{job=~".*keel.*"}[5m]) > 0 or keel_archive_failing{job=~".*keel.*"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Archiving keeps failing on {{ $labels.instance }} of {{ $labels.job }}.
          description: The member retries. Its log says why the archive directory or the archive command fails.
      - alert: KeelArchiveContested
        expr: keel_archive_contested{job=~".*keel.*"} > 0
        labels: {severity: warning}
        annotations:
          summary: Two sides of {{ $labels.job }} have written into the archive of {{ $labels.instance }}.
          description: Copies or given-up members may be serving. `keelctl archive status` lists the sides.
      - alert: KeelArchivePassedOver
        expr: keel_archive_passed_over_info{job=~".*keel.*"} > 0
        labels: {severity: critical}
        annotations:
          summary: The archive of {{ $labels.instance }} has writes that {{ $labels.job }} lacks.
          description: The members may have started on older copies. `keelctl doctor` says how to go on.
      - alert: KeelArchiveHeld
        expr: keel_archive_held{job=~".*keel.*"} > 0 unless on (job) keel_archive_passed_over_info > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: No file expires in the archive of {{ $labels.instance }} of {{ $labels.job }}.
          description: A member has noted lost writes there. `keelctl doctor` says how to go on.
      - alert: KeelArchiveBaseOld
        expr: time() - keel_archive_last_base_timestamp_seconds{job=~".*keel.*"} > 2 * 24 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} has archived no base snapshot for two days.'
          description: A restore has to replay everything since the last base snapshot. The member's log says what fails.

  - name: keel-security
    rules:
      - alert: KeelCertificateExpiring
        expr: keel_tls_certificate_expiry_timestamp_seconds{job=~".*keel.*"} - time() < 14 * 24 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.endpoint }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Replace the files. The member loads them without a restart.
      - alert: KeelTlsFilesBroken
        expr: keel_tls_files_broken{job=~".*keel.*"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.endpoint }} TLS files of {{ $labels.instance }} of {{ $labels.job }} cannot be used.
          description: The member goes on with the previous files, but would not start again. Its log says what is wrong.
      - alert: KeelNamespaceRefusesWrites
        expr: max by (job, prefix, limit) (keel_namespace_refusing{job=~".*keel.*"}) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Namespace {{ $labels.prefix }} of {{ $labels.job }} refuses writes because of its {{ $labels.limit }}.
          description: Delete keys, shorten the history or raise the limit. `keelctl doctor` names the command.
      - alert: KeelAuditRecordsDropped
        expr: increase(keel_audit_dropped_total{job=~".*keel.*"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} has dropped audit records.'
          description: The disk of the audit log is full or too slow.

  - name: keel-layers
    rules:
      - alert: KeelZooKeeperClientsRefused
        expr: increase(keel_zookeeper_refusals_total{job=~".*keel.*"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} keeps refusing ZooKeeper clients.'
          description: The member's log says why, because the protocol cannot tell the client.
      - alert: KeelConsulRequestsFailing
        expr: rate(keel_consul_failures_total{job=~".*keel.*"}[5m]) / rate(keel_consul_requests_total{job=~".*keel.*"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} fails over 5% of its Consul requests.'
          description: The member answers with the status 500, mostly because it has no leader. Run `keelctl doctor`.
      - alert: KeelEurekaRequestsFailing
        expr: rate(keel_eureka_failures_total{job=~".*keel.*"}[5m]) / rate(keel_eureka_requests_total{job=~".*keel.*"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} fails over 5% of its Eureka requests.'
          description: Instances whose heartbeats fail are removed. Run `keelctl doctor`.
      - alert: KeelDnsQueriesFailing
        expr: rate(keel_dns_failures_total{job=~".*keel.*"}[5m]) / rate(keel_dns_queries_total{job=~".*keel.*"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} fails over 5% of its DNS queries.'
          description: The member answers with SERVFAIL. Run `keelctl doctor`.
      - alert: KeelConsulRequestsRefused
        expr: rate(keel_consul_refusals_total{job=~".*keel.*"}[5m]) / rate(keel_consul_requests_total{job=~".*keel.*"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} refuses over 5% of its Consul requests.'
          description: Clients lack a valid token or a right, or are over a limit. See the audit log and `keelctl namespace list`.
      - alert: KeelLayerInTrouble
        expr: keel_layer_trouble{job=~".*keel.*"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.job }} does not fully serve the clients of a protocol.'
          description: '{{ $labels.text }}: {{ $labels.advice }}.'
