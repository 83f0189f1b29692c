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

// What a session knows of one stream of HTTP/2: a call, or a request of plain HTTP.
struct RpcSession::Stream {
  Stream(int32_t stream_id, size_t message_bytes_max) : id(stream_id), reader(message_bytes_max) {}

  bool is_http() const { return http != nullptr; }

  const int32_t id;
  const RpcMethod* method = nullptr;  // Null: not known yet, or never.

  // From the client.
  size_t header_bytes = 0;
  RpcHeaders headers;
  std::string http_method;
  std::string authority;
  std::string content_type;
  std::string encoding;
  std::optional<std::string> bad_timeout;
  MessageReader reader;
  // What has come of a request whose path is no method's; null again when it turns out to be a call.
  std::unique_ptr<HttpRequest> http;
  bool http_answered = false;  // While the client still sends.
  size_t ignored_bytes = 0;    // Since then.
  bool called = false;         // The event has been told.
  bool ended = false;          // Nothing that comes matters any more.
  size_t held = 0;             // Bytes not given back.
  int waiting = 0;             // Messages not used yet.
  size_t part_bytes = 0;       // Of a message that is not whole.
  int part_looks = 0;          // At that, since the one before was.

  // To the client.
  OutgoingBytes outgoing;
  std::shared_ptr<PayloadTail> tail;  // Of the last message; null when all its parts have been added.
  size_t tail_bytes = 0;              // Not added yet.
  std::shared_ptr<SendRoom> room;
  std::optional<absl::Status> finish;
  absl::Time deadline = absl::InfiniteFuture();
  int looks = 0;                // At what waits, since some of it has left.
  bool answering = false;       // The response headers are on their way.
  bool turned_down = false;     // Too much is unread.
  bool part_requested = false;  // Of the tail.
  size_t own_bytes = 0;         // What it takes beside messages, of loose_bytes_.
};

}  // namespace keel::server
