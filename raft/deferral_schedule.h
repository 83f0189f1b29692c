#pragma once

#include <cstdint>

#include "absl/time/time.h"

namespace keel::raft {

// When a leader defers messages to idle followers (Core::DeferIdleFollowers): only during steady writes, and in
// periods, each of which ends with a turn that sends everything.
//
// Pure. Thread-compatible.
class DeferralSchedule {
 public:
  static constexpr absl::Duration kPeriod = absl::Milliseconds(5);
  // With fewer entries in a tick, a period would rarely hold two of them, and the timer would cost more than it saves.
  static constexpr uint64_t kSteadyEntries = 50;

  // `entries`: by how much the log has grown since the last tick; 0 unless this member leads.
  void OnTick(uint64_t entries) { is_steady_ = entries >= kSteadyEntries; }

  // To be called once for each turn. True: that turn defers.
  bool OnTurn(absl::Time now) {
    if (!is_steady_) return false;
    if (now < period_end_) return true;
    period_end_ = now + kPeriod;
    return false;
  }

  // A turn is due by then, even without an input. Only OnTick() makes this time earlier.
  absl::Time turn_due() const { return is_steady_ ? period_end_ : absl::InfiniteFuture(); }

 private:
  bool is_steady_ = false;
  absl::Time period_end_ = absl::InfinitePast();
};

}  // namespace keel::raft
