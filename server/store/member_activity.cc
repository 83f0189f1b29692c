#include "server/store/member_activity.h"

#include <algorithm>

namespace keel::server {

std::vector<TimeInterval> BusyIntervals::Within(TimeInterval window) const {
  std::vector<TimeInterval> parts;
  {
    absl::MutexLock lock(&mu_);
    for (size_t age = 1; age <= std::min(added_, kCapacity); ++age) {
      const TimeInterval& busy = ring_[(added_ - age) % kCapacity];
      if (busy.ended <= window.began) break;
      if (busy.began >= window.ended) continue;
      parts.push_back({.began = std::max(busy.began, window.began), .ended = std::min(busy.ended, window.ended)});
    }
  }
  std::reverse(parts.begin(), parts.end());
  return parts;
}

}  // namespace keel::server
