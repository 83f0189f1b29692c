keel_room(keel_server_apply UNITY
  FILES store/apply/applier.cc store/apply/apply_alarm.cc store/apply/apply_kv.cc store/apply/apply_lease.cc
        store/apply/apply_namespace.cc store/apply/apply_version.cc store/apply/command_executor.cc
        store/apply/command_name.cc store/apply/parse_command.cc store/apply/request_check.cc
        store/apply/txn_evaluator.cc store/lease/lease_keeper.cc store/lease/lease_table.cc
        store/lease/renewal_memory.cc store/lease/renewal_quorum.cc store/lease/renewal_survey.cc
        recipes/services/service_guard.cc recipes/services/service_records.cc store/rights/auth_change.cc
        store/rights/authorize.cc store/rights/needs.cc upkeep/disk_watch.cc member/lifecycle.cc
        cluster/membership/member_rules.cc cluster/proposer.cc store/space_alarm.cc
  PUBLIC keel_raft keel_storage_state
  PRIVATE absl::flat_hash_map absl::btree)
keel_room(keel_server_watch UNITY
  FILES store/watch/catch_up.cc store/watch/event_ring.cc store/watch/stream_queue.cc store/watch/watch_hub.cc
        store/watch/watch_response.cc store/watch/watch_stream.cc store/watch/watcher_index.cc
  PUBLIC keel_storage_state
  PRIVATE absl::flat_hash_map absl::btree)
keel_room(keel_server_lock UNITY
  FILES recipes/lock/election_api.cc recipes/lock/follow_call.cc recipes/lock/key_watches.cc recipes/lock/lock_api.cc
        recipes/lock/ownership_queue.cc recipes/lock/queue_core.cc recipes/lock/queue_thread.cc
        recipes/lock/turn_call.cc
  PUBLIC keel_server_apply keel_server_watch
  PRIVATE absl::flat_hash_map)
keel_room(keel_server_net UNITY
  FILES transport/net/acceptor.cc transport/net/address_names.cc transport/net/certificate_names.cc
        transport/net/client_io.cc transport/net/client_origin.cc transport/net/detached_tasks.cc
        transport/net/dialer.cc transport/net/fair_share.cc transport/net/gzip.cc transport/net/io_loop.cc
        transport/net/listen_socket.cc transport/net/peer_address.cc transport/net/refusal_log.cc
        transport/net/request_target.cc transport/net/revocations.cc transport/net/self_signed.cc
        transport/net/tls_context.cc transport/net/tls_handshakes.cc transport/net/tls_session.cc
        transport/net/tls_source.cc transport/net/verified_chains.cc
  PUBLIC keel_base Boost::headers Threads::Threads
  PRIVATE keel_certificate OpenSSL::SSL ZLIB::ZLIB resolv absl::cleanup absl::flat_hash_map)
keel_room(keel_server_rpc UNITY
  FILES transport/rpc/client_connection.cc transport/rpc/client_session.cc transport/rpc/connection_call.cc
        transport/rpc/grpc_framing.cc transport/rpc/http_exchange.cc transport/rpc/long_headers.cc
        transport/rpc/outgoing_bytes.cc transport/rpc/ping_guard.cc transport/rpc/rpc_channel.cc
        transport/rpc/rpc_connection.cc transport/rpc/rpc_headers.cc transport/rpc/rpc_methods.cc
        transport/rpc/rpc_server.cc transport/rpc/rpc_session.cc transport/rpc/rpc_session_http.cc
  PUBLIC keel_base keel_server_net
  PRIVATE PkgConfig::NGHTTP2 absl::flat_hash_map absl::flat_hash_set absl::inlined_vector)
keel_room(keel_server_peer UNITY
  FILES cluster/peer/caller_address.cc cluster/peer/heartbeat_pace.cc cluster/peer/lease_forward.cc
        cluster/peer/member_forward.cc cluster/peer/named_feeder.cc cluster/peer/peer_calls.cc
        cluster/peer/peer_identity.cc cluster/peer/peer_link.cc cluster/peer/peer_network.cc cluster/peer/peer_ping.cc
        cluster/peer/peer_port.cc cluster/peer/peer_probe.cc cluster/peer/peer_service.cc
        cluster/peer/snapshot_receiver.cc cluster/peer/snapshot_sender.cc cluster/peer/snapshot_upload.cc
  PUBLIC keel_raft keel_storage_state keel_server_net keel_server_rpc
  PRIVATE keel_server_apply keel_storage_files absl::flat_hash_map)
