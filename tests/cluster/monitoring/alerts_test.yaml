# For "promtool test rules". In each case the cluster keel-bad has the problem, and keel-good comes close to it. No alert
# fires at the first time of a case; at the second, exactly the alert that the case is named for fires, for keel-bad.
rule_files: [../../../packaging/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: KeelClusterDown
    interval: 1m
    input_series:
      - {series: 'up{job="keel-bad",instance="a"}', values: '1 1 0x9'}
      - {series: 'up{job="keel-bad",instance="b"}', values: '1 1 0x9'}
      - {series: 'up{job="keel-good",instance="a"}', values: '1 1 0 0 0 1x9'}
      - {series: 'up{job="keel-good",instance="b"}', values: '1x9'}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, job) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: *firing, eval_time: 4m, exp_samples: [{labels: '{alertname="KeelClusterDown",job="keel-bad"}', value: 1}]}

  - name: KeelMemberDown
    interval: 1m
    input_series:
      - {series: 'up{job="keel-bad",instance="a"}', values: '0x9'}
      - {series: 'up{job="keel-bad",instance="b"}', values: '1x9'}
      - {series: 'up{job="keel-good",instance="a"}', values: '0 0 0 1 0x9'}
      - {series: 'up{job="keel-good",instance="b"}', values: '1x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: [{labels: '{alertname="KeelMemberDown",job="keel-bad"}', value: 1}]}

  - name: KeelNoLeader
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="keel-bad",instance="a"}', values: '1 0x9'}
      - {series: 'etcd_server_has_leader{job="keel-good",instance="a"}', values: '1 0 1 0 1'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelNoLeader",job="keel-bad"}', value: 1}]}

  - name: KeelPeerUnreachable
    interval: 1m
    input_series:
      - {series: 'etcd_network_active_peers{job="keel-bad",instance="a",Remote="7"}', values: '0x20'}
      - {series: 'etcd_network_known_peers{job="keel-bad",instance="a",Remote="7"}', values: '1x20'}
      - {series: 'etcd_network_active_peers{job="keel-good",instance="a",Remote="7"}', values: '1x20'}
      - {series: 'etcd_network_known_peers{job="keel-good",instance="a",Remote="7"}', values: '1x20'}
      - {series: 'etcd_network_active_peers{job="keel-good",instance="a",Remote="removed"}', values: '0x20'}
      - {series: 'etcd_network_known_peers{job="keel-good",instance="a",Remote="removed"}', values: '0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="KeelPeerUnreachable",job="keel-bad"}', value: 1}]}

  - name: KeelFrequentLeaderChanges
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="keel-bad",instance="a"}', values: '1+1x20'}
      - {series: 'etcd_server_leader_changes_seen_total{job="keel-good",instance="a"}', values: '1 1 2 3 4x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 14m, exp_samples: [{labels: '{alertname="KeelFrequentLeaderChanges",job="keel-bad"}', value: 1}]}

  - name: KeelMemberRestarting
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="keel-bad",instance="a"}', values: '1 2 3 4 4'}
      - {series: 'process_start_time_seconds{job="keel-good",instance="a"}', values: '1 2 3 3 3'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - {expr: *firing, eval_time: 4m, exp_samples: [{labels: '{alertname="KeelMemberRestarting",job="keel-bad"}', value: 1}]}

  - name: KeelMemberLagging
    interval: 1m
    input_series:
      - {series: 'etcd_server_proposals_applied_total{job="keel-bad",instance="a"}', values: '0+100x20'}
      - {series: 'etcd_server_proposals_applied_total{job="keel-bad",instance="b"}', values: '0x20'}
      - {series: 'etcd_server_proposals_applied_total{job="keel-good",instance="a"}', values: '90000+100000x20'}
      - {series: 'etcd_server_proposals_applied_total{job="keel-good",instance="b"}', values: '0+100000x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="KeelMemberLagging",job="keel-bad"}', value: 1}]}

  - name: KeelRequestsFailing
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="keel-bad",instance="a",grpc_method="Put",grpc_code="OK",grpc_type="unary"}', values: '0+94x20'}
      - {series: 'grpc_server_handled_total{job="keel-bad",instance="a",grpc_method="Put",grpc_code="Unavailable",grpc_type="unary"}', values: '0+6x20'}
      - {series: 'grpc_server_handled_total{job="keel-good",instance="a",grpc_method="Put",grpc_code="OK",grpc_type="unary"}', values: '0+46x20'}
      - {series: 'grpc_server_handled_total{job="keel-good",instance="a",grpc_method="Put",grpc_code="Unavailable",grpc_type="unary"}', values: '0+4x20'}
      - {series: 'grpc_server_handled_total{job="keel-good",instance="a",grpc_method="Put",grpc_code="PermissionDenied",grpc_type="unary"}', values: '0+50x20'}
      - {series: 'grpc_server_handled_total{job="keel-good",instance="a",grpc_method="Lock",grpc_code="DeadlineExceeded",grpc_type="unary"}', values: '0+50x20'}
      - {series: 'grpc_server_handled_total{job="keel-good",instance="b",grpc_method="Put",grpc_code="ResourceExhausted",grpc_type="unary"}', values: '0+50x20'}
      - {series: 'keel_namespace_refused_total{job="keel-good",instance="b",prefix="/a/",limit="requests"}', values: '0+50x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="KeelRequestsFailing",job="keel-bad"}', value: 1}]}

  - name: KeelRequestsSlow
    interval: 1m
    input_series:
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-bad",instance="a",le="0.25",grpc_method="Put"}', values: '0+980x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-bad",instance="a",le="0.5",grpc_method="Put"}', values: '0+1000x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-bad",instance="a",le="+Inf",grpc_method="Put"}', values: '0+1000x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-good",instance="a",le="0.25",grpc_method="Put"}', values: '0+995x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-good",instance="a",le="0.5",grpc_method="Put"}', values: '0+1000x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-good",instance="a",le="+Inf",grpc_method="Put"}', values: '0+1000x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-good",instance="a",le="0.25",grpc_method="HashKV"}', values: '0+0x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-good",instance="a",le="0.5",grpc_method="HashKV"}', values: '0+100x30'}
      - {series: 'grpc_server_handling_seconds_bucket{job="keel-good",instance="a",le="+Inf",grpc_method="HashKV"}', values: '0+100x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="KeelRequestsSlow",job="keel-bad"}', value: 1}]}

  - name: KeelWatchersLagging
    interval: 1m
    input_series:
      - {series: 'etcd_debugging_mvcc_slow_watcher_total{job="keel-bad",instance="a"}', values: '2x40'}
      - {series: 'etcd_debugging_mvcc_slow_watcher_total{job="keel-good",instance="a"}', values: '2x15 0 2x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 29m, exp_samples: []}
      - {expr: *firing, eval_time: 31m, exp_samples: [{labels: '{alertname="KeelWatchersLagging",job="keel-bad"}', value: 1}]}

  - name: KeelPeerLatencyHigh
    interval: 1m
    input_series:
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="keel-bad",instance="a",le="0.1024",To="7"}', values: '0+90x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="keel-bad",instance="a",le="0.2048",To="7"}', values: '0+100x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="keel-bad",instance="a",le="+Inf",To="7"}', values: '0+100x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="keel-good",instance="a",le="0.1024",To="7"}', values: '0+100x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="keel-good",instance="a",le="0.2048",To="7"}', values: '0+100x30'}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="keel-good",instance="a",le="+Inf",To="7"}', values: '0+100x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="KeelPeerLatencyHigh",job="keel-bad"}', value: 1}]}

  - name: KeelFileDescriptorsLow
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="keel-bad",instance="a"}', values: '810x20'}
      - {series: 'process_max_fds{job="keel-bad",instance="a"}', values: '1000x20'}
      - {series: 'process_open_fds{job="keel-good",instance="a"}', values: '790x20'}
      - {series: 'process_max_fds{job="keel-good",instance="a"}', values: '1000x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="KeelFileDescriptorsLow",job="keel-bad"}', value: 1}]}

  - name: KeelAlarmRaised
    interval: 1m
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="keel-bad",instance="a",server_id="7",alarm_type="NOSPACE"}', values: '0 1x9'}
      - {series: 'etcd_debugging_server_alarms{job="keel-good",instance="a",server_id="7",alarm_type="NOSPACE"}', values: '1 0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelAlarmRaised",job="keel-bad"}', value: 1}]}

  - name: KeelStateMismatch
    interval: 1m
    input_series:
      - {series: 'keel_state_hash_mismatches_total{job="keel-bad",instance="a"}', values: '0 0 1 1'}
      - {series: 'keel_state_hash_mismatches_total{job="keel-good",instance="a"}', values: '3x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelStateMismatch",job="keel-bad"}', value: 1}]}

  - name: KeelMemberDamaged
    interval: 1m
    input_series:
      - {series: 'keel_member_damaged{job="keel-bad",instance="a"}', values: '0 1x9'}
      - {series: 'keel_member_damaged{job="keel-good",instance="a"}', values: '0 1 1 0x7'}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - {expr: *firing, eval_time: 7m, exp_samples: [{labels: '{alertname="KeelMemberDamaged",job="keel-bad"}', value: 1}]}

  - name: KeelMemberRepaired
    interval: 1m
    input_series:
      - {series: 'keel_repair_last_timestamp_seconds{job="keel-bad",instance="a"}', values: '0 0 100x70'}
      - {series: 'keel_repair_last_timestamp_seconds{job="keel-good",instance="a"}', values: '0x72'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelMemberRepaired",job="keel-bad"}', value: 1}]}
      - {expr: *firing, eval_time: 70m, exp_samples: []}

  - name: KeelDiskLow
    interval: 1m
    input_series:
      - {series: 'keel_disk_low{job="keel-bad",instance="a"}', values: '0 1x9'}
      - {series: 'keel_disk_low{job="keel-good",instance="a"}', values: '0x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelDiskLow",job="keel-bad"}', value: 1}]}

  - name: KeelDiskFillingUp
    interval: 1m
    input_series:
      - {series: 'keel_disk_room_bytes{job="keel-bad",instance="a"}', values: '1000-1x130'}
      - {series: 'keel_disk_room_bytes{job="keel-good",instance="a"}', values: '2000-1x130'}
    promql_expr_test:
      - {expr: *firing, eval_time: 110m, exp_samples: []}
      - {expr: *firing, eval_time: 125m, exp_samples: [{labels: '{alertname="KeelDiskFillingUp",job="keel-bad"}', value: 1}]}

  - name: KeelQuotaNearlyUsed
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="keel-bad",instance="a"}', values: '81x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="keel-bad",instance="a"}', values: '100x20'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="keel-good",instance="a"}', values: '79x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="keel-good",instance="a"}', values: '100x20'}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="keel-good",instance="limit-unknown"}', values: '79x20'}
      - {series: 'etcd_server_quota_backend_bytes{job="keel-good",instance="limit-unknown"}', values: '0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="KeelQuotaNearlyUsed",job="keel-bad"}', value: 1}]}

  - name: KeelLogSyncSlow
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="keel-bad",instance="a",le="0.128"}', values: '0+980x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="keel-bad",instance="a",le="0.256"}', values: '0+1000x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="keel-bad",instance="a",le="+Inf"}', values: '0+1000x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="keel-good",instance="a",le="0.128"}', values: '0+995x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="keel-good",instance="a",le="0.256"}', values: '0+1000x30'}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="keel-good",instance="a",le="+Inf"}', values: '0+1000x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="KeelLogSyncSlow",job="keel-bad"}', value: 1}]}

  - name: KeelArchiveLagging
    interval: 1m
    input_series:
      - {series: 'keel_archive_lag_seconds{job="keel-bad",instance="a"}', values: '0+60x9'}
      - {series: 'keel_archive_lag_seconds{job="keel-good",instance="a"}', values: '10 70 130 10x9'}
      - {series: 'keel_archive_lag_limit_seconds{job="keel-bad",instance="a"}', values: '30x9'}
      - {series: 'keel_archive_lag_limit_seconds{job="keel-good",instance="a"}', values: '30x9'}
      - {series: 'keel_archive_lag_seconds{job="keel-good",instance="long-interval"}', values: '590x9'}
      - {series: 'keel_archive_lag_limit_seconds{job="keel-good",instance="long-interval"}', values: '1800x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 8m, exp_samples: [{labels: '{alertname="KeelArchiveLagging",job="keel-bad"}', value: 1}]}

  - name: KeelArchiveFailing
    interval: 1m
    input_series:
      - {series: 'keel_archive_failures_total{job="keel-bad",instance="a"}', values: '0+2x30'}
      - {series: 'keel_archive_failures_total{job="keel-good",instance="a"}', values: '0 2 4x30'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="KeelArchiveFailing",job="keel-bad"}', value: 1}]}

  - name: KeelArchiveFailing
    interval: 1m
    input_series:  # Retention is tried only every ten minutes.
      - {series: 'keel_archive_failures_total{job="keel-bad",instance="a"}', values: '1x9 2x9 3x9'}
      - {series: 'keel_archive_failing{job="keel-bad",instance="a"}', values: '1x30'}
      - {series: 'keel_archive_failing{job="keel-good",instance="a"}', values: '1x9 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="KeelArchiveFailing",job="keel-bad"}', value: 1}]}

  - name: KeelArchiveContested
    interval: 1m
    input_series:
      - {series: 'keel_archive_contested{job="keel-bad",instance="a"}', values: '0 0 1x3'}
      - {series: 'keel_archive_contested{job="keel-good",instance="a"}', values: '0x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelArchiveContested",job="keel-bad"}', value: 1}]}

  - name: KeelArchiveHeld
    interval: 1m
    input_series:
      - {series: 'keel_archive_held{job="keel-bad",instance="a"}', values: '0 0 1x4'}
      - {series: 'keel_archive_held{job="keel-good",instance="a"}', values: '0x6'}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - {expr: *firing, eval_time: 5m, exp_samples: [{labels: '{alertname="KeelArchiveHeld",job="keel-bad"}', value: 1}]}

  - name: KeelArchivePassedOver
    interval: 1m
    input_series:
      - {series: 'keel_archive_passed_over_info{job="keel-bad",instance="a"}', values: '0 0 1x3'}
      - {series: 'keel_archive_passed_over_info{job="keel-good",instance="a"}', values: '0x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelArchivePassedOver",job="keel-bad"}', value: 1}]}

  - name: KeelArchiveBaseOld
    interval: 1m
    input_series:
      - {series: 'keel_archive_last_base_timestamp_seconds{job="keel-bad",instance="a"}', values: '-172801+0x70'}
      - {series: 'keel_archive_last_base_timestamp_seconds{job="keel-good",instance="a"}', values: '-86400+0x70'}
    promql_expr_test:
      - {expr: *firing, eval_time: 59m, exp_samples: []}
      - {expr: *firing, eval_time: 62m, exp_samples: [{labels: '{alertname="KeelArchiveBaseOld",job="keel-bad"}', value: 1}]}

  - name: KeelCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'keel_tls_certificate_expiry_timestamp_seconds{job="keel-bad",instance="a",endpoint="peer"}', values: '1200000x20'}
      - {series: 'keel_tls_certificate_expiry_timestamp_seconds{job="keel-good",instance="a",endpoint="peer"}', values: '1300000x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="KeelCertificateExpiring",job="keel-bad"}', value: 1}]}

  - name: KeelTlsFilesBroken
    interval: 1m
    input_series:
      - {series: 'keel_tls_files_broken{job="keel-bad",instance="a",endpoint="peer"}', values: '1x20'}
      - {series: 'keel_tls_files_broken{job="keel-good",instance="a",endpoint="peer"}', values: '1 1 0x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="KeelTlsFilesBroken",job="keel-bad"}', value: 1}]}

  - name: KeelAuditRecordsDropped
    interval: 1m
    input_series:
      - {series: 'keel_audit_dropped_total{job="keel-bad",instance="a"}', values: '0 0 5 5'}
      - {series: 'keel_audit_dropped_total{job="keel-good",instance="a"}', values: '5x9'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelAuditRecordsDropped",job="keel-bad"}', value: 1}]}

  - name: KeelNamespaceRefusesWrites
    interval: 1m
    input_series:
      - {series: 'keel_namespace_refusing{job="keel-bad",instance="a",prefix="/a/",limit="keys"}', values: '1x9'}
      - {series: 'keel_namespace_refusing{job="keel-good",instance="a",prefix="/a/",limit="keys"}', values: '1 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="KeelNamespaceRefusesWrites",job="keel-bad"}', value: 1}]}

  - name: KeelZooKeeperClientsRefused
    interval: 1m
    input_series:
      - {series: 'keel_zookeeper_refusals_total{job="keel-bad",instance="a"}', values: '0+1x20'}
      - {series: 'keel_zookeeper_refusals_total{job="keel-good",instance="a"}', values: '0 5x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KeelZooKeeperClientsRefused",job="keel-bad"}', value: 1}]}

  - name: KeelConsulRequestsFailing
    interval: 1m
    input_series:
      - {series: 'keel_consul_failures_total{job="keel-bad",instance="a"}', values: '0+10x20'}
      - {series: 'keel_consul_requests_total{job="keel-bad",instance="a"}', values: '0+100x20'}
      - {series: 'keel_consul_failures_total{job="keel-good",instance="a"}', values: '0+1x20'}
      - {series: 'keel_consul_requests_total{job="keel-good",instance="a"}', values: '0+100x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KeelConsulRequestsFailing",job="keel-bad"}', value: 1}]}

  - name: KeelEurekaRequestsFailing
    interval: 1m
    input_series:
      - {series: 'keel_eureka_failures_total{job="keel-bad",instance="a"}', values: '0+10x20'}
      - {series: 'keel_eureka_requests_total{job="keel-bad",instance="a"}', values: '0+100x20'}
      - {series: 'keel_eureka_failures_total{job="keel-good",instance="a"}', values: '0+1x20'}
      - {series: 'keel_eureka_requests_total{job="keel-good",instance="a"}', values: '0+100x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KeelEurekaRequestsFailing",job="keel-bad"}', value: 1}]}

  - name: KeelDnsQueriesFailing
    interval: 1m
    input_series:
      - {series: 'keel_dns_failures_total{job="keel-bad",instance="a"}', values: '0+10x20'}
      - {series: 'keel_dns_queries_total{job="keel-bad",instance="a"}', values: '0+100x20'}
      - {series: 'keel_dns_failures_total{job="keel-good",instance="a"}', values: '0+1x20'}
      - {series: 'keel_dns_queries_total{job="keel-good",instance="a"}', values: '0+100x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KeelDnsQueriesFailing",job="keel-bad"}', value: 1}]}

  - name: KeelConsulRequestsRefused
    interval: 1m
    input_series:
      - {series: 'keel_consul_refusals_total{job="keel-bad",instance="a"}', values: '0+10x20'}
      - {series: 'keel_consul_requests_total{job="keel-bad",instance="a"}', values: '0+100x20'}
      - {series: 'keel_consul_refusals_total{job="keel-good",instance="a"}', values: '0+1x20'}
      - {series: 'keel_consul_requests_total{job="keel-good",instance="a"}', values: '0+100x20'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KeelConsulRequestsRefused",job="keel-bad"}', value: 1}]}

  - name: KeelLayerInTrouble
    interval: 1m
    input_series:
      - {series: 'keel_layer_trouble{job="keel-bad",instance="a",layer="discovery"}', values: '1x20'}
      - {series: 'keel_layer_trouble{job="keel-good",instance="a",layer="discovery"}', values: '1 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KeelLayerInTrouble",job="keel-bad"}', value: 1}]}

  - name: other jobs are left alone, and annotations are filled in
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="keel",instance="a"}', values: '900x20'}
      - {series: 'process_max_fds{job="keel",instance="a"}', values: '1000x20'}
      - {series: 'process_open_fds{job="web",instance="b"}', values: '900x20'}
      - {series: 'process_max_fds{job="web",instance="b"}', values: '1000x20'}
    alert_rule_test:
      - alertname: KeelFileDescriptorsLow
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: keel, instance: a}
            exp_annotations:
              summary: a of keel uses 90% of its file descriptors.
              description: Raise the limit (LimitNOFILE), or find the client that leaks connections.
