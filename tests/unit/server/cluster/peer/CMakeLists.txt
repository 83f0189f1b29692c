keel_test(peer_test PROGRAM server
  LIBS keel_server_store keel_storage_files keel_storage_state keel_local_cluster keel_proto_test_grpc gRPC::grpc++
  QUICK .
  EXTENDED DamagedSnapshotTest.OneThatWouldFillTheDisk)
