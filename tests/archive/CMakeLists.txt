# The archiver against a real log and state with a clock that the test sets; then real processes.
if(TARGET keeld AND TARGET keelctl)
  keel_test(archive_test UNITY
    LIBS keel_ctl keel_server_restore keel_local_cluster
    DEPENDS keeld keelctl
    TIMEOUT 180)
  target_sources(archive_test PRIVATE ${PROJECT_SOURCE_DIR}/tests/end_to_end/fixture.cc)
  target_compile_definitions(archive_test PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>")
endif()
