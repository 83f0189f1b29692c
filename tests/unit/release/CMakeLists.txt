keel_test(release_test PROGRAM client LIBS keel_release QUICK . EXTENDED LargerRolloutSimulationTest)
