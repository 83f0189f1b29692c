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

// Makes TLS connections out of accepted sockets, on threads of their own: a handshake costs more than most requests,
// and who never finishes one holds up nobody. Who takes too long is sent away, and who is at it for longest when there
// are too many. The files behind TLS are looked at now and then also when nobody comes.
//
// Thread-safe.
class TlsHandshakes {
 public:
  struct Options {
    std::string endpoint;  // "client", "peer": for the log.
    absl::Duration timeout = absl::Seconds(10);
    size_t handshakes_max = 1000;  // At once, on each thread.
    int threads = 1;
    bool http2 = true;  // Whoever gets the connections takes it.
  };

  // `done` gets the connections, on one of the threads.
  TlsHandshakes(const Options& options, const std::shared_ptr<TlsSource>& source,
                const std::function<void(Connection)>& done);
  ~TlsHandshakes();

  // Takes over a connected socket that does not block. If `allows_plain_text`, a client whose first byte is not TLS
  // gets a plain connection.
  void Begin(int fd, bool allows_plain_text = false);
  // Ends those that are under way. Idempotent, blocks.
  void Stop();

  // How many have failed since the start.
  uint64_t failed() const { return failed_->load(std::memory_order_relaxed); }

 private:
  class Thread;

  const std::shared_ptr<std::atomic<uint64_t>> failed_ = std::make_shared<std::atomic<uint64_t>>(0);
  std::vector<std::shared_ptr<Thread>> threads_;
  std::atomic<size_t> next_{0};
};

}  // namespace keel::server
