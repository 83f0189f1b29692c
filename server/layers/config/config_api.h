#pragma once

#include <memory>

#include "server/transport/http/http_handler.h"

namespace keel::server {

class Store;

// Serves configuration releases below /v3/config/ (docs/config-instances.md, "Over HTTP"), with the caller's
// rights. It passes all other requests on to the JSON gateway. Thread-safe.
class ConfigApi : public HttpHandler {
 public:
  // `store` and `gateway` must outlive it. The console's routes exist only if `serves_console` is true.
  static std::unique_ptr<ConfigApi> Start(Store* store, HttpHandler* gateway, bool serves_console);

  // Must be called after the node has stopped and before the state is closed. Idempotent; blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
