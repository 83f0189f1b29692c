# Authentication and authorization, tested on members that run as processes.
keel_test(auth_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_differential_library keel_client keel_certificate keel_proto
  DEPENDS keeld keelctl
  EXTENDED AuthOperationsTest.TheFirstUserWaitsForTheUpgrade AuthDifferentialTest)
# Link all of keel_proto, so that the descriptor pool also has the services that no test names.
set_target_properties(auth_test keel-cluster-tests PROPERTIES LINK_LIBRARY_OVERRIDE_keel_proto WHOLE_ARCHIVE)
