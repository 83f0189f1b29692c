#pragma once

// The compact revisions that live views were taken at: physical compaction stays at or below the lowest.
// Likewise the epochs of the compact revisions of key ranges (PublishedState). Thread-safe.

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/timed_wait.h"
#include "storage/revision.h"

namespace keel::storage {

class ViewFloors {
 public:
  void Add(Revision floor, uint64_t epoch = 0) {
    absl::MutexLock lock(&mu_);
    // New views have the highest floor, nearly always.
    auto it = floors_.end();
    while (it != floors_.begin() && std::pair((it - 1)->revision, (it - 1)->epoch) >= std::pair(floor, epoch)) --it;
    if (it == floors_.end() || it->revision != floor || it->epoch != epoch) {
      it = floors_.insert(it, {.revision = floor, .epoch = epoch});
    }
    ++it->views;
    ++views_;
  }
  void Remove(Revision floor, uint64_t epoch = 0) {
    absl::MutexLock lock(&mu_);
    auto it = floors_.end() - 1;
    while (it->revision != floor || it->epoch != epoch) --it;
    if (--it->views == 0) floors_.erase(it);
    --views_;
  }

  int64_t views() const {
    absl::MutexLock lock(&mu_);
    return views_;
  }

  // The lower of `limit` and the lowest floor.
  Revision LowestUpTo(Revision limit) const {
    absl::MutexLock lock(&mu_);
    return floors_.empty() || floors_.front().revision > limit ? limit : floors_.front().revision;
  }

  // Waits until no view holds anything at or below `floor`, or for `timeout`.
  void AwaitAbove(Revision floor, absl::Duration timeout) const {
    absl::MutexLock lock(&mu_);
    auto above = [this, floor]()
                     ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return floors_.empty() || floors_.front().revision > floor; };
    AwaitFor(&mu_, absl::Condition(&above), timeout);
  }

  // Waits until no view is of an epoch before `epoch`, or for `timeout`. False: one still is.
  bool AwaitEpoch(uint64_t epoch, absl::Duration timeout) const {
    absl::MutexLock lock(&mu_);
    auto reached = [this, epoch]()
                       ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return floors_.empty() || floors_.front().epoch >= epoch; };
    return AwaitFor(&mu_, absl::Condition(&reached), timeout);
  }

 private:
  struct Floor {
    Revision revision;
    uint64_t epoch = 0;  // Never falls while `revision` rises.
    int64_t views = 0;
  };

  mutable absl::Mutex mu_;
  // Ascending, each with a view at least. One for each compaction that a view has outlived, so a handful at most; and
  // no memory is asked for as views come and go.
  std::vector<Floor> floors_ ABSL_GUARDED_BY(mu_);
  int64_t views_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace keel::storage