keel_room(keel_server_founding UNITY
  FILES cluster/founding/founder.cc cluster/founding/founding_file.cc cluster/founding/founding_peers.cc
        cluster/founding/founding_service.cc cluster/founding/sponsor.cc
  PUBLIC keel_server_apply keel_server_peer keel_storage_files)
keel_room(keel_server_auth UNITY
  FILES store/auth/audit_log.cc store/auth/password.cc store/auth/password_checker.cc store/auth/root_reset.cc
        store/auth/signing_key.cc store/auth/token_codec.cc store/auth/token_options.cc store/auth/tokens.cc
  PUBLIC keel_server_apply absl::flat_hash_map
  PRIVATE keel_certificate OpenSSL::Crypto PkgConfig::CRYPT absl::cleanup)
keel_room(keel_server_api UNITY
  FILES store/rights/access_rules.cc store/guard/admission.cc store/store_parts.cc store/store.cc
        store/handlers/auth_handlers.cc store/read/budgeted_read.cc store/guard/client_shares.cc
        store/handlers/cluster_handlers.cc frontend/etcd/cluster_service.cc store/guard/delayed_refusals.cc
        frontend/etcd/election_service.cc frontend/etcd/health_service.cc store/guard/history_shares.cc
        store/handlers/kv_handlers.cc frontend/etcd/kv_service.cc store/read/large_range.cc
        store/handlers/lease_handlers.cc frontend/etcd/lease_service.cc frontend/etcd/lock_service.cc
        store/auth/login_handler.cc store/handlers/maintenance_handlers.cc frontend/etcd/maintenance_service.cc
        store/guard/namespace_rates.cc store/handlers/namespace_handlers.cc frontend/etcd/paged_stream.cc
        store/read/range_pager.cc store/read/reply_budget.cc store/guard/request_guard.cc frontend/etcd/rpc_call.cc
        store/read/snapshot_pager.cc frontend/etcd/stream_handler.cc store/guard/stream_monitor.cc
        frontend/etcd/watch_service.cc store/read/wire_reply.cc store/worker_pool.cc store/member_activity.cc
        frontend/etcd/trace/otlp_encoding.cc frontend/etcd/trace/request_observer.cc
        frontend/etcd/trace/request_report.cc frontend/etcd/trace/request_stages.cc frontend/etcd/trace/slow_log.cc
        frontend/etcd/trace/trace_context.cc frontend/etcd/trace/trace_exporter.cc cluster/versions/cluster_version.cc
        store/handlers/upgrade_handlers.cc cluster/versions/version_keeper.cc
  PUBLIC keel_server_apply keel_server_auth keel_server_lock keel_server_watch keel_server_rpc
  PRIVATE keel_storage_files keel_storage_export absl::flat_hash_map)
keel_room(keel_server_http UNITY
  FILES transport/http/client_listener.cc frontend/ops/debug_vars.cc frontend/ops/health.cc frontend/ops/http_access.cc
        transport/http/http_connection.cc frontend/ops/http_router.cc transport/http/http_text.cc
        transport/http/query.cc transport/http/request_parser.cc frontend/ops/starting_handler.cc
        transport/http/web_socket.cc
  PUBLIC keel_server_apply keel_server_watch
  PRIVATE keel_server_net Boost::headers Threads::Threads)
keel_room(keel_server_gateway UNITY
  FILES frontend/etcd/gateway/call_headers.cc frontend/etcd/gateway/errors.cc frontend/etcd/gateway/gateway.cc
        frontend/etcd/gateway/gateway_call.cc frontend/etcd/gateway/json_codec.cc frontend/etcd/gateway/local_call.cc
        frontend/etcd/gateway/routes.cc frontend/etcd/gateway/stream_call.cc frontend/etcd/gateway/unary_call.cc
  PUBLIC keel_server_http keel_server_rpc
  PRIVATE keel_proto Boost::headers absl::flat_hash_map Threads::Threads)
# Pure, and shared with keelctl. Of the client library it uses value types only, and links nothing.
keel_room(keel_checkup UNITY
  FILES frontend/ops/checkup/checkup.cc frontend/ops/checkup/expiry.cc frontend/ops/checkup/member_rates.cc
        frontend/ops/checkup/metrics_page.cc frontend/ops/checkup/namespace_checkup.cc
        frontend/ops/checkup/tls_checkup.cc
  PUBLIC keel_base)
