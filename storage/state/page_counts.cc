#include "storage/state/page_counts.h"

#include <string_view>

namespace keel::storage {
namespace {

std::string_view EndOrEmpty(const KeyInterval& interval) { return interval.unbounded ? "" : interval.end; }

}  // namespace

std::optional<PageCounts::Known> PageCounts::Find(const KeyInterval& interval, Revision at) const {
  absl::MutexLock lock(&mu_);
  const Known* best = nullptr;
  for (const Entry& entry : entries_) {
    if (entry.at != at || entry.end != EndOrEmpty(interval) || entry.known.first > interval.first) continue;
    if (best == nullptr || entry.known.first > best->first) best = &entry.known;
  }
  if (best == nullptr) return std::nullopt;
  return *best;
}

void PageCounts::Remember(const KeyInterval& interval, Revision at, int64_t count) {
  if (interval.first.size() + interval.end.size() > kKeyBytesMax) return;
  absl::MutexLock lock(&mu_);
  Entry& entry = entries_[oldest_];
  oldest_ = (oldest_ + 1) % kEntries;
  entry.at = at;
  entry.end = EndOrEmpty(interval);
  entry.known.first = interval.first;
  entry.known.count = count;
}

}  // namespace keel::storage
