# One program per *_benchmark.cc (Google Benchmark); each prints its own table. ctest runs every one of them for a
# blink, so that they still work when somebody needs a figure.
file(GLOB benchmarks CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*_benchmark.cc")
foreach(source IN LISTS benchmarks)
  get_filename_component(name "${source}" NAME_WE)
  add_executable(${name} "${source}")
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE keel_server_apply keel_server_watch keel_storage_log benchmark::benchmark_main
                                        keel_warnings)
  keel_fast_malloc(${name})
  if(KEEL_TESTS)
    add_test(NAME micro.${name} COMMAND ${name} --benchmark_min_time=0.001)
    set_tests_properties(micro.${name} PROPERTIES ENVIRONMENT KEEL_BENCHMARK_BLINK=1 TIMEOUT 120 LABELS benchmark
                                                  FAIL_REGULAR_EXPRESSION "ERROR OCCURRED;did not match any")
  endif()
endforeach()
target_link_libraries(request_timing_benchmark PRIVATE keel_server_api prometheus-cpp::core)
