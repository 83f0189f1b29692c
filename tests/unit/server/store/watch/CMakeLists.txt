keel_test(watch_test PROGRAM server LIBS keel_server_watch QUICK . SLOW WatchRandomTest)
