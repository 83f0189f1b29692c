#pragma once

// A request of plain HTTP and its answer, whichever version of the protocol they travel by.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "server/transport/net/client_origin.h"

namespace keel::server {

// Who asked, as far as an answer that takes long needs to know. Thread-safe.
class HttpCaller {
 public:
  // Runs `gone` once when the client has gone, on the thread that notices; at once when it has already. One at a time.
  virtual void OnGone(std::function<void()> gone) = 0;

 protected:
  ~HttpCaller() = default;
};

// An answer that comes in pieces.
class HttpStream {
 public:
  virtual ~HttpStream() = default;
  // `piece` is called once with the next one, on any thread, perhaps before this returns; with nothing at the end. Not
  // to be called again before that. A client that goes is told through HttpCaller.
  virtual void Next(absl::AnyInvocable<void(std::optional<std::string>)> piece) = 0;
};

// What a client sends after the body that its request began with. Thread-safe.
class HttpInput {
 public:
  using Text = absl::AnyInvocable<void(std::optional<std::string>)>;
  virtual ~HttpInput() = default;
  // `text` is called once with the next piece, on any thread; with nothing when none will come. Not to be called again
  // before that.
  virtual void Next(Text text) = 0;
  // Nobody will ask for more.
  virtual void Discard() = 0;
};

using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

struct HttpRequest {
  std::string method;
  std::string path;   // Without the query; "/v3/kv/put", however the client has written it (RequestTarget).
  std::string query;  // Without '?'.
  HttpHeaders headers;
  std::string body;
  bool is_tls = false;                         // The client has seen who answers, whatever name it came by.
  std::shared_ptr<HttpCaller> caller;          // Null: nobody will tell.
  std::shared_ptr<HttpInput> input;            // Null: the body is all.
  std::shared_ptr<const ClientOrigin> origin;  // Null: not known.
};

struct HttpResponse {
  int status = 200;
  HttpHeaders headers;
  std::string body;
  std::shared_ptr<const void> held = nullptr;  // Let go of when the body has been written.
  std::shared_ptr<HttpStream> rest = nullptr;  // Instead of a body.
};

using HttpDone = absl::AnyInvocable<void(HttpResponse)>;
// Answers a request: calls `done` once, on any thread. Does not block.
using HttpServe = std::function<void(HttpRequest request, HttpDone done)>;

}  // namespace keel::server
