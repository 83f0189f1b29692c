keel_test(recipes_test PROGRAM server LIBS keel_server_recipes keel_client QUICK .)
