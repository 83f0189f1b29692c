#pragma once

#include <optional>
#include <string>
#include <vector>
#include "server/transport/http/http_text.h"

namespace keel::server {

// Which web pages may use the client port. "*" in a list admits everybody.
struct HttpAccess {
  // Returns the answer for a request that is not admitted.
  std::optional<HttpResponse> Refusal(const HttpRequest& request) const;
  // Returns the value of Access-Control-Allow-Origin for an admitted request, or an empty text for none.
  std::string AllowedOrigin(const HttpRequest& request) const;

  // Pages of these origins, such as "https://host:port", are admitted beside the member's own.
  std::vector<std::string> origins = {};
  // Requests without TLS must have one of these names in their Host header, if there are any. This stops a page that
  // makes its own name resolve to the member (DNS rebinding).
  std::vector<std::string> hosts = {};
  // IP addresses, localhost and Unix sockets are admitted too, because no stranger's DNS server can stand behind them.
  bool admits_local_hosts = false;
};

}  // namespace keel::server
