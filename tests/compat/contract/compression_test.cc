// Requests that pretend to be small.

#include <grpcpp/create_channel.h>

#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/compat/contract/fixture.h"

namespace keel::contract {
namespace {

// A few kilobytes become megabytes when they are unpacked: what they become counts.
TEST_F(Contract, CompressedRequestsAreUnpackedUpToTheSizeOfARequest) {
  const auto stub =
      etcdserverpb::KV::NewStub(grpc::CreateChannel(server().endpoint(), grpc::InsecureChannelCredentials()));
  const auto put = [&](grpc_compression_algorithm algorithm, size_t bytes) {
    etcdserverpb::PutRequest request;
    request.set_key("a");
    request.set_value(std::string(bytes, '\0'));
    grpc::ClientContext context;
    context.set_wait_for_ready(true);
    context.set_compression_algorithm(algorithm);
    etcdserverpb::PutResponse response;
    return stub->Put(&context, request, &response).error_code();
  };
  EXPECT_EQ(put(GRPC_COMPRESS_GZIP, 1u << 20), grpc::StatusCode::OK);
  EXPECT_EQ(put(GRPC_COMPRESS_GZIP, 64u << 20), grpc::StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_EQ(put(GRPC_COMPRESS_DEFLATE, 1u << 20), grpc::StatusCode::UNIMPLEMENTED);
  Put("a");
}

}  // namespace
}  // namespace keel::contract
