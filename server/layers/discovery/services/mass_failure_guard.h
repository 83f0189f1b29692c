#pragma once

#include <algorithm>
#include <cstddef>
#include "absl/time/time.h"

namespace keel::server {

// Decides for one service whether its missing instances stay listed. If too many are missing at once, the fault may be
// the leader's or the network's. The leases of the client library and the checks of the catalog share this rule.
class MassFailureGuard {
 public:
  // `share` is the fraction of the instances that may go as usual. With 1, all may.
  static bool IsMassFailure(size_t missing, size_t all, double share) {
    return missing >= kMissingMin && static_cast<double>(missing) / static_cast<double>(all) > share;
  }

  // Records a count, and returns whether it is a mass failure.
  bool Count(size_t missing, size_t all, double share, absl::Time now) {
    if (!IsMassFailure(missing, all, share)) return false;
    Trip(now);
    return true;
  }
  void Trip(absl::Time now) { tripped_at_ = now; }
  void OnReturn(absl::Time now) { returned_at_ = now; }

  // Instances come back one by one, so the rest stay for a whole `period` after the mass failure or the last return.
  bool Retains(absl::Duration period, absl::Time now) const {
    return now - std::max(tripped_at_, returned_at_) <= period;
  }
  absl::Time tripped_at() const { return tripped_at_; }

 private:
  static constexpr size_t kMissingMin = 2;

  absl::Time tripped_at_ = absl::InfinitePast();
  absl::Time returned_at_ = absl::InfinitePast();
};

}  // namespace keel::server
