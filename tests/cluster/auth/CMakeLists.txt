# The pure parts of authentication and authorization; then members as processes.
keel_test(auth_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_differential_library keel_client keel_certificate keel_proto
  DEPENDS keeld keelctl
  TIMEOUT 240)
# Every service of the proto files is in the descriptor pool, whether or not a test names it.
set_target_properties(auth_test keel-cluster-tests PROPERTIES LINK_LIBRARY_OVERRIDE_keel_proto WHOLE_ARCHIVE)
