keel_test(http_test PROGRAM server LIBS keel_server_transport gRPC::grpc++ Boost::headers QUICK .)
