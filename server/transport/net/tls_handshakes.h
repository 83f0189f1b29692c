#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "server/transport/net/connection.h"
#include "server/transport/net/tls_source.h"

namespace keel::server {

// Runs the TLS handshakes of accepted sockets on separate threads, because a handshake costs more than most requests. A
// handshake is dropped when it takes too long, and the oldest is dropped when there are too many. The certificate files
// are checked for changes periodically, even without connections.
//
// Thread-safe.
class TlsHandshakes {
 public:
  struct Options {
    std::string endpoint;  // Names the port in the log: "client" or "peer".
    absl::Duration timeout = absl::Seconds(10);
    size_t handshakes_max = 1000;  // The most concurrent handshakes on each thread.
    int threads = 1;
    bool http2 = true;  // Whether to offer HTTP/2.
  };

  // `done` gets each established connection, on a handshake thread.
  TlsHandshakes(const Options& options, const std::shared_ptr<TlsSource>& source,
                const std::function<void(Connection)>& done);
  ~TlsHandshakes();

  // Takes over a connected socket that does not block. If `allows_plain_text`, a client whose first byte is not TLS
  // gets a plain connection.
  void Begin(int fd, bool allows_plain_text = false);
  // Ends the handshakes in progress. Idempotent; blocks.
  void Stop();

  // The number of failed handshakes since the start.
  uint64_t failed() const { return failed_->load(std::memory_order_relaxed); }

 private:
  class Thread;

  const std::shared_ptr<std::atomic<uint64_t>> failed_ = std::make_shared<std::atomic<uint64_t>>(0);
  std::vector<std::shared_ptr<Thread>> threads_;
  std::atomic<size_t> next_{0};
};

}  // namespace keel::server
