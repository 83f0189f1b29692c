keel_test(apply_test PROGRAM server
  LIBS keel_server_layers keel_storage_state keel_raft
  QUICK .)
