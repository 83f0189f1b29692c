keel_test(upkeep_test PROGRAM server LIBS keel_server_member QUICK .)
