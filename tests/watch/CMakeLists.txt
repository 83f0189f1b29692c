keel_test(watch_test UNITY LIBS keel_server_watch)
