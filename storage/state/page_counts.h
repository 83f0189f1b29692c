#pragma once

// Every page of a list carries the count of all keys that are left, at the list's revision. Counting visits each leaf
// of the index that has changed since that revision, so a list of a busy keyspace would take quadratic time. With the
// count of the previous page at hand, only the keys between the two pages are counted.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "storage/revision.h"
#include "storage/state/key_interval.h"

namespace keel::storage {

// The most recent counts of intervals at committed revisions. Thread-safe.
class PageCounts {
 public:
  struct Known {
    std::string first;
    int64_t count = 0;
  };

  // Of the intervals that end as `interval` does and do not begin after it, the shortest.
  std::optional<Known> Find(const KeyInterval& interval, Revision at) const;
  // Intervals with very long keys are not kept.
  void Remember(const KeyInterval& interval, Revision at, int64_t count);

 private:
  static constexpr size_t kEntries = 256;
  static constexpr size_t kKeyBytesMax = 2048;

  struct Entry {
    Revision at{0};   // 0: unused.
    std::string end;  // Empty: unbounded.
    Known known;
  };

  mutable absl::Mutex mu_;
  std::array<Entry, kEntries> entries_ ABSL_GUARDED_BY(mu_);
  size_t oldest_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace keel::storage
