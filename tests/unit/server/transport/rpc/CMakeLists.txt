keel_test(rpc_test PROGRAM server
  LIBS keel_server_transport gRPC::grpc++ PkgConfig::NGHTTP2
  QUICK .
  SLOW RpcServerTest.WhatBecomesTooLarge RpcSessionTest.ManyOpenCalls RpcSessionTest.S14)
