#pragma once

// Connecting to where a URL says.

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
  absl::Duration timeout = absl::Seconds(1);            // For each address of the host, until it answers.
  absl::Duration handshake_timeout = absl::Seconds(5);  // For all of a TLS handshake.
  std::shared_ptr<TlsSource> tls = nullptr;             // A client's; needed for URLs that ask for TLS.
};

// One attempt. Thread-safe.
class Dialling {
 public:
  virtual ~Dialling() = default;
  // `done` is not called any more, unless it is being called. Idempotent.
  virtual void Cancel() = 0;
};

// Looks up the host's name, tries its addresses in turn, and shakes hands if the URL asks for TLS. `done` is called on
// the I/O thread, not before this returns; it gets a connection whose small packets are not held back.
//   kUnavailable       nobody answers, in words for the log
//   kUnauthenticated   the TLS handshake has failed: the other side is not trusted, or does not trust this one
std::shared_ptr<Dialling> Dial(ClientIo* io, const Url& url, const DialOptions& options,
                               std::function<void(absl::StatusOr<Connection>)> done);

}  // namespace keel::server
