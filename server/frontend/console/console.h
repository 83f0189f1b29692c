#pragma once

// The console: its files below /ui/, and below /ui/api/ the few answers that the JSON gateway cannot give
// (docs/console.md).

#include <memory>

#include "server/transport/http/http_handler.h"

namespace keel::server {

class ClusterSampler;
class Store;

// A request to /ui/api/ needs the rights of an RPC that reveals at least as much, and is audited as that RPC.
//
// Thread-safe. Answers only what IsConsolePath.
class Console : public HttpHandler {
 public:
  // `store` outlives it.
  static std::unique_ptr<Console> Start(Store* store, std::unique_ptr<ClusterSampler> sampler);

  // After the node has stopped, and before the state is closed. Idempotent, blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
