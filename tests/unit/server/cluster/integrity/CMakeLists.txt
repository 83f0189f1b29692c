keel_test(integrity_test PROGRAM server
  LIBS keel_server_integrity keel_server_apply keel_server_watch keel_storage_state keel_raft
  QUICK .)
