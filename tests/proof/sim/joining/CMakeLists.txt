keel_test(sim_joining_test PROGRAM sim LIBS keel_sim keel_server_cluster TIMEOUT 1500
  EXTENDED JoiningSimTest.PlantedMistakes)
