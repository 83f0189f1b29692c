keel_room(keel_server_apply UNITY
  DIRS apply lease rights
  FILES disk_watch.cc lifecycle.cc member_rules.cc proposer.cc space_alarm.cc
  PUBLIC keel_raft keel_storage_state
  PRIVATE absl::flat_hash_map absl::btree)
keel_room(keel_server_watch UNITY
  DIRS watch
  PUBLIC keel_storage_state
  PRIVATE absl::flat_hash_map absl::btree)
keel_room(keel_server_lock UNITY
  DIRS lock
  PUBLIC keel_server_apply keel_server_watch
  PRIVATE absl::flat_hash_map)
keel_room(keel_server_net UNITY
  DIRS net
  PUBLIC keel_base Boost::headers Threads::Threads
  PRIVATE keel_certificate OpenSSL::SSL ZLIB::ZLIB resolv absl::cleanup absl::flat_hash_map)
keel_room(keel_server_rpc UNITY
  DIRS rpc
  PUBLIC keel_base keel_server_net
  PRIVATE PkgConfig::NGHTTP2 absl::flat_hash_map absl::flat_hash_set absl::inlined_vector)
keel_room(keel_server_peer UNITY
  DIRS peer
  PUBLIC keel_raft keel_storage_state keel_server_net keel_server_rpc
  PRIVATE keel_server_apply keel_storage_files absl::flat_hash_map)
keel_room(keel_server_founding UNITY
  DIRS founding
  PUBLIC keel_server_apply keel_server_peer keel_storage_files)
keel_room(keel_server_auth UNITY
  DIRS auth
  PUBLIC keel_server_apply absl::flat_hash_map
  PRIVATE keel_certificate OpenSSL::Crypto PkgConfig::CRYPT absl::cleanup)
keel_room(keel_server_api UNITY
  DIRS api trace upgrade
  PUBLIC keel_server_apply keel_server_auth keel_server_lock keel_server_watch keel_server_rpc
  PRIVATE keel_storage_files keel_storage_export absl::flat_hash_map)
keel_room(keel_server_http UNITY
  DIRS http
  PUBLIC keel_server_apply keel_server_watch
  PRIVATE keel_server_net Boost::headers Threads::Threads)
keel_room(keel_server_gateway UNITY
  DIRS gateway
  PUBLIC keel_server_http keel_server_rpc
  PRIVATE keel_proto Boost::headers absl::flat_hash_map Threads::Threads)
# Pure, and shared with keelctl. Of the client library it uses value types only, and links nothing.
keel_room(keel_checkup UNITY
  DIRS checkup
  PUBLIC keel_base)
target_include_directories(keel_checkup PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/client/include>)
keel_room(keel_server_console UNITY
  DIRS console
  PUBLIC keel_server_http keel_server_api keel_proto
  PRIVATE keel_checkup keel_server_gateway keel_server_peer)
keel_embed(keel_server_console console/web server/console/web_files.inc)
# A change of the page's files compiles nothing else.
set_source_files_properties(console/static_files.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
keel_room(keel_server_integrity UNITY
  DIRS integrity
  PUBLIC keel_server_apply keel_proto keel_server_rpc
  PRIVATE keel_server_api keel_server_peer)
keel_room(keel_server_archive UNITY
  DIRS archive
  PUBLIC keel_storage_log keel_storage_state
  PRIVATE absl::cleanup)
keel_room(keel_server UNITY
  DIRS . metrics repair
  EXCEPT disk_watch.cc lifecycle.cc member_rules.cc proposer.cc space_alarm.cc
  PUBLIC keel_server_integrity keel_server_api keel_server_gateway keel_server_http keel_server_peer keel_server_apply
         keel_server_watch keel_storage_log
         keel_storage_state keel_server_archive keel_server_founding
  PRIVATE keel_certificate keel_server_console keel_server_net prometheus-cpp::core OpenSSL::Crypto absl::flat_hash_map)
# Offline: data directories out of backups.
keel_room(keel_server_restore UNITY
  DIRS restore
  PUBLIC keel_server keel_storage_import
  PRIVATE keel_storage_files absl::cleanup)
keel_inline_more(keel_server_api keel_server_apply keel_server_peer keel_server_rpc)
keel_optimize_less(-O1 keel_server_console keel_server_gateway keel_server_http keel_server_lock)
keel_optimize_less(-Og keel_checkup keel_server_founding keel_server_integrity keel_server_restore)
# keel-mutants replaces these objects by its own.
set_source_files_properties(lifecycle.cc lease/renewal_quorum.cc founding/founder.cc peer/peer_identity.cc
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
