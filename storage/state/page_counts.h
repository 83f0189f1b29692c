#pragma once

// Caches key counts for paginated Range requests, in which every page reports how many keys remain. Counting visits
// each index leaf changed since the request's revision, so listing a busy keyspace would take quadratic time. With the
// previous page's count, only the keys between the two pages need counting.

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

// Caches how many keys recently listed ranges had at a given revision. Thread-safe.
class PageCounts {
 public:
  struct Known {
    std::string first;
    int64_t count = 0;
  };

  // Finds the shortest remembered interval that contains `interval` and has the same end.
  std::optional<Known> Find(const KeyInterval& interval, Revision at) const;
  // Caches the count, unless the interval's keys are very long.
  void Remember(const KeyInterval& interval, Revision at, int64_t count);

 private:
  static constexpr size_t kEntries = 256;
  static constexpr size_t kKeyBytesMax = 2048;

  struct Entry {
    Revision at{0};   // Zero marks an unused entry.
    std::string end;  // Empty if the range has no upper bound.
    Known known;
  };

  mutable absl::Mutex mu_;
  std::array<Entry, kEntries> entries_ ABSL_GUARDED_BY(mu_);
  size_t oldest_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace keel::storage
