#include "server/upkeep/archive/timeline.h"

#include <algorithm>
#include <utility>

namespace keel::server::archive {
namespace {

// Beyond this many buffered stamps, new ones are merged. Take() runs ten times a second unless the disk stalls.
constexpr size_t kUntakenStampsMax = 1u << 16;
// The wall clock counts as having jumped if it moves this much relative to the monotonic clock. A smaller difference
// may just be the delay between reading the two clocks.
constexpr absl::Duration kSmallestClockStep = absl::Seconds(1);

absl::Duration WholeMilliseconds(absl::Duration unconfirmed) {
  return absl::Ceil(std::min(unconfirmed, kNeverConfirmed), absl::Milliseconds(1));
}

}  // namespace

Stamp MergeStamps(const Stamp& earlier, const Stamp& later) {
  Stamp merged = later;
  merged.at = earlier.is_idle ? later.at : earlier.at;
  merged.is_idle = earlier.is_idle && later.is_idle;
  merged.moment.clock_step += earlier.moment.clock_step;
  if (!earlier.is_idle) {
    const absl::Duration between = later.moment.time - earlier.moment.time - later.moment.clock_step;
    merged.moment.unconfirmed = WholeMilliseconds(earlier.moment.unconfirmed + absl::AbsDuration(between));
  }
  return merged;
}

Timeline::Timeline(const Clock* clock, std::function<absl::Time()> time_of_day, const Position& start)
    : clock_(*clock), time_of_day_(std::move(time_of_day)) {
  BeginApply();
  EndApply(start);
}

Stamp Timeline::StampNow() {
  Stamp stamp{.moment = {.position = position_, .time = absl::FromUnixMicros(absl::ToUnixMicros(time_of_day_()))},
              .at = clock_.Now()};
  stamp.moment.unconfirmed = WholeMilliseconds(stamp.at - confirmed_);
  if (previous_.has_value()) {
    const absl::Duration step = (stamp.moment.time - previous_->moment.time) - (stamp.at - previous_->at);
    if (absl::AbsDuration(step) >= kSmallestClockStep) {
      stamp.moment.clock_step = absl::Trunc(step, absl::Milliseconds(1));
    } else {
      stamp.moment.time = std::max(stamp.moment.time, previous_->moment.time);
    }
  }
  previous_ = stamp;
  return stamp;
}

void Timeline::Add(const Stamp& stamp) {
  if (stamps_.size() < kUntakenStampsMax) {
    stamps_.push_back(stamp);
  } else {
    stamps_.back() = MergeStamps(stamps_.back(), stamp);
  }
}

void Timeline::BeginApply() {
  absl::MutexLock lock(&mu_);
  applying_ = StampNow();
  oldest_here_ = std::min(oldest_here_, applying_->at);
}

void Timeline::EndApply(const Position& reached) {
  absl::MutexLock lock(&mu_);
  if (!applying_.has_value()) return;
  position_ = applying_->moment.position = reached;
  Add(*applying_);
  applying_.reset();
}

void Timeline::Confirm(absl::Time asked) {
  absl::MutexLock lock(&mu_);
  confirmed_ = std::max(confirmed_, asked);
}

bool Timeline::was_confirmed() const {
  absl::MutexLock lock(&mu_);
  return confirmed_ != absl::InfinitePast();
}

bool Timeline::is_up_to_date() const {
  absl::MutexLock lock(&mu_);
  return clock_.Now() - confirmed_ <= kUpToDate;
}

void Timeline::MarkIdle() {
  absl::MutexLock lock(&mu_);
  if (applying_.has_value() || clock_.Now() - confirmed_ > kUpToDate) return;
  Stamp stamp = StampNow();
  stamp.is_idle = true;
  Add(stamp);
}

std::vector<Stamp> Timeline::Take() {
  absl::MutexLock lock(&mu_);
  oldest_taken_ = std::min(oldest_taken_, oldest_here_);
  oldest_here_ = applying_.has_value() ? applying_->at : absl::InfiniteFuture();
  return std::exchange(stamps_, {});
}

void Timeline::SetOldestTaken(absl::Time at) {
  absl::MutexLock lock(&mu_);
  oldest_taken_ = at;
}

absl::Time Timeline::oldest_change() const {
  absl::MutexLock lock(&mu_);
  return std::min(oldest_here_, oldest_taken_);
}

}  // namespace keel::server::archive
