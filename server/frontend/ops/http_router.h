#pragma once

// Routes non-gRPC requests on the client and metrics ports. It serves /health, /livez, /readyz, /version and /metrics
// (docs/compatibility.md, "HTTP endpoints"), and forwards to the JSON gateway and the console.

#include <memory>
#include "server/frontend/ops/http_access.h"
#include "server/store/member.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

enum class HttpScope {
  kClient,   // Serves all routes, with CORS headers.
  kMetrics,  // /health, /livez, /readyz and /metrics only: what probes and scrapers need.
};

// `gateway` serves the client port's paths that match IsGatewayPath(), and `console` those that match IsConsolePath().
// Both may be null. All arguments outlive the router.
std::unique_ptr<HttpHandler> CreateHttpRouter(const Member* member, HttpScope scope = HttpScope::kClient,
                                              HttpHandler* gateway = nullptr, HttpAccess access = {},
                                              HttpHandler* console = nullptr);

}  // namespace keel::server
