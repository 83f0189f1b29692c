#pragma once

#include <optional>
#include <string>
#include <vector>
#include "server/transport/http/http_text.h"

namespace keel::server {

// Holds the client port's allowlists for the Origin and Host headers. "*" in a list allows any value.
struct HttpAccess {
  // Returns the error response if the request is refused, or nullopt if it is admitted.
  std::optional<HttpResponse> Refusal(const HttpRequest& request) const;
  // Returns the Access-Control-Allow-Origin value for an allowed request, or an empty string to omit the header.
  std::string AllowedOrigin(const HttpRequest& request) const;

  // The allowed CORS origins, such as "https://host:port". Same-origin requests need not be listed.
  std::vector<std::string> origins = {};
  // If this list is not empty, a request without TLS must have a listed name in its Host header. This stops a page that
  // makes its own name resolve to the member (DNS rebinding).
  std::vector<std::string> hosts = {};
  // Also admits IP addresses, localhost and Unix sockets as hosts, because DNS rebinding cannot use them.
  bool admits_local_hosts = false;
};

}  // namespace keel::server
