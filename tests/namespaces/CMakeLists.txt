# Accounting and history against a model, rates under a clock that the test sets; then real processes.
if(TARGET keeld AND TARGET keelctl)
  keel_test(namespaces_test UNITY
    LIBS keel_ctl keel_server keel_local_cluster
    DEPENDS keeld keelctl
    TIMEOUT 180)
  keel_use_process_fixture(namespaces_test)
endif()
