keel_test(apply_test PROGRAM server
  LIBS keel_server_apply keel_server_api keel_server_watch keel_storage_state keel_raft
  QUICK .)
