#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/retention.h"

namespace keel::server::archive {

// Does the slow work of archiving, one job at a time, so that pieces need not wait for it: writes a checkpoint as a
// base, and applies the retention rule. A base goes straight into an archive directory; for a command, into the spool.
// Thread-safe; Poll() belongs to one thread. Uses nothing of the member but the checkpoint and the spool.
class BaseWriter {
 public:
  struct Base {
    std::string checkpoint_dir;  // Removed when the job is done.
    FileHeader header;           // Without the size and checksum of the body.
    uint64_t disk_room = 0;      // On the member's disk, of which a base takes at most half.
  };
  struct Job {
    std::optional<Base> base;
    std::optional<RetentionRule> retention;
  };
  struct Outcome {
    std::optional<absl::StatusOr<FileHeader>> base;
    std::optional<absl::StatusOr<Pruned>> retention;
  };

  explicit BaseWriter(ArchiverOptions options);

  // REQUIRES: the outcome of the previous job has been taken.
  void Enqueue(Job job);
  std::optional<Outcome> TakeOutcome();

  // Does the job, if there is one; blocks as long as the archive does.
  void Poll();
  // Abandons the base that is being written.
  void Cancel() { cancelled_ = true; }

 private:
  absl::Status CheckRoom(const std::string& dir, uint64_t bytes, uint64_t disk_room) const;
  absl::StatusOr<FileHeader> Write(const Base& base) const;

  const ArchiverOptions options_;
  std::atomic<bool> cancelled_ = false;

  absl::Mutex mu_;
  std::optional<Job> job_ ABSL_GUARDED_BY(mu_);
  std::optional<Outcome> outcome_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server::archive
