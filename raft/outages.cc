#include "raft/outages.h"

#include <algorithm>

namespace keel::raft {

void Outages::NoteLeader(absl::Time now) {
  if (IsOngoing(now)) {
    if (ended_.size() == kRememberedMax) ended_.erase(ended_.begin());
    ended_.push_back({.begin = led_at_, .end = now});
  }
  led_at_ = now;
}

absl::Duration Outages::Since(absl::Time from, absl::Time now) const {
  const auto overlap = [&](absl::Time begin, absl::Time end) {
    return std::max(std::min(end, now) - std::max(begin, from), absl::ZeroDuration());
  };
  absl::Duration sum = IsOngoing(now) ? overlap(led_at_, now) : absl::ZeroDuration();
  for (auto period = ended_.rbegin(); period != ended_.rend() && period->end > from; ++period) {
    sum += overlap(period->begin, period->end);
  }
  return sum;
}

}  // namespace keel::raft
