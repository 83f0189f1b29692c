#include "server/lease/renewal_pacer.h"

#include <algorithm>

namespace keel::server {

void RenewalPacer::Count(absl::Time now) {
  if (const absl::Duration age = now - second_start_; age >= absl::Seconds(1)) {
    last_second_ = static_cast<size_t>(static_cast<double>(this_second_) / absl::ToDoubleSeconds(age));
    this_second_ = 0;
    second_start_ = now;
  }
  ++this_second_;
}

bool RenewalPacer::HasRateCollapsed(size_t queued, absl::Time now) const {
  const double expected = static_cast<double>(last_second_) * absl::ToDoubleSeconds(now - hold_start_);
  return static_cast<double>(queued) < expected / 4;
}

bool RenewalPacer::Hold(size_t queued, absl::Time now) {
  if (!is_holding()) {
    const bool is_moderate =
        last_second_ >= kRatePerSecondMin && std::max(last_second_, this_second_) <= kRatePerSecondMax;
    if (!is_moderate || now < paused_until_ || queued >= kBatchMax) return false;
    hold_start_ = now;
  } else if (queued < kBatchMax && now < next_look_) {
    return true;
  } else if (HasRateCollapsed(queued, now) || queued >= kBatchMax) {
    // The clients wait for these answers, or send so much that batches form without help.
    pause_ = std::clamp(2 * pause_, kHoldMax, absl::Seconds(5));
    paused_until_ = now + pause_;
    step_ = kFirstStep;
    Release();
    return false;
  } else if (now - hold_start_ >= kHoldMax) {
    pause_ = absl::ZeroDuration();
    Release();
    return false;
  } else {
    step_ = std::min(2 * step_, kHoldMax);
  }
  next_look_ = std::min(now + step_, hold_start_ + kHoldMax);
  return true;
}

}  // namespace keel::server
