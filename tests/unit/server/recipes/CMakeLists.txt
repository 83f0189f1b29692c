keel_test(recipes_test PROGRAM server LIBS keel_server_layers keel_client QUICK .)
