# Sanitizers and the functions that are replaced here do not go together.
if(TARGET keeld AND TARGET keelctl AND NOT KEEL_SANITIZE)
  add_library(keel_test_shifted_time SHARED shifted/shifted_time.cc)
  target_link_libraries(keel_test_shifted_time PRIVATE keel_warnings)
  keel_test(wall_clock_test UNITY LIBS keel_test_shifted_time keel_client keel_local_cluster DEPENDS keeld keelctl TIMEOUT 180)
  target_compile_definitions(wall_clock_test PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>"
    KEEL_TEST_SHIFTED_TIME="$<TARGET_FILE:keel_test_shifted_time>")
endif()
