#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"

namespace keel::server {

// When this member applied which revision. The store keeps no times, so the answer comes from samples of the current
// revision, and is an interval. The table is bounded: old samples are merged, which widens their intervals and never
// makes one wrong. Pure; thread-compatible.
class RevisionTimes {
 public:
  struct Interval {
    absl::Time earliest;  // InfinitePast: before the first sample.
    absl::Time latest;    // InfiniteFuture: after the last sample.
  };

  // REQUIRES: `entries_max` >= 8.
  explicit RevisionTimes(size_t entries_max = 8192) : entries_max_(entries_max) {}

  // The current revision was `revision` at `now`.
  void Sample(int64_t revision, absl::Time now);

  // nullopt: there is no sample yet.
  std::optional<Interval> Find(int64_t revision) const;
  size_t size() const { return entries_.size(); }

 private:
  // Covers the revisions after that of the entry before, up to `revision`.
  struct Entry {
    int64_t revision = 0;
    Interval applied;
  };

  void MergeOldEntries();

  size_t entries_max_;
  std::vector<Entry> entries_;  // Ascending.
  absl::Time last_sample_ = absl::InfinitePast();
};

}  // namespace keel::server
