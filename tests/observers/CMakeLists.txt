# Observers as real processes, and the client's choice of members for reads.
if(TARGET keeld AND TARGET keelctl)
  keel_test(observers_test UNITY LIBS keel_local_cluster keel_client keel_proto_grpc DEPENDS keeld keelctl TIMEOUT 180)
  target_sources(observers_test PRIVATE
    ${CMAKE_SOURCE_DIR}/tests/end_to_end/fixture.cc
    ${CMAKE_SOURCE_DIR}/tests/end_to_end/member_change_fixture.cc)
  target_compile_definitions(observers_test PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>")
endif()
