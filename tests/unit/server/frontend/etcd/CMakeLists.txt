keel_test(api_test PROGRAM server
  LIBS keel_server_frontend
    keel_storage_state keel_raft keel_proto_test_grpc gRPC::grpc++
  QUICK .
  SLOW RangeBudgetTest SnapshotTest)
set_source_files_properties(reply_budget_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
