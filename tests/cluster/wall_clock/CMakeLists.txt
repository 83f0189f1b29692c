# Sanitizer builds omit this test, because sanitizers conflict with its replaced time functions.
if(NOT KEEL_SANITIZE)
  add_library(keel_test_shifted_time SHARED shifted/shifted_time.cc)
  target_link_libraries(keel_test_shifted_time PRIVATE keel_warnings)
  keel_test(wall_clock_test PROGRAM wall-clock
    LIBS keel_test_shifted_time keel_client keel_local_cluster
    DEPENDS keeld keelctl)
endif()
