# A process of its own: gRPC is told how to look names up before it begins.
if(TARGET keeld)
  keel_test(moved_member_test UNITY LIBS keel_client keel_local_cluster DEPENDS keeld)
  target_sources(moved_member_test PRIVATE ../../peer/fake_names.cc)
  target_compile_definitions(moved_member_test PRIVATE KEELD_PATH="$<TARGET_FILE:keeld>")
endif()
