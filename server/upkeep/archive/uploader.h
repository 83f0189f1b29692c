#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <limits>
#include <set>
#include <string>

#include "absl/synchronization/mutex.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/location.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/retry.h"

namespace keel::server::archive {

// Moves finished files from the spool into the archive in order, retrying each until it succeeds. Touches nothing in
// the member's data directory except the spool. Thread-safe, but only one thread may call Poll().
class Uploader {
 public:
  struct File {
    FileName name;
    uint64_t bytes = 0;
    // This is the monotonic time of the oldest change that the file makes restorable, or InfiniteFuture if there is
    // none.
    absl::Time oldest_change = absl::InfiniteFuture();
  };

  struct Backlog {
    size_t files = 0;
    uint64_t piece_bytes = 0;  // The disk space of the pieces, in whole blocks.
    bool has_base = false;
    absl::Time oldest_change = absl::InfiniteFuture();
  };

  explicit Uploader(ArchiverOptions options);

  // REQUIRES: the file is durable in the spool.
  void Add(const File& file);
  // Holds back the files after `sequence` until ResumeAll(), so that a base can be added before them.
  void PauseAfter(uint64_t sequence);
  void ResumeAll() { PauseAfter(std::numeric_limits<uint64_t>::max()); }
  // Stores files until none is left or one fails. Blocks while the archive's storage does not respond.
  void Poll();
  // Kills any running archive command and stops all further uploads.
  void Cancel() { cancelled_ = true; }

  Backlog backlog() const;
  uint64_t failures() const { return retry_.failures(); }
  // Returns true if, since the last call, a file has vanished from the spool without reaching the archive.
  bool TakeLoss() { return lost_.exchange(false); }
  // Returns true if, since the last call, a file has reached a directory that may lack the one before it.
  bool TakeDoubt() { return is_in_doubt_.exchange(false); }

 private:
  absl::Status Store(const File& file);
  absl::Status MoveToDirectory(const std::string& name);

  const ArchiverOptions options_;
  Retry retry_;
  std::atomic<bool> cancelled_ = false;
  const Location archive_{options_.dir, {.cancelled = &cancelled_}};
  std::atomic<bool> lost_ = false;
  std::atomic<bool> is_in_doubt_ = false;
  std::string last_stored_;  // The path in the archive's directory. Only Poll() uses it.
  PartialOwner owner_{IdText(options_.directory_id)};

  mutable absl::Mutex mu_;
  std::deque<File> files_ ABSL_GUARDED_BY(mu_);  // By sequence number.
  uint64_t paused_after_ ABSL_GUARDED_BY(mu_) = std::numeric_limits<uint64_t>::max();
  uint64_t piece_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  int bases_ ABSL_GUARDED_BY(mu_) = 0;
  std::multiset<absl::Time> changes_ ABSL_GUARDED_BY(mu_);  // The oldest_change of each file.
};

}  // namespace keel::server::archive
