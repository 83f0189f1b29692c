# The tests run against keeld, or with KEEL_TEST_SERVER=etcd against etcd.
keel_snippet("${CMAKE_SOURCE_DIR}/README.md" "${CMAKE_CURRENT_BINARY_DIR}/readme")
file(GLOB keel_headers CONFIGURE_DEPENDS "${CMAKE_SOURCE_DIR}/client/include/keel/*.h")
keel_example_tests("${CMAKE_CURRENT_BINARY_DIR}/examples_test.cc" tests/unit/client/examples_fixture.h ${keel_headers}
                   "${CMAKE_SOURCE_DIR}/docs/safe-locks.md" "${CMAKE_SOURCE_DIR}/client/README.md")
keel_test(client_test PROGRAM client
  APART cached_prefix_test.cc config_watcher_test.cc malformed_response_test.cc readme_test.cc service_instances_test.cc
    session_test.cc stream_call_test.cc
  LIBS keel_client keel_proto_grpc keel_local_cluster OpenSSL::Crypto
  DEPENDS keeld recipe_worker
  TOGETHER ExamplesTest
  QUICK BufferedStream CancelReason EndpointPicker Instance KvTree ListWatcher MalformedResponse PrefixEnd
    RetryPolicy SessionClock TimerThread)
target_sources(client_test_cases PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/examples_test.cc")
set_source_files_properties(endpoints_test.cc unreachable_test.cc watch_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# An example may make what others are given: a client, a session.
set_source_files_properties("${CMAKE_CURRENT_BINARY_DIR}/examples_test.cc" PROPERTIES COMPILE_OPTIONS -Wno-shadow=local)
target_include_directories(client_test_cases PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
# A process of the fault story.
add_executable(recipe_worker worker/recipe_worker.cc)
keel_compile_together(recipe_worker)
target_link_libraries(recipe_worker PRIVATE keel_client keel_warnings)

add_subdirectory(moved)
