#pragma once

// The hashes of revisions that HashKV has told lately.

#include <algorithm>
#include <cstddef>
#include <deque>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "storage/state/state_store.h"

namespace keel::server {

// A compaction at a revision removes records that its hash was made of. Who asks for that hash before and after, to see
// whether the state is still the same, is given the first one again, as other servers of this protocol do.
//
// Thread-safe. Lost with the process: then the hash is that of what is left, with its own compact revision.
class AnsweredHashes {
 public:
  // What to answer where the state gives `hash` now.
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
