keel_test(integrity_test PROGRAM server
  LIBS keel_server_recipes keel_storage_state keel_raft
  QUICK .)
