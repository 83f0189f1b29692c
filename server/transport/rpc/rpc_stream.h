#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "server/transport/net/http_message.h"
#include "server/transport/rpc/grpc_framing.h"
#include "server/transport/rpc/outgoing_bytes.h"
#include "server/transport/rpc/rpc_session.h"

namespace keel::server {

// The state of one HTTP/2 stream, which carries a gRPC call or a plain HTTP request.
struct RpcSession::Stream {
  Stream(int32_t stream_id, size_t message_bytes_max) : id(stream_id), reader(message_bytes_max) {}

  bool is_http() const { return http != nullptr; }

  const int32_t id;
  // The method is null until the path is known, and for an unknown gRPC method. Plain HTTP gets a placeholder.
  const RpcMethod* method = nullptr;

  // These fields describe the input from the client.
  size_t header_bytes = 0;
  RpcHeaders headers;
  std::string http_method;
  std::string authority;
  std::string content_type;
  std::string encoding;
  std::optional<std::string> bad_timeout;
  MessageReader reader;
  // Collects a plain HTTP request if the path is not a known gRPC method. It is reset if the request is gRPC after all.
  std::unique_ptr<HttpRequest> http;
  bool http_answered = false;  // The request was answered while the client is still sending.
  size_t ignored_bytes = 0;    // The bytes that were discarded after that answer.
  bool called = false;         // The start of the call has been reported.
  bool ended = false;          // Further input is ignored.
  size_t held = 0;             // Received bytes not yet returned to the stream's HTTP/2 flow-control window.
  int waiting = 0;             // The received messages that the handler has not consumed yet.
  size_t part_bytes = 0;       // The received bytes of an incomplete message.
  int part_looks = 0;          // Counts the periodic stall checks during which one message stayed incomplete.

  // These fields describe the output to the client.
  OutgoingBytes outgoing;
  std::shared_ptr<PayloadTail> tail;  // Produces the rest of a large message. Null once all of it is in `outgoing`.
  size_t tail_bytes = 0;              // The bytes of the tail that have not been added yet.
  std::shared_ptr<SendRoom> room;
  std::optional<absl::Status> finish;
  absl::Time deadline = absl::InfiniteFuture();
  int looks = 0;           // Counts the periodic stall checks since the client last read any output.
  bool answering = false;  // The response headers are on their way.
  // The call was refused because too much output is unread or the open calls take too much memory.
  bool turned_down = false;
  bool part_requested = false;  // The tail's next part has been requested.
  size_t own_bytes = 0;         // The memory charged to the session for this stream, excluding messages.
};

}  // namespace keel::server
