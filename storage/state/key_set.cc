#include "storage/state/key_set.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace keel::storage {

KeySet::KeySet(std::vector<KeyInterval> intervals) {
  std::sort(intervals.begin(), intervals.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  for (const KeyInterval& interval : intervals) {
    if (interval.empty()) continue;
    Span next{.first = std::string(interval.first)};
    if (!interval.unbounded) next.end = interval.single ? next.first + '\0' : std::string(interval.end);
    if (spans_.empty() || next.first > *spans_.back().end) {
      spans_.push_back(std::move(next));
    } else if (interval.unbounded || *next.end > *spans_.back().end) {
      spans_.back().end = std::move(next.end);
    }
    if (interval.unbounded) break;
  }
}

bool KeySet::Covers(const KeyInterval& interval) const {
  const Span* const span = Find(interval.first.empty() ? std::string_view("\0", 1) : interval.first);
  if (span == nullptr) return false;
  if (interval.single || !span->end.has_value()) return true;
  return !interval.unbounded && interval.end <= *span->end;
}

bool KeySet::Overlaps(const KeyInterval& interval) const {
  const auto next =
      std::ranges::partition_point(spans_, [&](const Span& span) { return span.first <= interval.first; });
  return Find(interval.first) != nullptr || (next != spans_.end() && interval.Contains(next->first));
}

const KeySet::Span* KeySet::Find(std::string_view key) const {
  const auto holds = [key](const Span& span) {
    return span.first <= key && (!span.end.has_value() || key < *span.end);
  };
  // Tries the span of this thread's last lookup first, which usually saves the binary search and its cache misses. A
  // stale hint is harmless.
  thread_local size_t hint = 0;
  if (hint < spans_.size() && holds(spans_[hint])) return &spans_[hint];
  const auto after =
      std::partition_point(spans_.begin(), spans_.end(), [key](const Span& span) { return span.first <= key; });
  if (after == spans_.begin() || !holds(*std::prev(after))) return nullptr;
  hint = static_cast<size_t>(std::prev(after) - spans_.begin());
  return &spans_[hint];
}

}  // namespace keel::storage
