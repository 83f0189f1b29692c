#pragma once

// A plain HTTP request and its response, independent of the HTTP version.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "server/transport/net/client_origin.h"

namespace keel::server {

// Lets a long-running handler learn that its client has disconnected. Thread-safe.
class HttpCaller {
 public:
  // Runs `gone` once when the client disconnects, on the thread that notices, or at once if it already has. Only one
  // callback can be set.
  virtual void OnGone(std::function<void()> gone) = 0;

 protected:
  ~HttpCaller() = default;
};

// A response body that is sent in parts.
class HttpStream {
 public:
  virtual ~HttpStream() = default;
  // Calls `piece` once with the next part, or with nullopt at the end. That happens on any thread, possibly before
  // Next() returns, and Next() must not be called again until then. HttpCaller reports a disconnect.
  virtual void Next(absl::AnyInvocable<void(std::optional<std::string>)> piece) = 0;
};

// The input that a client sends after the initial body of its request. Thread-safe.
class HttpInput {
 public:
  using Text = absl::AnyInvocable<void(std::optional<std::string>)>;
  virtual ~HttpInput() = default;
  // Calls `text` once, on any thread, with the next part or with nullopt at the end. Next() must not be called again
  // until then.
  virtual void Next(Text text) = 0;
  // Drops all further input.
  virtual void Discard() = 0;
};

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

struct HttpRequest {
  std::string method;
  std::string path;   // The normalized path without the query, such as "/v3/kv/put" (RequestTarget).
  std::string query;  // Without '?'.
  HttpHeaders headers;
  std::string body;
  bool is_tls = false;                         // Whether the request arrived over TLS.
  std::shared_ptr<HttpCaller> caller;          // Null if disconnects are not reported.
  std::shared_ptr<HttpInput> input;            // The client's later WebSocket messages. Null for plain HTTP.
  std::shared_ptr<const ClientOrigin> origin;  // Null if the client's address is unknown.
};

struct HttpResponse {
  int status = 200;
  HttpHeaders headers;
  std::string body;
  std::shared_ptr<const void> held = nullptr;  // Keeps a resource alive until the body has been written.
  std::shared_ptr<HttpStream> rest = nullptr;  // If set, this stream replaces the body.
};

using HttpDone = absl::AnyInvocable<void(HttpResponse)>;
// Answers a request: calls `done` once, on any thread. Does not block.
using HttpServe = std::function<void(HttpRequest request, HttpDone done)>;

}  // namespace keel::server
