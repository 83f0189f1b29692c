# Services and configuration: the guard with a clock that the test sets; then the library and keelctl against real members.
if(TARGET keeld AND TARGET keelctl)
  keel_test(services_test UNITY
    LIBS keel_ctl keel_server_apply keel_server_watch keel_local_cluster
    DEPENDS keeld keelctl
    TIMEOUT 180)
  target_sources(services_test PRIVATE ${PROJECT_SOURCE_DIR}/tests/end_to_end/fixture.cc)
  target_compile_definitions(services_test PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>")
endif()
