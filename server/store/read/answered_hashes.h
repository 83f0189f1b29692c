#pragma once

// Remembers the hashes that HashKV has returned recently.

#include <algorithm>
#include <cstddef>
#include <deque>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Gives the same hash for a revision before and after a compaction at that revision, as etcd does, although the
// compaction removes records that the hash covered. Thread-safe. A restart forgets the earlier answers, so HashKV
// hashes the remaining records and reports the new compact revision.
class AnsweredHashes {
 public:
  // Returns `hash`, or the earlier answer if the store has since been compacted at that revision.
  storage::HashResult Answer(const storage::HashResult& hash) {
    absl::MutexLock lock(&mu_);
    const auto known = std::find_if(hashes_.begin(), hashes_.end(), [&hash](const storage::HashResult& before) {
      return before.hash_revision == hash.hash_revision;
    });
    if (known != hashes_.end()) {
      if (hash.compact_revision == hash.hash_revision) return *known;
      hashes_.erase(known);
    }
    hashes_.push_back(hash);
    if (hashes_.size() > kKept) hashes_.pop_front();
    return hash;
  }

 private:
  static constexpr size_t kKept = 10;

  absl::Mutex mu_;
  std::deque<storage::HashResult> hashes_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
