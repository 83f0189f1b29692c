# Each SUBJECT_benchmark.cc (Google Benchmark) has the namespace SUBJECT, with which the names of its benchmarks begin.
# ctest runs every subject for a blink, so that they still work when somebody needs a figure.
file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_benchmark.cc)
add_executable(keel-micro ${sources})
keel_compile_together(keel-micro)
target_link_libraries(keel-micro PRIVATE keel_server_frontend keel_storage_log prometheus-cpp::core benchmark::benchmark_main
                                         keel_warnings)
keel_fast_malloc(keel-micro)
if(KEEL_TESTS)
  keel_label_needs(benchmarks keel-micro)
  list(TRANSFORM sources REPLACE "_benchmark.cc" "" OUTPUT_VARIABLE subjects)
  foreach(subject IN LISTS subjects)
    add_test(NAME micro.${subject} COMMAND keel-micro --benchmark_filter=^${subject}:: --benchmark_min_time=0.001)
    set_tests_properties(micro.${subject} PROPERTIES ENVIRONMENT KEEL_BENCHMARK_BLINK=1 TIMEOUT 120 LABELS "benchmarks;extended"
                         FAIL_REGULAR_EXPRESSION "ERROR OCCURRED;did not match any;Failed to match any")
  endforeach()
endif()
