# The way back to etcd: the file's format, and what the etcd on PATH makes of it.
if(TARGET keeld AND TARGET keelctl)
  keel_test(export_test UNITY
    LIBS keel_storage_export keel_storage_import keel_local_cluster keel_client
    DEPENDS keeld keelctl
    TIMEOUT 180)
  keel_use_process_fixture(export_test)
  target_sources(export_test PRIVATE ${CMAKE_SOURCE_DIR}/tests/upgrade/released.cc)
  target_compile_definitions(export_test PRIVATE KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
