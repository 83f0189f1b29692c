#pragma once

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "server/rpc/delayed_ping_ack.h"

namespace keel::server {

// Counts the pings of a client that come too often (docs/protocol.md, "Transport"). Thread-compatible.
class PingGuard {
 public:
  // The least time between two pings while calls are open; without any, they may be two hours apart.
  explicit PingGuard(absl::Duration min_time) : min_time_(min_time) {}

  // Something has been sent to the client, which it may well answer with a ping.
  void OnSent() { sent_ = true; }
  // So many bytes leave in one write.
  void OnOutput(size_t bytes) { had_large_output_ |= bytes >= DelayedPingAck::kOutputBytesMax; }
  // False: this one is too much, the client is to be sent away.
  bool OnPing(absl::Time now, bool has_calls);
  // A call has begun whose user agent allows slow acks.
  void OnSlowAcksAllowed(absl::Time now) { slow_acks_allowed_at_ = now; }
  // The delays of the ack, if this ping looks like a busy client's bandwidth probe and not like a keepalive. To be
  // asked before OnPing().
  std::optional<DelayedPingAck::Delays> ProbeDelays(const PingData& data, absl::Time now) const;

 private:
  const absl::Duration min_time_;
  absl::Time last_ = absl::InfinitePast();
  absl::Time slow_acks_allowed_at_ = absl::InfinitePast();
  uint64_t count_ = 0;
  int strikes_ = 0;
  bool sent_ = false;
  bool had_large_output_ = false;
};

}  // namespace keel::server
