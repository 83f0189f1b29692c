#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel::server {

// Estimates when this member applied a revision. The store keeps no times, so the answer is an interval between two
// samples of the current revision. Old samples are merged to bound the table, which widens intervals but never makes
// one wrong. Thread-safe.
class RevisionTimes {
 public:
  struct Interval {
    absl::Time earliest;  // InfinitePast if the revision was applied before the first sample.
    absl::Time latest;    // InfiniteFuture if the revision is newer than the last sample.
  };

  struct Bounds {
    int64_t at_least = 0;
    int64_t at_most = 0;  // INT64_MAX if the time is after the last sample.
  };

  // REQUIRES: `entries_max` >= 8.
  explicit RevisionTimes(size_t entries_max = 8192) : entries_max_(entries_max) {}

  // Records that the store was at `revision` at time `now`.
  void Sample(int64_t revision, absl::Time now);

  // Returns when `revision` was applied, or nullopt if there is no sample yet.
  std::optional<Interval> Find(int64_t revision) const;
  // Returns which revision was current at `time`, or nullopt if that is before the first sample.
  std::optional<Bounds> At(absl::Time time) const;
  size_t size() const;

 private:
  // An entry covers the revisions after the previous entry's, up to `revision`.
  struct Entry {
    int64_t revision = 0;
    Interval applied;
  };

  void MergeOldEntries();

  size_t entries_max_;
  mutable absl::Mutex mu_;      // Guards the fields below.
  std::vector<Entry> entries_;  // Sorted by revision.
  absl::Time last_sample_ = absl::InfinitePast();
};

}  // namespace keel::server
