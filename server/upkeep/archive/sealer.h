#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "server/upkeep/archive/base_writer.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/retry.h"
#include "server/upkeep/archive/spool.h"
#include "server/upkeep/archive/timeline.h"
#include "server/upkeep/archive/uploader.h"
#include "storage/log/raft_log.h"
#include "storage/state/state_store.h"

namespace keel::server::archive {

// Copies applied Raft entries into archive files (pieces) in a local directory (the spool). Also takes checkpoints for
// full snapshots (bases), periodically and after a gap in the entries. It never accesses the archive itself. Only the
// accessors are thread-safe.
class Sealer {
 public:
  // Borrowed; all outlive the sealer.
  struct Parts {
    storage::StateStore* store;
    const storage::RaftLog* log;
    Timeline* timeline;
    Uploader* uploader;
    BaseWriter* base_writer;
  };

  Sealer(ArchiverOptions options, const Parts& parts);

  // Must be called before the member applies anything. If the archive lacks a base snapshot, this takes a checkpoint,
  // so that even the state before the first write can be restored.
  void Prepare();
  void Poll();
  // Writes the remaining applied entries to archive files at shutdown.
  void Finish();
  // Collects the outcome of the base writer's job. Returns false if the job is still running.
  bool CollectJob();

  // The log may be truncated through this index.
  raft::Index truncatable() const;
  // Returns the monotonic time since which new entries have had no base snapshot to be replayed from, or InfiniteFuture
  // if they have one.
  absl::Time without_base_since() const;
  absl::Time last_base_time() const;  // The time of the archive's newest base, or the epoch if it has none.
  uint64_t failures() const;          // Counts failed attempts and gaps.
  absl::Time first_base_time() const { return absl::FromUnixMicros(first_base_micros_); }
  bool is_failing() const { return base_retry_.is_failing() || retention_retry_.is_failing(); }
  bool is_contested() const { return is_contested_; }

 private:
  absl::Status Open();
  // Returns an up-to-date copy of the progress, for the caller to change and save.
  Progress Current() const;
  void Publish();
  // Returns true once the replicated state lists this member's data directory id. Archiving waits for that, so that the
  // files of members that join later name this member, and a restore can tell that they are from one cluster.
  bool IsAnnounced();
  // Returns true for a few seconds while the leader of the applied term is unknown. An observer has to ask for it.
  bool AwaitsLeaderProcess();
  Origin OwnOrigin() const;
  joining::Past OwnPast() const;
  void Sign(const joining::Past& past, FileHeader* header) const;

  void TakeStamps();
  std::vector<Moment> PendingMoments() const;
  bool HasPendingChanges() const;
  bool IsBaseDue();

  // Writes applied entries to archive files (pieces) once `piece_bytes` have accumulated or the interval is nearly
  // over. With `everything`, it writes them without waiting.
  void Seal(bool everything);
  bool HasRoomForPiece() const;
  absl::Status SealPiece();
  // Adds as many pending timestamps and their log entries to `piece` as fit, and counts the timestamps in `*stamps`.
  // Fails if the remaining entries are unreadable, truncated from the log, or too large for one file.
  absl::Status FillPiece(PieceBuilder* piece, size_t* stamps) const;
  void BreakChain(const absl::Status& why);

  void StartJob();
  void TakeCheckpointIfPossible();
  absl::StatusOr<BaseWriter::Base> TakeCheckpoint();
  void JobEnded(const BaseWriter::Outcome& outcome);
  void BaseWritten(const FileHeader& header);

  const ArchiverOptions options_;
  const Parts parts_;
  Spool spool_;
  Retry seal_retry_;
  Retry base_retry_;
  Retry retention_retry_;

  bool is_open_ = false;
  Progress progress_;
  absl::Time running_since_;    // The start of archiving, shifted to exclude the member's downtime.
  std::vector<Stamp> pending_;  // The apply timestamps that are not in an archive file yet, in index order.
  joining::Past sealed_past_;   // The member knew this when it sealed its last piece.
  bool is_announced_ = false;
  uint64_t awaited_term_ = 0;
  absl::Time awaited_until_ = absl::InfinitePast();
  std::optional<BaseWriter::Base> checkpoint_;  // A checkpoint that the base writer has not been given yet.
  bool has_job_ = false;
  absl::Time sealed_at_ = absl::InfinitePast();
  absl::Time pruned_at_ = absl::InfinitePast();
  std::optional<uint64_t> base_index_;  // The index of the newest base that was written since the start.
  absl::Time base_confirmed_;  // When a base was last skipped because the newest one still held the current state.

  // Raft log entries after this index are protected from truncation, up to a total of held_bytes_max_.
  std::atomic<uint64_t> held_after_ = 0;
  std::atomic<uint64_t> held_bytes_max_;
  std::atomic<uint64_t> gaps_ = 0;
  std::atomic<int64_t> first_base_micros_ = 0;  // The time of the oldest base that retention last found.
  std::atomic<bool> is_contested_ = false;
  mutable absl::Mutex mu_;
  absl::Time without_base_since_ ABSL_GUARDED_BY(mu_);
  absl::Time last_base_time_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server::archive
