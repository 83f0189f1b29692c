#pragma once

// The v3 protocol as JSON over HTTP, under /v3/ (docs/protocol.md, "JSON gateway").

#include <memory>

#include "server/transport/http/http_handler.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// Every call goes to the methods that the gRPC server of this process serves: the services, their checks, their limits
// and their metrics are the same for both kinds of clients, and there is nothing else that could decide differently.
// What the gateway adds is the mapping, and that is all it knows.
//
// Thread-safe. Answers only what IsGatewayPath.
class Gateway : public HttpHandler {
 public:
  struct Options {
    const RpcMethods* methods = nullptr;  // Outlive it.
    size_t message_bytes_max = 2u << 20;  // Of a request as it would be for gRPC.
    int json_threads = 2;
  };
  static std::unique_ptr<Gateway> Create(const Options& options);

  // Cancels open calls and waits for their end; later ones are refused with kUnavailable errors::kStopped.
  // Before what the services stand on goes. Idempotent, blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
