add_library(keel_member_fixture STATIC member_fixture.cc)
target_link_libraries(keel_member_fixture PUBLIC keel_server_member)
keel_test_code(keel_member_fixture)

keel_test(server_test PROGRAM server EXCEPT member_fixture.cc
  LIBS keel_member_fixture keel_server_member keeld_flags keel_local_cluster keel_proto_grpc
  QUICK PauseCheck|Reconcile|RollbackRules)
