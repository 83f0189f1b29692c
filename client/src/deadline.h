#pragma once

// The deadline of a call or a wait.

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/clock.h"

namespace keel::client {

// Applications give deadlines in wall time, as absl::Now() + timeout. The constructor converts them to monotonic time,
// so that setting the wall clock later does not move them.
class Deadline {
 public:
  // The conversion is implicit so that public functions can pass their argument on.
  Deadline(absl::Time wall_time)  // NOLINT(google-explicit-constructor)
      : at_(wall_time == absl::InfiniteFuture() ? wall_time : Clock::Real().Now() + (wall_time - absl::Now())) {}
  static Deadline In(absl::Duration left) { return Deadline(left); }

  // Returns zero or less once the deadline has passed.
  absl::Duration left() const { return at_ - Clock::Real().Now(); }
  bool has_passed() const { return left() <= absl::ZeroDuration(); }
  // Converts the deadline to wall-clock time, for passing to the public API.
  absl::Time ToWallTime() const { return absl::Now() + left(); }

  friend bool operator<(Deadline a, Deadline b) { return a.at_ < b.at_; }

 private:
  explicit Deadline(absl::Duration left) : at_(Clock::Real().Now() + left) {}

  absl::Time at_;  // The deadline on the monotonic Clock::Real().
};

}  // namespace keel::client
