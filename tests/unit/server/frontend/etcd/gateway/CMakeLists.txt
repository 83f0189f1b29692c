keel_test(gateway_test PROGRAM server
  LIBS keel_member_fixture keel_server_member keel_proto_grpc keel_local_cluster Boost::headers
    CURL::libcurl gRPC::grpc++
  QUICK CallHeaders JsonCodec)
