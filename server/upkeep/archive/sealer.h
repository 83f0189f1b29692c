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

// Decides what is archived when: seals applied entries from the Raft log into pieces in the spool, and takes a
// checkpoint when a base is due or a gap needs one. Touches only the member's own disk, never the archive.
// Owned by one thread, but for the accessors.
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

  // Before the member applies anything: takes the checkpoint for a base that the archive lacks, so that the window
  // begins before the first write.
  void Prepare();
  void Poll();
  // Seals whatever is left, for a member that stops.
  void Finish();
  // Takes note of a job of the base writer that has ended. False: one is still running.
  bool CollectJob();

  // The log may be truncated through this index.
  raft::Index truncatable() const;
  // Since when the newest pieces lack a base, by the monotonic clock; InfiniteFuture: they have one.
  absl::Time without_base_since() const;
  absl::Time last_base_time() const;  // Of the newest base that the archive has; the epoch: none.
  uint64_t failures() const;          // Failed attempts, and gaps.

 private:
  absl::Status Open();
  // The progress as of now, to be changed and saved.
  Progress Current() const;
  void Publish();
  // Whether the state lists this member's data directory. Only then are files written: of any two members the later
  // one then names the other, which is how their files are known to be of one history.
  bool IsAnnounced();
  Origin OwnOrigin() const;

  void TakeStamps();
  std::vector<Moment> PendingMoments() const;
  bool HasPendingChanges() const;

  // Seals pieces while one is due; with `everything`, until now.
  void Seal(bool everything);
  bool HasRoomForPiece() const;
  absl::Status SealPiece();
  // Adds as many pending stamps as fit, with their entries, and counts them. An error: the log cannot give the rest.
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
  absl::Time running_since_;    // When Progress::running was zero, had the member never stopped.
  std::vector<Stamp> pending_;  // After progress_.sealed; indexes do not decrease.
  bool is_announced_ = false;
  std::optional<BaseWriter::Base> checkpoint_;  // Not given to the base writer yet.
  bool has_job_ = false;
  absl::Time sealed_at_ = absl::InfinitePast();
  absl::Time pruned_at_ = absl::InfinitePast();

  // The log is kept after this index, while that takes no more than so many bytes.
  std::atomic<uint64_t> held_after_ = 0;
  std::atomic<uint64_t> held_bytes_max_;
  std::atomic<uint64_t> gaps_ = 0;
  mutable absl::Mutex mu_;
  absl::Time without_base_since_ ABSL_GUARDED_BY(mu_);
  absl::Time last_base_time_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server::archive
