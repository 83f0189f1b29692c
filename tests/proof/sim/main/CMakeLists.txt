# After every profile, so that the one binary has them all.
add_executable(keel-sim keel_sim.cc)
keel_compile_together(keel-sim)
target_include_directories(keel-sim PRIVATE ${CMAKE_SOURCE_DIR})
keel_static_runtime(keel-sim)
keel_fast_malloc(keel-sim)
target_link_libraries(keel-sim PRIVATE keel_sim keel_sim_full keel_warnings)
keel_tests_need(keel-sim)

# keel_sim_profile(NAME SEEDS): runs the first SEEDS seeds on two processes. scripts/soak runs fresh ones.
function(keel_sim_profile name seeds)
  add_test(NAME Sim.${name}.fixed COMMAND keel-sim ${name} --seeds ${seeds})
  set_tests_properties(Sim.${name}.fixed PROPERTIES TIMEOUT 1800 PROCESSORS 2 LABELS extended)
endfunction()
keel_sim_profile(core 1000)
keel_sim_profile(member 1000)
keel_sim_profile(disk 1000)
keel_sim_profile(full 1000)
keel_sim_profile(consul 200)
keel_sim_profile(zookeeper 100)
set_tests_properties(Sim.full.fixed PROPERTIES COST 200)  # It starts early, beside tests that mostly wait.

# Every seed that has ever failed, and what was left of it.
file(GLOB scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/../seeds/*.txt)
add_test(NAME Sim.OldFailures COMMAND keel-sim --scenario ${scenarios})
set_tests_properties(Sim.OldFailures PROPERTIES TIMEOUT 600)
