keel_test(console_test PROGRAM server LIBS keel_server_console keel_checkup QUICK .)
