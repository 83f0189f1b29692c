#pragma once

// Serves the web console (docs/console.md): static files at /ui/, and at /ui/api/ the queries that the JSON gateway
// lacks.

#include <memory>

#include "server/transport/http/http_handler.h"

namespace keel::server {

class ClusterSampler;
class Store;

// Each /ui/api/ request is authorized and audited as an equivalent etcd RPC. For example, the overview counts as
// Status.
//
// Serves the paths for which IsConsolePath() is true. Thread-safe.
class Console : public HttpHandler {
 public:
  // `store` must outlive the console.
  static std::unique_ptr<Console> Start(Store* store, std::unique_ptr<ClusterSampler> sampler);

  // Must be called after the node has stopped and before the state is closed. Idempotent; blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
