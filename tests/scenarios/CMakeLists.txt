keel_room(keel_scenarios UNITY
  EXCEPT scenario_test.cc topology_test.cc
  PUBLIC keel_raft keel_storage_log)

add_executable(scenario_test scenario_test.cc topology_test.cc)
target_compile_definitions(scenario_test PRIVATE KEEL_STORIES_DIR="${CMAKE_CURRENT_SOURCE_DIR}/stories")
target_link_libraries(scenario_test PRIVATE keel_scenarios GTest::gmock GTest::gtest keel_warnings)
gtest_discover_tests(scenario_test DISCOVERY_MODE PRE_TEST PROPERTIES TIMEOUT 120)
set_source_files_properties(interpreter.cc oracle.cc text.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
