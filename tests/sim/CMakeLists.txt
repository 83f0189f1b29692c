# The world and its pieces; tests/sim_full builds on them. A start's reconciliation of log and state is the server's own.
keel_room(keel_sim UNITY
  DIRS .
  FILES ../../server/reconcile.cc
  PUBLIC keel_raft keel_storage_log)
keel_test(keel_sim_test UNITY DIRS test LIBS keel_sim TIMEOUT 300)
set_source_files_properties(isolation.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
