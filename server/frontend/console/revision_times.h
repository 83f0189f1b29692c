#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"

namespace keel::server {

// Estimates when this member applied a revision. The store keeps no times, so the answer is an interval between two
// samples of the current revision. Old samples are merged to bound the table, which widens intervals but never makes
// one wrong. Pure; thread-compatible.
class RevisionTimes {
 public:
  struct Interval {
    absl::Time earliest;  // InfinitePast if the revision was applied before the first sample.
    absl::Time latest;    // InfiniteFuture if the revision is newer than the last sample.
  };

  // REQUIRES: `entries_max` >= 8.
  explicit RevisionTimes(size_t entries_max = 8192) : entries_max_(entries_max) {}

  // Records that the store was at `revision` at time `now`.
  void Sample(int64_t revision, absl::Time now);

  // Returns when `revision` was applied, or nullopt if there is no sample yet.
  std::optional<Interval> Find(int64_t revision) const;
  size_t size() const { return entries_.size(); }

 private:
  // An entry covers the revisions after the previous entry's, up to `revision`.
  struct Entry {
    int64_t revision = 0;
    Interval applied;
  };

  void MergeOldEntries();

  size_t entries_max_;
  std::vector<Entry> entries_;  // Sorted by revision.
  absl::Time last_sample_ = absl::InfinitePast();
};

}  // namespace keel::server
