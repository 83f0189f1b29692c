keel_test(zookeeper_test PROGRAM server LIBS keel_server_layers QUICK .)
