#include "raft/deferral_schedule.h"

#include <algorithm>

namespace keel::raft {
namespace {

// The samples span at most kPeriod, so this bounds their number. A skipped sample only ends a period earlier.
constexpr absl::Duration kSampleInterval = absl::Microseconds(100);

}  // namespace

bool DeferralSchedule::OnTurn(absl::Time now, const Replication& replication) {
  if (!is_steady_) return false;
  ExtendPeriod(now, replication);
  if (now < period_end_) return true;
  samples_.clear();
  period_start_ = now;
  period_end_ = now + kPeriod;
  return false;
}

void DeferralSchedule::ExtendPeriod(absl::Time now, const Replication& replication) {
  if (samples_.empty() || now - samples_.back().time >= kSampleInterval) {
    samples_.push_back({.time = now, .last = replication.last});
  }
  while (!samples_.empty() && samples_.front().last <= replication.committed_everywhere) {
    period_end_ = std::min(samples_.front().time + kPeriod, period_start_ + kExtendedPeriodMax);
    samples_.pop_front();
  }
}

}  // namespace keel::raft
