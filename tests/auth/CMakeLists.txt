# The pure parts of authentication and authorization; then members as processes.
keel_test(auth_parts_test UNITY DIRS parts LIBS keel_server_auth keel_certificate OpenSSL::Crypto)
if(TARGET keeld AND TARGET keelctl)
  keel_test(auth_test UNITY
    LIBS keel_differential_library keel_client keel_certificate keel_proto
    DEPENDS keeld keelctl
    TIMEOUT 240)
  # Every service of the proto files is in the descriptor pool, whether or not a test names it.
  set_target_properties(auth_test PROPERTIES LINK_LIBRARY_OVERRIDE_keel_proto WHOLE_ARCHIVE)
  keel_use_process_fixture(auth_test)
  target_sources(auth_test PRIVATE ../upgrade/released.cc)
  target_compile_definitions(auth_test PRIVATE KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
