#pragma once

// The client port. Looks at the first bytes of each connection: one with an HTTP/2 preface is handed over, anything
// else is served as HTTP/1.1 (docs/ARCHITECTURE.md, "One client port").

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "server/transport/http/http_handler.h"
#include "server/transport/net/connection.h"
#include "server/transport/net/fair_share.h"
#include "server/transport/net/tls_handshakes.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

class ClientListener {
 public:
  struct Options {
    std::vector<Url> listen;  // --listen-client-urls
    size_t http_body_bytes_max = 2u << 20;
    std::string too_large_text;  // The answer to a larger body. Empty: the name of the status 413.
    // Connections of any kind are closed at once when fewer are left to the process, so that the log and the peers can
    // always open theirs (docs/compatibility.md, "The process").
    int descriptors_kept_for_else = 150;
    // Of all requests that are being read or answered, the small ones not counted. Beyond it a request is refused with
    // 503 before its body is read.
    size_t http_bodies_bytes_max = 256u << 20;
    size_t http_header_bytes_max = 128u << 10;
    absl::Duration first_bytes_timeout = absl::Seconds(10);   // A connection that says nothing is closed.
    absl::Duration http_request_timeout = absl::Seconds(30);  // From the first byte of a request to its last.
    // For a response, or one piece of a stream, to be taken; a second more for every 64 KiB of it.
    absl::Duration http_write_timeout = absl::Seconds(30);
    absl::Duration http_stream_write_timeout = absl::Minutes(5);
    absl::Duration http_idle_timeout = absl::Minutes(5);  // Between two requests.
    // Undecided and HTTP connections at once.
    size_t connections_max = 10000;
    FairShare* share = nullptr;  // Bounds all connections, also those that were handed over. It outlives the listener.
    TlsHandshakes::Options handshakes = {.endpoint = "client"};
  };

  // Binds, so that a port in use is known before anything else is done; accepts nothing yet. kUnavailable "listen tcp
  // ADDRESS: bind: address already in use" and the like.
  static absl::StatusOr<std::unique_ptr<ClientListener>> Bind(const Options& options);
  virtual ~ClientListener() = default;

  // Has HTTP/2 connections taken over: `take` gets the connection and what has been read of it, on the listener's
  // thread. Without it they are closed. Before Start().
  virtual void HandOverHttp2(std::function<void(Connection connection, std::string_view read)> take) = 0;
  // How TLS is spoken to the URLs that ask for it. After HandOverHttp2(), before Start().
  virtual void UseTls(std::shared_ptr<TlsSource> source) = 0;
  // TLS connections that came to nothing.
  virtual uint64_t refused_handshakes() const = 0;
  // Starts accepting. The handler outlives the listener.
  virtual void Start(HttpHandler* handler) = 0;
  // Has the handler answer, on the listener's thread, a request that came over HTTP/2. Thread-safe; forgotten, and
  // `done` with it, when the listener has stopped. After Start().
  virtual void Serve(HttpRequest request, HttpDone done) = 0;
  // Accepts nobody any more, and closes each HTTP connection behind its next answer. Does not wait.
  virtual void StopAccepting() = 0;
  // Closes listeners and HTTP connections, one that is being answered when it has been, or after a moment; those that
  // were handed over go on. Idempotent, blocks.
  virtual void Stop() = 0;
  // What is really listened on (port 0 resolved).
  virtual std::vector<Url> addresses() const = 0;
};

}  // namespace keel::server
