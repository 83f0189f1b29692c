# After every profile, so that the one binary has them all.
add_executable(keel-sim keel_sim.cc)
target_include_directories(keel-sim PRIVATE ${CMAKE_SOURCE_DIR})
keel_static_runtime(keel-sim)
keel_fast_malloc(keel-sim)
target_link_libraries(keel-sim PRIVATE keel_sim keel_sim_full keel_warnings)
keel_tests_need(keel-sim)

# keel_sim_profile(NAME SEEDS): so many fixed seeds, and fresh ones for a minute and a quarter (KEEL_SIM_MINUTES says
# otherwise); each on two processes (KEEL_SIM_JOBS), and alone: scripts/test
# runs three tests at a time.
option(KEEL_FRESH_SEEDS "Let ctest run simulation seeds that nobody has seen" ON)
function(keel_sim_profile name seeds)
  add_test(NAME Sim.${name}.fixed COMMAND keel-sim ${name} --seeds ${seeds})
  set_tests_properties(Sim.${name}.fixed PROPERTIES TIMEOUT 900 PROCESSORS 3)
  if(KEEL_FRESH_SEEDS)
    add_test(NAME Sim.${name}.fresh COMMAND keel-sim ${name} --fresh)
    set_tests_properties(Sim.${name}.fresh PROPERTIES TIMEOUT 900 PROCESSORS 3)
  endif()
endfunction()
keel_sim_profile(core 1000)
keel_sim_profile(member 1000)
keel_sim_profile(disk 1000)
keel_sim_profile(full 1000)
keel_sim_profile(consul 200)
keel_sim_profile(zookeeper 100)

# Every seed that has ever failed, and what was left of it.
file(GLOB scenarios CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/../seeds/*.txt)
add_test(NAME Sim.OldFailures COMMAND keel-sim --scenario ${scenarios})
set_tests_properties(Sim.OldFailures PROPERTIES TIMEOUT 300)
