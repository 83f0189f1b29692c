keel_test(watch_test PROGRAM server LIBS keel_server_store QUICK . SLOW WatchRandomTest)
