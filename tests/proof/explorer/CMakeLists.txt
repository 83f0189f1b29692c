keel_room(keel_explorer UNITY
  PUBLIC keel_raft keel_scenarios
  PRIVATE absl::flat_hash_set)

add_executable(keel-explore main/keel_explore.cc)
keel_compile_together(keel-explore)
target_link_libraries(keel-explore PRIVATE keel_explorer keel_warnings)
# A limit on states, not on time, makes every machine search the same ones.
add_test(NAME keel-explore COMMAND keel-explore --states=800000 --seconds=9000)
set_tests_properties(keel-explore PROPERTIES TIMEOUT 900)
keel_tests_need(keel-explore)
