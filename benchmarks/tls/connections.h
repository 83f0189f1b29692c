#pragma once

// Generates load from clients that only connect, and from clients that never finish their handshake.

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "benchmarks/keel_bench/histogram.h"

namespace keel::bench {

struct TlsTarget {
  uint16_t port = 0;  // The server's port on 127.0.0.1.
  std::string ca_file;
  std::string cert_file;  // The client's certificate.
  std::string key_file;
};

struct ConnectionCount {
  uint64_t connections = 0;
  Histogram latency;  // From the first packet to the end of the answer.
};

// Runs `threads` clients for `duration`. Each repeatedly connects, makes a full handshake with its certificate, and
// asks for the server's version. Under TLS 1.3, only the answer shows that the server has accepted the client's
// certificate.
absl::Status CountConnections(const TlsTarget& target, int threads, absl::Duration duration, ConnectionCount* count);

// Keeps connections open that never finish their handshake, and reopens those that the server closes.
class StalledHandshakes {
 public:
  // Returns when all are connected.
  static absl::StatusOr<std::unique_ptr<StalledHandshakes>> Open(uint16_t port, int count);
  virtual ~StalledHandshakes() = default;
};

}  // namespace keel::bench
