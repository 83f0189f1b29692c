# Whole members in one thread; keel-sim runs the seeds.
keel_room(keel_sim_full UNITY
  EXCEPT sim_full_test.cc
  PUBLIC keel_sim keel_server_api keel_storage_log)

add_executable(sim_full_test sim_full_test.cc)
target_link_libraries(sim_full_test PRIVATE keel_sim_full GTest::gmock GTest::gtest GTest::gtest_main keel_warnings)
target_include_directories(sim_full_test PRIVATE ${CMAKE_SOURCE_DIR})
gtest_discover_tests(sim_full_test DISCOVERY_MODE PRE_TEST PROPERTIES TIMEOUT 300)
set_source_files_properties(watch_checker.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
