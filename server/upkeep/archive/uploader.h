#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <limits>
#include <set>
#include <string>

#include "absl/synchronization/mutex.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/retry.h"

namespace keel::server::archive {

// Moves finished files from the spool into the archive: one at a time, in order, each until it succeeds.
// Thread-safe; Poll() belongs to one thread. Uses nothing of the member but the spool.
class Uploader {
 public:
  struct File {
    FileName name;
    uint64_t bytes = 0;
    // Of the changes that reach the archive with this file, by the monotonic clock; InfiniteFuture: none.
    absl::Time oldest_change = absl::InfiniteFuture();
  };

  struct Backlog {
    size_t files = 0;
    uint64_t piece_bytes = 0;  // On disk, in whole blocks.
    bool has_base = false;
    absl::Time oldest_change = absl::InfiniteFuture();
  };

  explicit Uploader(ArchiverOptions options);

  // REQUIRES: the file is durable in the spool.
  void Add(const File& file);
  // Files with a higher sequence number wait until ResumeAll(), for a base that is to be added before them.
  void PauseAfter(uint64_t sequence);
  void ResumeAll() { PauseAfter(std::numeric_limits<uint64_t>::max()); }
  // Stores files until none is left or one fails; blocks as long as the archive does.
  void Poll();
  // Kills a command that runs; nothing is stored from now on.
  void Cancel() { cancelled_ = true; }

  Backlog backlog() const;
  uint64_t failures() const { return retry_.failures(); }
  // True once after a file has vanished from the spool without reaching the archive.
  bool TakeLoss() { return lost_.exchange(false); }

 private:
  absl::Status Store(const File& file);
  absl::Status MoveToDirectory(const std::string& name);

  const ArchiverOptions options_;
  Retry retry_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<bool> lost_ = false;

  mutable absl::Mutex mu_;
  std::deque<File> files_ ABSL_GUARDED_BY(mu_);  // By sequence number.
  uint64_t paused_after_ ABSL_GUARDED_BY(mu_) = std::numeric_limits<uint64_t>::max();
  uint64_t piece_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  int bases_ ABSL_GUARDED_BY(mu_) = 0;
  std::multiset<absl::Time> changes_ ABSL_GUARDED_BY(mu_);  // File::oldest_change of each.
};

}  // namespace keel::server::archive
