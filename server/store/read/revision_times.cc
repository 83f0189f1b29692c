#include "server/store/read/revision_times.h"

#include <algorithm>

namespace keel::server {

void RevisionTimes::Sample(int64_t revision, absl::Time now) {
  absl::MutexLock lock(&mu_);
  if (entries_.empty() || revision > entries_.back().revision) {
    if (entries_.size() >= entries_max_) MergeOldEntries();
    entries_.push_back({.revision = revision, .applied = {.earliest = last_sample_, .latest = now}});
  }
  last_sample_ = now;
}

std::optional<RevisionTimes::Interval> RevisionTimes::Find(int64_t revision) const {
  absl::MutexLock lock(&mu_);
  if (entries_.empty()) return std::nullopt;
  const auto found = std::partition_point(entries_.begin(), entries_.end(),
                                          [revision](const Entry& entry) { return entry.revision < revision; });
  if (found == entries_.end()) return Interval{.earliest = last_sample_, .latest = absl::InfiniteFuture()};
  return found->applied;
}

std::optional<RevisionTimes::Bounds> RevisionTimes::At(absl::Time time) const {
  absl::MutexLock lock(&mu_);
  const auto next = std::partition_point(entries_.begin(), entries_.end(),
                                         [time](const Entry& entry) { return entry.applied.latest <= time; });
  if (next == entries_.begin()) return std::nullopt;
  const int64_t known = (next - 1)->revision;
  if (next == entries_.end()) return Bounds{.at_least = known, .at_most = time <= last_sample_ ? known : INT64_MAX};
  return Bounds{.at_least = known, .at_most = time <= next->applied.earliest ? known : next->revision};
}

size_t RevisionTimes::size() const {
  absl::MutexLock lock(&mu_);
  return entries_.size();
}

// Frees a quarter of the table by merging adjacent entries. A merged interval may span only a fraction (`share`) of its
// age, so recent entries stay precise. The fraction doubles with each pass. The first entry has no start time and is
// never merged.
void RevisionTimes::MergeOldEntries() {
  for (double share = 1.0 / 4096; entries_.size() > entries_max_ / 4 * 3; share *= 2) {
    size_t kept = 1;
    for (size_t i = 2; i < entries_.size(); ++i) {
      Entry& merged = entries_[kept];
      const Entry next = entries_[i];
      const absl::Duration age = last_sample_ - next.applied.latest + absl::Seconds(1);
      if (next.applied.latest - merged.applied.earliest <= age * share) {
        merged.revision = next.revision;
        merged.applied.latest = next.applied.latest;
      } else {
        entries_[++kept] = next;
      }
    }
    entries_.resize(kept + 1);
  }
}

}  // namespace keel::server
