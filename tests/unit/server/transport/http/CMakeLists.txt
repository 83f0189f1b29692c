keel_test(http_test PROGRAM server LIBS keel_server_http keel_server_rpc gRPC::grpc++ Boost::headers QUICK .)
