keel_test(console_test PROGRAM server LIBS keel_server_frontend keel_checkup QUICK .)
