#pragma once

// What answers the HTTP requests of a port.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "server/transport/net/http_message.h"

namespace keel::server {

// Below these are the gateway's paths: "/v3/kv/put", in their old form "/v3beta/kv/put".
inline constexpr std::string_view kGatewayRoot = "/v3/";
inline constexpr std::string_view kOldGatewayRoot = "/v3beta/";
inline bool IsGatewayPath(std::string_view path) {
  return path.starts_with(kGatewayRoot) || path.starts_with(kOldGatewayRoot);
}

inline constexpr std::string_view kConsoleRoot = "/ui/";
inline constexpr std::string_view kConsoleApiRoot = "/ui/api/";
inline bool IsConsolePath(std::string_view path) { return path == "/ui" || path.starts_with(kConsoleRoot); }

// Thread-safe.
class HttpHandler {
 public:
  virtual ~HttpHandler() = default;
  // `done` is called once, on any thread.
  virtual void Handle(HttpRequest request, absl::AnyInvocable<void(HttpResponse)> done) = 0;
  // Whether a request to this path may come as a WebSocket.
  virtual bool TakesWebSocket(std::string_view /*path*/) const { return false; }
};

}  // namespace keel::server
