#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/time/time.h"
#include "server/transport/net/connection.h"
#include "server/transport/net/http_message.h"
#include "server/transport/rpc/rpc_methods.h"
#include "server/transport/rpc/rpc_session.h"

namespace keel::server {

// A gRPC server over connections that others have accepted. Each has a thread that reads it and calls the methods; what
// is answered while little goes on is written by the thread that has the answer, and else by that one, which then finds
// many answers for one system call.
//
// Thread-safe.
class RpcServer {
 public:
  struct Options {
    RpcSession::Options session;
    // When a silent client is asked for a sign of life, and how long it may take.
    absl::Duration keepalive_interval = absl::Hours(2);
    absl::Duration keepalive_timeout = absl::Seconds(20);
    // How long a client may take nothing of an answer that is there for it, or need for one message; then its call
    // ends.
    absl::Duration unread_timeout = absl::Minutes(1);
    int threads = 1;  // Each has a share of the connections.
    // Answers requests of plain HTTP that come over HTTP/2, called on the thread of their connection. Null: they are
    // refused. REQUIRES: session.http_body_bytes_max is then set, too.
    HttpServe serve_http;
    const char* thread_name = "client-rpc";
  };

  // `methods` is complete and outlives it.
  static std::unique_ptr<RpcServer> Start(const Options& options, const RpcMethods* methods);
  virtual ~RpcServer() = default;

  // Takes over a connection, of which `read` has been read.
  virtual void TakeOver(Connection connection, std::string_view read) = 0;

  // Says goodbye on every connection, behind what has been answered, and gives each a moment to hear it: calls that are
  // still open then fail as unavailable. Idempotent, blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
