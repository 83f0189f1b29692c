# The world and its pieces; tests/proof/sim/full builds on them. A start's reconciliation of log and state is the server's own.
keel_room(keel_sim UNITY
  FILES ../../../server/member/reconcile.cc
  PUBLIC keel_raft keel_storage_log
  PRIVATE absl::btree absl::flat_hash_map)
keel_inline_more(keel_sim)
keel_test(keel_sim_test PROGRAM sim DIR test LIBS keel_sim)
set_source_files_properties(isolation.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
