keel_test(release_test PROGRAM client LIBS keel_release TIMEOUT 900 QUICK . EXTENDED LargerRolloutSimulationTest)
