#pragma once

// The plain HTTP side of the client port and of the metrics port: /health, /livez, /readyz, /version, /metrics
// (docs/compatibility.md, "HTTP endpoints"), and the way to the JSON gateway and the console.

#include <memory>
#include "server/frontend/ops/http_access.h"
#include "server/store/member.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

enum class HttpScope {
  kClient,   // Everything, with the headers that let browsers in.
  kMetrics,  // /health, /livez, /readyz and /metrics only: what probes and scrapers need.
};

// `gateway` answers what IsGatewayPath on the client port, and `console` what IsConsolePath. Both may be null. All
// arguments outlive the router.
std::unique_ptr<HttpHandler> CreateHttpRouter(const Member* member, HttpScope scope = HttpScope::kClient,
                                              HttpHandler* gateway = nullptr, HttpAccess access = {},
                                              HttpHandler* console = nullptr);

}  // namespace keel::server
