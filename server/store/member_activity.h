#pragma once

#include <array>
#include <cstddef>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel::server {

// An interval of monotonic time.
struct TimeInterval {
  absl::Time began;
  absl::Time ended;

  absl::Duration length() const { return ended - began; }
  friend bool operator==(const TimeInterval&, const TimeInterval&) = default;
};

// The most recent intervals in which one thread did one kind of work. Thread-safe.
class BusyIntervals {
 public:
  static constexpr size_t kCapacity = 1024;

  // Intervals are added in the order in which they end.
  void Add(TimeInterval interval) {
    absl::MutexLock lock(&mu_);
    ring_[added_++ % kCapacity] = interval;
  }

  // Returns the parts of the remembered intervals that lie within `window`, oldest first.
  std::vector<TimeInterval> Within(TimeInterval window) const;

 private:
  mutable absl::Mutex mu_;
  std::array<TimeInterval, kCapacity> ring_ ABSL_GUARDED_BY(mu_) = {};
  size_t added_ ABSL_GUARDED_BY(mu_) = 0;
};

// This member's recent work, which a request may have waited for. All are times of Clock::Real().
struct MemberActivity {
  BusyIntervals log_syncs;  // Write and fdatasync of the Raft log.
  BusyIntervals apply_batches;
};

}  // namespace keel::server
