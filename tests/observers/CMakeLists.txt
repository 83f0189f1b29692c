# Observers as real processes, and the client's choice of members for reads.
if(TARGET keeld AND TARGET keelctl)
  keel_test(observers_test UNITY LIBS keel_local_cluster keel_client keel_proto_grpc DEPENDS keeld keelctl TIMEOUT 180)
  keel_use_process_fixture(observers_test)
  target_sources(observers_test PRIVATE ${CMAKE_SOURCE_DIR}/tests/end_to_end/member_change_fixture.cc)
endif()
