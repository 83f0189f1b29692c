keel_test(ops_test PROGRAM server LIBS keel_server_member QUICK .)
