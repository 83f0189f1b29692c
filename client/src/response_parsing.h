#pragma once

// When a response fails to parse, gRPC's asynchronous API reports the end of the stream but leaves the call open. To
// tell a parse error from a real end, streams read raw bytes and parse them here.

#include <google/protobuf/message_lite.h>
#include <grpcpp/grpcpp.h>

#include <memory>

#include "absl/strings/str_cat.h"
#include "client/src/connection.h"

namespace keel::client {

template <typename Request>
using UnparsedStream = grpc::ClientAsyncReaderWriter<Request, grpc::ByteBuffer>;

// Prepares a call as generated stubs do, without starting it. `method` is a literal, "/package.Service/Method".
template <typename Request>
std::unique_ptr<UnparsedStream<Request>> PrepareUnparsedStream(const Connection& connection,
                                                               grpc::ClientContext* context, const char* method) {
  using Factory = grpc::internal::ClientAsyncReaderWriterFactory<Request, grpc::ByteBuffer>;
  const grpc::internal::RpcMethod rpc(method, grpc::internal::RpcMethod::BIDI_STREAMING);
  return std::unique_ptr<UnparsedStream<Request>>(
      Factory::Create(connection.channel.get(), connection.queue, rpc, context, /*start=*/false, /*tag=*/nullptr));
}

// Parses `bytes` into `response` and clears the buffer. Returns false on a parse error.
inline bool ParseResponse(grpc::ByteBuffer* bytes, google::protobuf::MessageLite* response) {
  return grpc::SerializationTraits<google::protobuf::MessageLite>::Deserialize(bytes, response).ok();
}

// Returns an INTERNAL error, which the retry policy treats like a reset stream.
inline grpc::Status MalformedResponse(const Connection& connection) {
  return {grpc::StatusCode::INTERNAL, absl::StrCat("endpoint ", connection.endpoint,
                                                   " sent a response that does not parse or is incomplete; "
                                                   "check the server and any proxy in front of it")};
}

}  // namespace keel::client
