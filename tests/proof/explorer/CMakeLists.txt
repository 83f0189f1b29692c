keel_room(keel_explorer UNITY
  PUBLIC keel_raft keel_scenarios
  PRIVATE absl::flat_hash_set)

add_executable(keel-explore main/keel_explore.cc)
keel_compile_together(keel-explore)
target_link_libraries(keel-explore PRIVATE keel_explorer keel_warnings)
# The worlds share the time; how far that gets is printed, what it finds fails.
add_test(NAME keel-explore COMMAND keel-explore --seconds=45)
set_tests_properties(keel-explore PROPERTIES TIMEOUT 150)
keel_tests_need(keel-explore)