target_include_directories(keel_checkup PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/client/include>)
keel_room(keel_server_console UNITY
  FILES frontend/ops/cluster_sampler.cc frontend/console/console.cc frontend/console/json_text.cc
        frontend/console/key_finder.cc frontend/console/overview.cc frontend/console/revision_times.cc
        frontend/ops/sample_service.cc frontend/console/static_files.cc
  PUBLIC keel_server_http keel_server_api keel_proto
  PRIVATE keel_checkup keel_server_gateway keel_server_peer)
keel_embed(keel_server_console frontend/console/web server/frontend/console/web_files.inc)
# A change of the page's files compiles nothing else.
set_source_files_properties(frontend/console/static_files.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
keel_room(keel_server_integrity UNITY
  FILES cluster/integrity/compare.cc cluster/integrity/initial_check.cc cluster/integrity/integrity_checker.cc
        cluster/integrity/integrity_peers.cc cluster/integrity/integrity_service.cc
  PUBLIC keel_server_apply keel_proto keel_server_rpc
  PRIVATE keel_server_api keel_server_peer)
keel_room(keel_server_archive UNITY
  FILES upkeep/archive/archiver.cc upkeep/archive/base_writer.cc upkeep/archive/catalog.cc upkeep/archive/files.cc
        upkeep/archive/format.cc upkeep/archive/plan.cc upkeep/archive/retention.cc upkeep/archive/retry.cc
        upkeep/archive/sealer.cc upkeep/archive/shell_command.cc upkeep/archive/spool.cc upkeep/archive/time_search.cc
        upkeep/archive/timeline.cc upkeep/archive/uploader.cc
  PUBLIC keel_storage_log keel_storage_state
  PRIVATE absl::cleanup)
keel_room(keel_server UNITY
  FILES cluster/membership/address_keeper.cc cluster/membership/attribute_publisher.cc upkeep/auto_compactor.cc
        member/bootstrap.cc member/cluster_survey.cc member/config.cc member/first_start.cc upkeep/maintenance.cc
        member/member_archive.cc member/member_auth.cc cluster/membership/member_changer.cc member/member_ports.cc
        member/member_tls.cc member/member_versions.cc frontend/ops/metrics/metrics.cc upkeep/namespace_upkeep.cc
        cluster/membership/own_address.cc member/plain_text.cc cluster/membership/reachability.cc member/reconcile.cc
        member/returning_member.cc frontend/etcd/rpc_catalogue.cc member/server.cc member/start_check.cc
        member/tls_config.cc frontend/ops/metrics/client_requests.cc frontend/ops/metrics/namespace_metrics.cc
        frontend/ops/metrics/peer_metrics.cc frontend/ops/metrics/process_facts.cc frontend/ops/metrics/rpc_metrics.cc
        frontend/ops/metrics/unmoved.cc member/repair/damage_note.cc member/repair/data_opener.cc
        member/repair/peers_file.cc member/repair/repairer.cc upkeep/scrubber.cc
  PUBLIC keel_server_integrity keel_server_api keel_server_gateway keel_server_http keel_server_peer keel_server_apply
         keel_server_watch keel_storage_log
         keel_storage_state keel_server_archive keel_server_founding
  PRIVATE keel_certificate keel_server_console keel_server_net prometheus-cpp::core OpenSSL::Crypto absl::flat_hash_map)
# Offline: data directories out of backups.
keel_room(keel_server_restore UNITY
  FILES member/restore/archive_restore.cc member/restore/backup_input.cc member/restore/replay.cc
        member/restore/restore.cc
  PUBLIC keel_server keel_storage_import
  PRIVATE keel_storage_files absl::cleanup)
keel_inline_more(keel_server_api keel_server_apply keel_server_peer keel_server_rpc)
keel_optimize_less(-O1 keel_server_console keel_server_gateway keel_server_http keel_server_lock)
keel_optimize_less(-Og keel_checkup keel_server_founding keel_server_integrity keel_server_restore)
# keel-mutants replaces these objects by its own.
set_source_files_properties(member/lifecycle.cc store/lease/renewal_quorum.cc cluster/founding/founder.cc
  cluster/peer/peer_identity.cc
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
