#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "server/upkeep/archive/body_codec.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/retention.h"
#include "storage/snapshot/snapshot_stream.h"

namespace keel::server::archive {

// Writes checkpoints as bases and applies retention, one job at a time, so that this slow work does not delay pieces. A
// base goes straight into the archive, or into the spool with --archive-command. Touches nothing in the
// member's data directory except the checkpoint and the spool. Thread-safe, but only one thread may call Poll().
class BaseWriter {
 public:
  struct Base {
    std::string checkpoint_dir;  // Removed when the job is done.
    FileHeader header;           // Without the size and checksum of the body.
    // The member's disk can take this many bytes before writes are refused. A base on that disk may use half of them.
    uint64_t disk_room = 0;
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

  // Runs the queued job, if any. Blocks while the archive's storage does not respond.
  void Poll();
  // Abandons the base that is being written.
  void Cancel() { cancelled_ = true; }

 private:
  absl::StatusOr<Pruned> Prune(const RetentionRule& rule);
  absl::Status CheckRoom(const std::string& dir, uint64_t bytes, uint64_t disk_room) const;
  absl::StatusOr<FileHeader> Write(const Base& base);
  absl::StatusOr<FileHeader> Upload(const Base& base) const;
  // Passes the body to `sink`, and returns the finished header.
  absl::StatusOr<FileHeader> Encode(storage::SnapshotReader* reader, BodyEncoder encoder, ChunkSink sink) const;

  const ArchiverOptions options_;
  std::atomic<bool> cancelled_ = false;
  const Location archive_{options_.dir, {.cancelled = &cancelled_}};
  bool has_pruned_ = false;  // The last attempt has succeeded. Only Poll() uses this.
  PartialOwner owner_{IdText(options_.directory_id) + "-base"};

  absl::Mutex mu_;
  std::optional<Job> job_ ABSL_GUARDED_BY(mu_);
  std::optional<Outcome> outcome_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server::archive
