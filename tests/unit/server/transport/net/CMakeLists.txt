keel_test(tls_test PROGRAM server
  LIBS keel_member_fixture keel_server_member keel_certificate keel_local_cluster Boost::headers
    CURL::libcurl keel_proto_grpc gRPC::grpc++
  DEPENDS keelctl)
