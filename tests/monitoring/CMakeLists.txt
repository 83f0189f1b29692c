# The slow log, traces, and the dashboard and alerts of packaging/monitoring.
if(TARGET keeld AND TARGET keelctl)
  keel_test(monitoring_test UNITY
    LIBS keel_server_api keel_local_cluster keel_client keel_proto_grpc prometheus-cpp::core yaml-cpp
    DEPENDS keeld keelctl
    TIMEOUT 180)
  target_sources(monitoring_test PRIVATE ${CMAKE_SOURCE_DIR}/tests/end_to_end/fixture.cc)
  target_compile_definitions(monitoring_test PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>"
    KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
