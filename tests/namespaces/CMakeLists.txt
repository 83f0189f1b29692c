# Accounting and history against a model, rates under a clock that the test sets; then real processes.
if(TARGET keeld AND TARGET keelctl)
  keel_test(namespaces_test UNITY
    LIBS keel_ctl keel_server keel_local_cluster
    DEPENDS keeld keelctl
    TIMEOUT 180)
  target_sources(namespaces_test PRIVATE ${PROJECT_SOURCE_DIR}/tests/end_to_end/fixture.cc)
  target_compile_definitions(namespaces_test PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>")
endif()
