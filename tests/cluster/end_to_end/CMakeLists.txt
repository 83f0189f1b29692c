# Real processes: the daemon as it ships, driven from outside.
set(fixtures fixture.cc member_change_fixture.cc)
add_library(keel_cluster_fixture STATIC ${fixtures} ../../compat/upgrade/released.cc)
target_link_libraries(keel_cluster_fixture PUBLIC keel_client keel_proto_grpc)
keel_test_code(keel_cluster_fixture)

keel_test(end_to_end_test PROGRAM cluster EXCEPT ${fixtures}
  LIBS keel_cluster_fixture keel_local_cluster keel_client keel_proto_grpc keel_storage_import
  DEPENDS keeld keelctl keel-demo
  EXTENDED BadInputTest.DiskFullAtStart FullFileSystemTest ScatteredTest.*WhereTheStateIs SmallDisksTest UsedUpQuotaTest)
