#pragma once

// Connects to the server at a URL.

#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "server/transport/net/client_io.h"
#include "server/transport/net/connection.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

struct DialOptions {
  absl::Duration timeout = absl::Seconds(1);            // The connect timeout for each address of the host.
  absl::Duration handshake_timeout = absl::Seconds(5);  // The timeout of the whole TLS handshake.
  std::shared_ptr<TlsSource> tls = nullptr;             // A URL that asks for TLS needs these client settings.
  bool checks_host = true;                              // If false, the server's certificate may be for any host.
};

// One attempt to connect. Thread-safe.
class Dialling {
 public:
  virtual ~Dialling() = default;
  // Cancels the attempt. Dial()'s callback will not run, unless it has already started. Idempotent.
  virtual void Cancel() = 0;
};

// Resolves the host, tries its addresses in order, and makes a TLS handshake if the URL asks for one. `done` runs later
// on the I/O thread and gets a connection with TCP_NODELAY. It gets kUnavailable if nobody answers, and
// kUnauthenticated if the TLS handshake fails.
std::shared_ptr<Dialling> Dial(ClientIo* io, const Url& url, const DialOptions& options,
                               std::function<void(absl::StatusOr<Connection>)> done);

}  // namespace keel::server
