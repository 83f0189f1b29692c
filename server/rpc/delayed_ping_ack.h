#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"

namespace keel::server {

using PingData = std::array<uint8_t, 8>;

// gRPC clients estimate the bandwidth with a ping after every answer. Only one such probe is outstanding, so a delayed
// ack saves both sides system calls and wake-ups. This class decides when the ack leaves. Thread-compatible.
class DelayedPingAck {
 public:
  struct Delays {
    absl::Duration with_output;  // From then on the ack shares a write with other output.
    absl::Duration alone;
  };
  // For a ping that only looks like a probe: a keepalive's timeout may be running.
  static constexpr Delays kUsualDelays = {.with_output = absl::Milliseconds(100), .alone = absl::Milliseconds(250)};
  // The same for a client that allows slow acks (base/slow_ping_acks.h): half of its timeout at most.
  static constexpr Delays kSlowDelays = {.with_output = absl::Seconds(2), .alone = absl::Milliseconds(2250)};
  // grpc-go marks its probes with this payload, sets no timeout on them, and sends keepalives independently.
  static constexpr PingData kGoProbe = {2, 4, 16, 16, 9, 14, 7, 7};
  static constexpr Delays kGoDelays = {.with_output = absl::Seconds(5), .alone = absl::Seconds(10)};
  // While no single output has reached kOutputBytesMax. After a large output the client has measured a high bandwidth,
  // and enlarges its window only on a higher one, which an inflated round trip puts off.
  static constexpr Delays kGoSmallOutputDelays = {.with_output = absl::Seconds(30), .alone = absl::Seconds(60)};
  // A client takes the bytes between ping and ack for one round trip's, and enlarges its window from about 42 KiB on.
  static constexpr size_t kOutputBytesMax = 16 << 10;

  DelayedPingAck(const PingData& data, const Delays& delays, absl::Time now)
      : data_(data), delays_(delays), pinged_at_(now) {}

  const PingData& data() const { return data_; }
  absl::Time due() const { return pinged_at_ + delays_.alone; }
  // Whether the ack is to follow an output of so many bytes.
  bool FollowsOutput(size_t bytes, absl::Time now) const {
    return output_bytes_ + bytes >= kOutputBytesMax || (bytes > 0 && now >= pinged_at_ + delays_.with_output);
  }
  void CountOutput(size_t bytes) { output_bytes_ += bytes; }

 private:
  PingData data_;
  Delays delays_;
  absl::Time pinged_at_;
  size_t output_bytes_ = 0;
};

}  // namespace keel::server
