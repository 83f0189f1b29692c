keel_test(apply_test PROGRAM server
  LIBS keel_server_apply keel_server_lock keel_server_watch keel_storage_state keel_raft
  QUICK .)
set_source_files_properties(proposer_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
