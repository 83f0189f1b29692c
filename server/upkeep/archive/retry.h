#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"

namespace keel::server::archive {

// Paces, counts and logs the attempts at one step of archiving. Only the accessors are thread-safe.
class Retry {
 public:
  // The pause doubles with each failure, from `pause_max` / 64 up to `pause_max`.
  Retry(std::string step, absl::Duration pause_max);

  bool IsDue(absl::Time now) const { return now >= next_; }
  // Logs the first failure of a series, one a minute from then on, and the success that ends the series.
  void Record(const absl::Status& result, absl::Time now);

  bool is_failing() const { return in_series_ > 0; }
  uint64_t failures() const { return failures_; }

 private:
  const std::string step_;
  const absl::Duration pause_max_;
  absl::Duration pause_;
  absl::Time next_ = absl::InfinitePast();
  absl::Time logged_ = absl::InfinitePast();
  std::atomic<uint64_t> in_series_ = 0;
  std::atomic<uint64_t> failures_ = 0;
};

}  // namespace keel::server::archive
