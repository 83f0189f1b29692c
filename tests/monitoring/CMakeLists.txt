# The slow log, traces, and the dashboard and alerts of packaging/monitoring.
if(TARGET keeld AND TARGET keelctl)
  keel_test(monitoring_test UNITY
    LIBS keel_server_api keel_local_cluster keel_client keel_proto_grpc prometheus-cpp::core yaml-cpp
    DEPENDS keeld keelctl
    TIMEOUT 180)
  keel_use_process_fixture(monitoring_test)
  target_compile_definitions(monitoring_test PRIVATE KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
