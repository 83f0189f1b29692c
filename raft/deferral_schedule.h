#pragma once

#include <cstdint>
#include <deque>

#include "absl/time/time.h"
#include "raft/types.h"

namespace keel::raft {

// When a leader defers messages to idle followers (Core::DeferIdleFollowers): only during steady writes, and in
// periods, each of which ends with a turn that sends everything. That turn costs messages and syncs, so a period
// is extended while every entry reaches every member within kPeriod anyway.
//
// Pure. Thread-compatible.
class DeferralSchedule {
 public:
  static constexpr absl::Duration kPeriod = absl::Milliseconds(5);
  // Only a new period chooses the fastest quorum again.
  static constexpr absl::Duration kExtendedPeriodMax = absl::Milliseconds(50);
  // With fewer entries in a tick, a period would rarely hold two of them, and the timer would cost more than it saves.
  static constexpr uint64_t kSteadyEntries = 50;

  // `entries`: by how much the log has grown since the last tick; 0 unless this member leads.
  void OnTick(uint64_t entries) { is_steady_ = entries >= kSteadyEntries; }

  struct Replication {
    Index last;                  // The end of the leader's log.
    Index committed_everywhere;  // Core::CommittedEverywhere().
  };
  // To be called once before each turn. True: that turn defers.
  bool OnTurn(absl::Time now, const Replication& replication);

  // A turn is due by then, even without an input. Only OnTick() makes this time earlier.
  absl::Time turn_due() const { return is_steady_ ? period_end_ : absl::InfiniteFuture(); }

 private:
  // The entries after `last` were appended at `time` or later.
  struct Sample {
    absl::Time time;
    Index last;
  };

  void ExtendPeriod(absl::Time now, const Replication& replication);

  bool is_steady_ = false;
  std::deque<Sample> samples_;  // Of this period, oldest first; only those that are not yet committed everywhere.
  absl::Time period_start_ = absl::InfinitePast();
  absl::Time period_end_ = absl::InfinitePast();
};

}  // namespace keel::raft
