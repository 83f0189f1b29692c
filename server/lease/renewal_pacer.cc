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
  ++arrived_in_pause_;
}

void RenewalPacer::Answered(absl::Duration ttl, absl::Time now) {
  if (ttl > absl::ZeroDuration() && ttl < kShortTtl) short_ttl_until_ = now + kShortTtl;
}

bool RenewalPacer::ShortenHold(absl::Time now) {
  release_by_ = std::min(release_by_, now + kPromptHoldMax);
  if (!is_holding() || next_look_ <= release_by_) return false;
  next_look_ = release_by_;
  return true;
}

bool RenewalPacer::HasRateCollapsed(size_t arrived, absl::Duration time) const {
  return static_cast<double>(arrived) < static_cast<double>(last_second_) * absl::ToDoubleSeconds(time) / 4;
}

bool RenewalPacer::IsPaused(absl::Time now) {
  if (now >= paused_until_) return false;
  const absl::Duration paused = now - (paused_until_ - pause_);
  if (paused < 2 * kFirstStep || !HasRateCollapsed(arrived_in_pause_, paused)) return true;
  // The rate is as low without a hold: this is a lull between bursts, and no client was waiting.
  last_second_ = std::max(kRatePerSecondMin, last_second_ / 4);
  paused_until_ = now;
  pause_ = absl::ZeroDuration();
  return false;
}

bool RenewalPacer::Hold(size_t queued, absl::Time now) {
  const absl::Duration hold_max = now < short_ttl_until_ ? kShortHoldMax : kHoldMax;
  if (queued >= kBatchMax) {
    Release();
    return false;
  }
  if (!is_holding()) {
    const bool is_moderate =
        last_second_ >= kRatePerSecondMin && std::max(last_second_, this_second_) <= kRatePerSecondMax;
    if (!is_moderate || IsPaused(now) || now >= release_by_) {
      Release();
      return false;
    }
    hold_start_ = now;
  } else if (now < next_look_) {
    return true;
  } else if (HasRateCollapsed(queued, now - hold_start_)) {
    // The clients may be waiting for these answers.
    pause_ = std::clamp(2 * pause_, kHoldMax, absl::Seconds(5));
    paused_until_ = now + pause_;
    arrived_in_pause_ = 0;
    step_ = kFirstStep;
    Release();
    return false;
  } else if (now >= std::min(hold_start_ + hold_max, release_by_)) {
    pause_ = absl::ZeroDuration();
    Release();
    return false;
  } else {
    step_ = std::min(2 * step_, hold_max);
  }
  next_look_ = std::min({now + step_, hold_start_ + hold_max, release_by_});
  return true;
}

}  // namespace keel::server
