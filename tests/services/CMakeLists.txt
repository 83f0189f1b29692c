# Services and configuration: the guard with a clock that the test sets; then the library and keelctl against real members.
if(TARGET keeld AND TARGET keelctl)
  keel_test(services_test UNITY
    LIBS keel_ctl keel_server_apply keel_server_watch keel_local_cluster
    DEPENDS keeld keelctl
    TIMEOUT 180)
  keel_use_process_fixture(services_test)
endif()
