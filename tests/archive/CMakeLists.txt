# The archiver against a real log and state with a clock that the test sets; then real processes.
if(TARGET keeld AND TARGET keelctl)
  keel_test(archive_test UNITY
    LIBS keel_ctl keel_server_restore keel_local_cluster
    DEPENDS keeld keelctl
    TIMEOUT 180)
  keel_use_process_fixture(archive_test)
endif()
