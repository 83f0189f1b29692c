keel_test(integrity_test PROGRAM server
  LIBS keel_server_layers keel_storage_state keel_raft
  QUICK .)
