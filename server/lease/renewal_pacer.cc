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

absl::Duration RenewalPacer::HoldMax(absl::Time now) const { return now < short_ttl_until_ ? kShortHoldMax : kHoldMax; }

absl::Time RenewalPacer::HoldEnd(absl::Time now) const { return std::min(hold_start_ + HoldMax(now), release_by_); }

void RenewalPacer::BeginPause(absl::Time now) {
  pause_ = std::clamp(2 * pause_, kHoldMax, absl::Seconds(5));
  paused_until_ = now + pause_;
  arrived_in_pause_ = 0;
  step_ = kFirstStep;
}

void RenewalPacer::EndPauseInLull(absl::Time now) {
  if (now >= paused_until_) return;
  const absl::Duration paused = now - (paused_until_ - pause_);
  if (paused < 2 * kFirstStep || !HasRateCollapsed(arrived_in_pause_, paused)) return;
  last_second_ = std::max(kRatePerSecondMin, last_second_ / 4);
  paused_until_ = now;
  pause_ = absl::ZeroDuration();
}

bool RenewalPacer::BeginHold(absl::Time now) {
  if (last_second_ < kRatePerSecondMin || std::max(last_second_, this_second_) > kRatePerSecondMax) return false;
  EndPauseInLull(now);
  if (now < paused_until_ || now >= release_by_) return false;
  hold_start_ = now;
  next_look_ = std::min(now + step_, HoldEnd(now));
  return true;
}

bool RenewalPacer::ContinueHold(size_t queued, absl::Time now) {
  if (now < next_look_) return true;
  if (HasRateCollapsed(queued, now - hold_start_)) {
    BeginPause(now);
    return false;
  }
  const absl::Time end = HoldEnd(now);
  if (now >= end) {
    pause_ = absl::ZeroDuration();
    return false;
  }
  step_ = std::min(2 * step_, HoldMax(now));
  next_look_ = std::min(now + step_, end);
  return true;
}

bool RenewalPacer::Hold(size_t queued, absl::Time now) {
  const bool holds = queued < kBatchMax && (is_holding() ? ContinueHold(queued, now) : BeginHold(now));
  if (!holds) Release();
  return holds;
}

}  // namespace keel::server
