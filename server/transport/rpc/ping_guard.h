#pragma once

#include <cstdint>
#include <optional>

#include "absl/time/time.h"

namespace keel::server {

// Counts the pings of a client that come too often (docs/protocol.md, "Transport"). Thread-compatible.
class PingGuard {
 public:
  // The least time between two pings while calls are open; without any, they may be two hours apart.
  explicit PingGuard(absl::Duration min_time) : min_time_(min_time) {}

  // Something has been sent to the client, which it may well answer with a ping.
  void OnSent() { sent_ = true; }
  // False: this one is too much, the client is to be sent away.
  bool OnPing(absl::Time now, bool has_calls);

 private:
  const absl::Duration min_time_;
  absl::Time last_ = absl::InfinitePast();
  int strikes_ = 0;
  bool sent_ = false;
};

}  // namespace keel::server
